/** Tests the rounds of the reporter against a real state machine, whose log and calls the test controls. */
import { type GroupId, groupId, monotonic, must } from "@kqueuey/base";
import {
  encodePurgeQueue,
  type JobMessage,
  LEVEL_MAX,
  NO_REQUEST_ID,
  queueId,
  sequence,
  validateCommand,
} from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { QUEUE } from "../../test/engine-inputs.ts";
import { completeOf, jobOf, sendJobsOf } from "../../test/job-commands.ts";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import { URGENT_BYTES_MAX } from "../routing/router-replies.ts";
import { creationOf, encoded, ManualLog } from "../testing/manual-log.ts";
import { testContext } from "../testing/test-context.ts";
import { ChildReporter, ROUND_BLOCKS_MAX, ROUND_EVERY_MS } from "./child-reporter.ts";

const DONE: EngineReply = {
  kind: "outcome",
  outcome: { kind: "done", changed: true, replayed: false },
};
const WRONG_LEVEL: EngineReply = {
  kind: "outcome",
  outcome: { kind: "rejected", reason: "wrong-state" },
};

interface Call {
  readonly group: GroupId;
  readonly command: Uint8Array;
  done(reply: EngineReply): void;
}

function childOf(index: number, { group = 2, parent = 1 }): JobMessage {
  const place = { group: groupId(group), queueId: queueId(9), sequence: sequence(parent), index };
  return jobOf("child", { place });
}

class Leader {
  readonly log = new ManualLog(groupId(1), LEVEL_MAX);
  readonly calls: Call[] = [];
  readonly proposed: { readonly command: Uint8Array; readonly pending: PendingCommand }[] = [];
  readonly #reporter = new ChildReporter({
    metadata: () => undefined,
    ...testContext({
      machine: () => this.log.machine,
      append: (command, _operations, pending) =>
        this.proposed.push({ command, pending: must(pending, "the callbacks") }),
      call: (group, request, done) => {
        if (request.kind === "command") this.calls.push({ group, command: request.command, done });
      },
    }),
  });
  #nowMs = 1;

  constructor() {
    this.log.write(creationOf(QUEUE, "children"));
  }

  /** Sends and acknowledges a child. */
  end(index: number, group = 2): void {
    this.log.write(sendJobsOf(QUEUE, childOf(index, { group })));
    this.log.write(completeOf(this.log.receive(QUEUE, 1)));
  }

  /** Runs the reporter after some time, and returns the calls that it has made. */
  run(afterMs = 0): Call[] {
    this.#nowMs += afterMs;
    this.#reporter.run(monotonic(this.#nowMs));
    return this.calls.splice(0);
  }

  commit(): void {
    for (const { command, pending } of this.proposed.splice(0))
      pending.settled(must(this.log.write(command)[0], "an outcome"));
  }

  /** Returns the first byte of each unreported block for group 2, which has the bits of four places. */
  get unreported(): (number | undefined)[] {
    return this.log.machine.unreported.reportsFor(groupId(2)).map(({ bits }) => bits[0]);
  }
}

describe("ChildReporter", () => {
  test("endings during a round stay unreported, and share the next round", () => {
    const leader = new Leader();
    expect(leader.run()).toEqual([]);
    leader.end(0);
    const [first] = leader.run();
    leader.end(1);
    expect(leader.run()).toEqual([]);
    first?.done(DONE);
    expect(leader.run()).toEqual([]);
    leader.commit();
    leader.end(2);
    expect(leader.unreported).toEqual([0b10_10_00]);
    expect(leader.run(ROUND_EVERY_MS - 1)).toEqual([]);
    leader.run(1)[0]?.done(DONE);
    leader.commit();
    expect(leader.unreported).toEqual([]);
  });

  test("a group that does not respond gets no second call, and delays no other group", () => {
    const leader = new Leader();
    leader.end(0);
    expect(leader.run()).toMatchObject([{ group: 2 }]);
    leader.end(0, 3);
    expect(leader.run(60_000)).toMatchObject([{ group: 3 }]);
  });

  test.each([
    ["is unavailable", failure("UNAVAILABLE", "no leader responded")],
    ["has not reached feature level 10", WRONG_LEVEL],
  ])("a report to a group that %s is kept, and repeated after a pause", (_, reply) => {
    const leader = new Leader();
    leader.end(0);
    const [first] = leader.run();
    first?.done(reply);
    expect([leader.proposed, leader.run()]).toEqual([[], []]);
    expect(leader.run(100)).toMatchObject([{ command: first?.command }]);
  });

  test("a report is repeated after a pause if the command that clears it is lost", () => {
    const leader = new Leader();
    leader.end(0);
    leader.run()[0]?.done(DONE);
    leader.proposed.pop()?.pending.lost();
    expect(leader.run()).toEqual([]);
    expect(leader.run(100)).toHaveLength(1);
  });

  test("a full round fits into an urgent frame, and the next one follows without a pause", () => {
    const leader = new Leader();
    const children = Array.from({ length: ROUND_BLOCKS_MAX + 1 }, (_, at) =>
      [0, 1_023].map((index) => childOf(index, { parent: at + 1 })),
    );
    leader.log.write(sendJobsOf(QUEUE, ...children.flat()));
    leader.log.write(encoded(encodePurgeQueue, { requestId: NO_REQUEST_ID, queueId: QUEUE }));
    for (const operations of [ROUND_BLOCKS_MAX, 1]) {
      const { command, done } = must(leader.run()[0], "a call");
      expect(validateCommand(command)).toMatchObject({ ok: true, operations });
      expect(command.length).toBeLessThan(URGENT_BYTES_MAX - 1_024);
      done(DONE);
      leader.commit();
    }
    expect(leader.unreported).toEqual([]);
  });
});
