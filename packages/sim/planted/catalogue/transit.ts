/** Planted bugs that make a result depend on whether two queues share a Raft group. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withJobLoad, withRestarts } from "../job-tuning.ts";
import { withDataGroups, withDeadLetterQueue, withLoad, withRare, withRates } from "../tuning.ts";

/** Redrives dead letters from another Raft group to a queue that is usually full. */
function withRedrives(plan: Plan): Plan {
  return withJobLoad(plan, {
    settings: { maxMessages: 2 },
    hasDeadLetters: true,
    clients: { operators: 2 },
    jobRates: { redrive: 10_000 },
    rates: { release: 10_000 },
    load: { workers: 1 },
  });
}

/** Keeps deleting temporary queues whose messages become dead letters. */
function withDeletedSources(plan: Plan): Plan {
  const failing = withRates(withDeadLetterQueue(withDataGroups(plan)), { release: 8_000 });
  const load = { administrators: 1, otherPauseMs: 40, senders: 6, workers: 16, waitMsMax: 0 };
  // Slow fsyncs keep dead letters in transit for longer, but must let a worker use the shortest lease, of 100 ms.
  const disk = { ...failing.disk, syncLatencyMs: { from: 15, to: 25 } };
  return { ...withLoad(withRare(failing, { otherKinds: 1 }), load), disk, faultyMs: 4_000 };
}

/** The planted bugs that concern messages in transit. */
export const TRANSIT_BUGS: readonly PlantedBug[] = [
  {
    name: "purge-removes-messages-in-transit",
    promise: "follow-up messages and dead letters survive a purge of the queue that they have left",
    patches: [
      {
        file: "queue/src/apply/queues/purge-survivors.ts",
        find: "core.rules.transitSurvivesPurge &&",
        replace: "false &&",
      },
    ],
    caughtBy: ["follow-ups", "job-state", "message-fate"],
    plan: (plan) =>
      withJobLoad(plan, {
        hasDeadLetters: true,
        clients: { operators: 2 },
        jobRates: { followUp: 4_000, purge: 5_000 },
        rates: { release: 3_000 },
      }),
    seedsMax: 3,
  },
  {
    name: "deletion-removes-messages-in-transit",
    promise: "dead letters survive the deletion of the queue that they have left",
    patches: [
      {
        file: "queue/src/apply/queues/queues.ts",
        find: "  removeAllMessages(core, queue);\n  queue.jobs?.drop();",
        replace:
          "  for (const lane of queue.lanes?.values() ?? []) lane.removeFirst(lane.length);\n  removeAllMessages(core, queue);\n  queue.jobs?.drop();",
      },
    ],
    caughtBy: ["message-fate"],
    plan: withDeletedSources,
    seedsMax: 10,
  },
  {
    name: "redriven-messages-are-not-counted",
    promise: "the messages of a move task count in their source until they have arrived",
    patches: [
      {
        file: "queue/src/state/queue.ts",
        find: "this.available + this.outboxMoves",
        replace: "this.available",
      },
    ],
    caughtBy: ["counters"],
    plan: withRedrives,
    seedsMax: 3,
  },
  {
    name: "redrive-ignores-the-reported-room",
    promise: "the messages that wait for a full destination can be received from their source",
    patches: [
      {
        file: "queue/src/apply/moves/destination-room.ts",
        find: "return room > 0;",
        replace: "return true;",
      },
    ],
    caughtBy: ["job-state"],
    plan: withRedrives,
    seedsMax: 3,
  },
  {
    name: "delayed-follow-up-replaces-a-newer-message",
    promise: "a follow-up message yields to a provably newer message of its slot",
    patches: [
      {
        file: "queue/src/apply/messages/slot-precedence.ts",
        find: "theirs.at - ours.at > errorMs",
        replace: "false",
      },
    ],
    caughtBy: ["job-state", "message-fate"],
    plan: (plan) =>
      withRestarts(
        withJobLoad(plan, { hasSecondQueue: true, jobRates: { followUp: 4_000, slot: 10_000 } }),
      ),
    seedsMax: 5,
  },
  {
    name: "full-target-refuses-the-acknowledgement",
    promise: "a full target never makes finished work run again",
    patches: [
      {
        file: "queue/src/apply/follow-ups/complete.ts",
        find: "!core.rules.followUpsIgnoreLength &&",
        replace: "",
      },
    ],
    caughtBy: ["follow-ups", "job-state"],
    plan: (plan) =>
      withJobLoad(plan, { settings: { maxMessages: 1 }, jobRates: { followUp: 4_000 } }),
    seedsMax: 3,
  },
];
