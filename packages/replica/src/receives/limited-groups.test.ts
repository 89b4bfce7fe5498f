/** Tests that a message group that has reached its limit delays no other group of its queue. */
import { describe, expect, test } from "vitest";
import { createOf, QUEUE, receiveOf } from "../../test/engine-inputs.ts";
import { jobOf, sendJobsOf, setJobsOf, textsOf } from "../../test/job-commands.ts";
import { ReplicaHarness } from "../../test/replica-harness.ts";

const BUSY_GROUP = { groupKey: new Uint8Array(16).fill(1) };
const QUIET_GROUP = { groupKey: new Uint8Array(16).fill(2) };

describe.each([
  ["in-flight limit", { inFlight: 1, rate: undefined }],
  ["rate limit", { inFlight: 0, rate: { count: 1, perMs: 60_000, burst: 1 } }],
])("while a message group is at its %s", (_, groupLimit) => {
  /** Returns a leader that has delivered one message of the busy group, and holds back the second. */
  function leaderWithLimitedGroup(): ReplicaHarness {
    const harness = new ReplicaHarness(1);
    harness.lead();
    harness.pass(100);
    harness.submit(createOf(QUEUE, "orders"));
    harness.submit({ kind: "command", command: setJobsOf(QUEUE, { groupLimit }) });
    const command = sendJobsOf(QUEUE, jobOf("first", BUSY_GROUP), jobOf("second", BUSY_GROUP));
    harness.submit({ kind: "command", command });
    expect(textsOf(harness.submit(receiveOf(QUEUE)).replies[0])).toEqual(["first"]);
    return harness;
  }

  function sendToQuietGroup(harness: ReplicaHarness): void {
    harness.submit({ kind: "command", command: sendJobsOf(QUEUE, jobOf("other", QUIET_GROUP)) });
  }

  test("a new receive gets the message of another group at once", () => {
    const harness = leaderWithLimitedGroup();
    sendToQuietGroup(harness);
    expect(textsOf(harness.submit(receiveOf(QUEUE)).replies[0])).toEqual(["other"]);
  });

  test("a waiting receive gets the message of another group as soon as it is sent", () => {
    const harness = leaderWithLimitedGroup();
    const { replies } = harness.submit(receiveOf(QUEUE, 20_000));
    expect(replies).toEqual([]);
    sendToQuietGroup(harness);
    expect(textsOf(replies[0])).toEqual(["other"]);
  });
});
