/** Tests job control at the leader. */

import { freezeCommand, queueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { createOf, QUEUE, receiveOf } from "../../test/engine-inputs.ts";
import {
  completeOf,
  grantOf,
  jobOf,
  scheduledQueue,
  sendJobsOf,
  setJobsOf,
  textsOf,
} from "../../test/job-commands.ts";
import { ReplicaHarness } from "../../test/replica-harness.ts";
import type { EngineRequest } from "../api/engine-request.ts";

const KEPT = jobOf("job", { keepResultMs: 60_000 });
const REPORTS = queueId(1);

function commandOf(command: Uint8Array): EngineRequest {
  return { kind: "command", command };
}

describe("job control at a single leader", () => {
  const hasFired = ({ replica }: ReplicaHarness): boolean =>
    replica.machine.jobs.registry.hasLane(REPORTS);

  function leaderWith(...commands: readonly (EngineRequest | Uint8Array)[]): ReplicaHarness {
    const harness = new ReplicaHarness(1);
    harness.lead();
    harness.pass(100);
    harness.submit(createOf(QUEUE, "orders"));
    for (const command of commands)
      harness.submit(command instanceof Uint8Array ? commandOf(command) : command);
    return harness;
  }

  test("on a disk without room, ticks and follow-up messages wait, and a plain acknowledgement is accepted", () => {
    const harness = leaderWith(sendJobsOf(QUEUE, KEPT), ...scheduledQueue(5_000));
    const grant = grantOf(harness.submit(receiveOf(QUEUE)).replies[0]);
    harness.isStorageFull = true;
    harness.pass(6_000);
    const followUp = { ...KEPT, target: QUEUE, isFifo: false };
    const repliesTo = (command: Uint8Array) => harness.submit(commandOf(command)).replies;
    expect(repliesTo(sendJobsOf(QUEUE, KEPT))).toMatchObject([{ code: "STORAGE_FULL" }]);
    const waiting = repliesTo(completeOf(grant, "", [followUp]));
    expect(waiting).toEqual([]);
    harness.pass(3_000);
    expect(waiting).toMatchObject([{ code: "STORAGE_FULL" }]);
    expect(repliesTo(completeOf(grant))).toMatchObject([{ outcome: { result: "completed" } }]);
    expect(harness.replica.machine.available(QUEUE)).toBe(0);
    expect(hasFired(harness)).toBe(false);
    harness.isStorageFull = false;
    expect(harness.pass(3_000, () => hasFired(harness))).toBe(true);
  });

  test("a tick waits for the end of a backup's freeze", () => {
    const harness = leaderWith(...scheduledQueue(1_000));
    harness.pass(900);
    harness.submit(commandOf(freezeCommand(1, 500)));
    const { lastIndex } = harness;
    harness.pass(300);
    expect(harness.lastIndex).toBe(lastIndex);
    expect(harness.pass(500, () => hasFired(harness))).toBe(true);
  });

  test("a send to a queue that is at its limit proposes no waiting receive", () => {
    const limit = { inFlight: 1, rate: undefined };
    const harness = leaderWith(setJobsOf(QUEUE, { limit }), sendJobsOf(QUEUE, KEPT));
    const grant = grantOf(harness.submit(receiveOf(QUEUE)).replies[0]);
    const { replies } = harness.submit(receiveOf(QUEUE, 5_000));
    harness.isDiskStuck = true;
    harness.submit(commandOf(sendJobsOf(QUEUE, jobOf("next"))));
    expect(harness.replica.waitingPolls).toBe(1);
    harness.isDiskStuck = false;
    harness.submit(commandOf(completeOf(grant)));
    expect(textsOf(replies[0])).toEqual(["next"]);
  });

  const ONE = { inFlight: 1, rate: undefined };
  const ofTenant = (text: string) => jobOf(text, { groupKey: new Uint8Array(16).fill(1) });

  test.each([
    ["queue", { limit: ONE }],
    ["message group", { groupLimit: ONE }],
  ])(
    "at the limit of a %s, an acknowledgement shares its entry with the receive that it permits",
    (_, jobs) => {
      const send = sendJobsOf(QUEUE, ofTenant("first"), ofTenant("second"), ofTenant("third"));
      const harness = leaderWith(setJobsOf(QUEUE, jobs), send);
      const grant = grantOf(harness.submit(receiveOf(QUEUE)).replies[0]);
      const { replies } = harness.submit(receiveOf(QUEUE, 5_000));
      const { lastIndex } = harness;
      harness.submit(commandOf(completeOf(grant)));
      expect(textsOf(replies[0])).toEqual(["second"]);
      expect(harness.lastIndex).toBe(lastIndex + 1);

      // A repeated acknowledgement ends no lease, so the receive that was proposed with it continues to wait.
      const next = harness.submit(receiveOf(QUEUE, 5_000)).replies;
      harness.submit(commandOf(completeOf(grant)));
      expect(next).toEqual([]);
      expect(harness.lastIndex).toBe(lastIndex + 2);
      harness.submit(commandOf(completeOf(grantOf(replies[0]))));
      expect(textsOf(next[0])).toEqual(["third"]);
    },
  );
});
