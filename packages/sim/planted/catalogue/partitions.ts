/** Planted bugs in partitioned queues: sends, order, receives, reads, and the changes that reach partitions late. */

import type { Plan } from "../../src/plan.ts";
import type { PartitionsPlan } from "../../src/workload/plan.ts";
import type { PlantedBug } from "../bug.ts";
import {
  shortLeases,
  withDataGroups,
  withDeadLetterQueue,
  withFaults,
  withFifoQueues,
  withLoad,
  withOldData,
  withRates,
} from "../tuning.ts";

const SHORT_WINDOWS = { retryMs: 400, keyMs: 2_000 };
/** The pause of a client that never changes the partitions within a run. */
const NEVER_MS = 3_600_000;

/** Creates the plan's queues with three partitions, and keeps changing their number. */
function partitioned(plan: Plan, changes: Partial<PartitionsPlan> = {}): Plan {
  const partitions = { countMax: 3, changePauseMs: 600, keyed: 0, anonymous: 0, ...changes };
  const queues = plan.workload.queues.map((queue) => ({ ...queue, partitions: 3 }));
  return withLoad(plan, { queues, partitions });
}

/** Uses FIFO queues that can have partitions. */
function fifo(plan: Plan, attempts = 0): Plan {
  return withFifoQueues(plan, { deduplicationScope: "messageGroup", groups: 6, attempts });
}

/** Most messages become dead letters. */
function withDeadLetters(plan: Plan): Plan {
  const base = withLoad(withDeadLetterQueue(withDataGroups(plan)), { waitMsMax: 100 });
  return withRates(shortLeases(base), { abandon: 8_000 });
}

/** Administrators keep purging the queue and changing its attributes. */
function withPurges(plan: Plan): Plan {
  const load = { administrators: 4, readers: 2, otherPauseMs: 30, purge: 5_000, workers: 0 };
  return withLoad(withDataGroups(plan), load);
}

/** The leader of group 0 is repeatedly replaced while its commands for other groups are delayed. */
function withLateCommands(plan: Plan): Plan {
  return withFaults(plan, { everyMs: 1_300, faultyMs: 6_000 }, (atMs) => [
    { kind: "late-commands", atMs, sender: "reconciler", delayMs: 1_500, durationMs: 1_000 },
  ]);
}

/** The queue begins in group 0, and leaves it soon after a migration. */
function leavingGroup0(plan: Plan): Plan {
  const load = { readers: 2, otherPauseMs: 30, waitMsMax: 100, senders: 1, sendMax: 3 };
  const changes = { drainWindows: { retryMs: 200, keyMs: 200 } };
  const base = partitioned(withLoad(withOldData(withDataGroups(plan), 2), load), changes);
  return {
    ...withRates(base, { late: 0, release: 0 }),
    faultyMs: 5_000,
  };
}

/** The planted bugs in partitioned queues. */
export const PARTITION_BUGS: readonly PlantedBug[] = [
  {
    name: "retry-skips-a-sealed-partition",
    promise: "a retried send is stored once, also across a change of partitions",
    patches: [
      {
        file: "replica/src/partitions/standard-send.ts",
        find: 'return stage === "sealed" && this.#request.route !== undefined;',
        replace: "return false;",
      },
    ],
    caughtBy: ["partitioned-sends"],
    plan: (plan) => withRates(partitioned(withDataGroups(plan)), { repeat: 5_000 }),
    seedsMax: 3,
  },
  {
    name: "retire-a-partition-that-knows-a-key",
    promise: "a deduplication key is recognised for its whole window",
    patches: [
      {
        file: "queue/src/apply/partitions/sealed.ts",
        find: "keyedAtMs + (isFifo ? retryMs : keyMs)",
        replace: "keyedAtMs + retryMs",
      },
    ],
    caughtBy: ["partitioned-sends"],
    // A sealed partition must be empty, and then be retired, long before its keys expire.
    plan: (plan) =>
      partitioned(withRates(withDataGroups(plan), { late: 0, release: 0 }), {
        keyed: 5_000,
        drainWindows: { retryMs: 400, keyMs: 6_000 },
      }),
    seedsMax: 6,
  },
  {
    name: "retire-a-partition-with-leases",
    promise: "a partition is retired only when it is empty",
    patches: [
      {
        file: "queue/src/apply/partitions/sealed.ts",
        find: "const isBusy = queue.stored + records > 0 ||",
        replace: "const isBusy = queue.available + records > 0 ||",
      },
    ],
    caughtBy: ["message-fate"],
    plan: (plan) =>
      withRates(partitioned(withDataGroups(plan), { drainWindows: SHORT_WINDOWS }), {
        abandon: 4_000,
      }),
    seedsMax: 3,
  },
  {
    name: "sealed-partition-gives-up-a-leased-group",
    promise: "a FIFO message does not overtake one in an older generation",
    patches: [
      {
        file: "queue/src/views/queues/partition-view.ts",
        find: "return original === undefined && turnsAway(queue, group);",
        replace:
          "return original === undefined && (turnsAway(queue, group) || queue.available === 0);",
      },
    ],
    caughtBy: ["partition-order"],
    plan: (plan) => withLoad(partitioned(fifo(withDataGroups(plan))), { pauseMs: 150 }),
    seedsMax: 3,
  },
  {
    name: "courier-skips-a-sealed-fifo-partition",
    promise: "a dead letter does not overtake one in an older generation",
    patches: [
      {
        file: "replica/src/courier/destinations.ts",
        find: "!this.#refusals.has(refusalOf(each, key))",
        replace: 'each.stage === "open"',
      },
    ],
    caughtBy: ["partition-order"],
    plan: (plan) =>
      withLoad(partitioned(fifo(withDeadLetters(plan)), { changePauseMs: 400 }), { pauseMs: 200 }),
    seedsMax: 3,
  },
  {
    name: "redrive-to-any-partition",
    promise: "the fencing tokens of a message only increase",
    patches: [
      {
        file: "replica/src/courier/destinations.ts",
        find: "const origin = partitions.find(({ queueId }) => queueId === originQueue);",
        replace: "const origin = undefined;",
      },
    ],
    caughtBy: ["stale-receipt"],
    plan: (plan) =>
      withLoad(partitioned(withDeadLetters(plan), { changePauseMs: NEVER_MS }), {
        movers: 1,
        pauseMs: 200,
      }),
    seedsMax: 3,
  },
  {
    name: "watch-misses-an-earlier-message",
    promise: "a long poll does not wait beside a message",
    patches: [
      {
        file: "replica/src/receives/receive-handler.ts",
        find: "workers);\n    this.#answerWatches(queue);\n",
        replace: "workers);\n",
      },
    ],
    caughtBy: ["long-polls"],
    // Leases expire while no watch is in place, also during changes of leader.
    plan: (plan) => {
      const load = withLoad(shortLeases(withDataGroups(plan)), { pauseMs: 2_000, workers: 1 });
      const base = withRates(partitioned(load, { changePauseMs: NEVER_MS }), { abandon: 5_000 });
      return withFaults(base, { everyMs: 1_501, faultyMs: 6_000 }, (atMs) => [
        { kind: "transfer", atMs, to: 1 + (atMs % 3) },
      ]);
    },
    seedsMax: 10,
  },
  {
    name: "receives-starve-a-partition",
    promise: "no partition starves while another is never empty",
    patches: [
      {
        file: "replica/src/partitions/sources.ts",
        find: "if (wanted.length <= 1) return wanted[0];",
        replace: "if (wanted.length >= 0) return wanted[0];",
      },
    ],
    caughtBy: ["long-polls"],
    plan: (plan) => {
      const load = { workers: 6, receiveMax: 1, waitMsMax: 0, pauseMs: 20, bodyBytesMax: 32 };
      const base = withLoad(withRates(withDataGroups(plan), { late: 0 }), load);
      return { ...partitioned(base, { changePauseMs: NEVER_MS }), faultyMs: 4_000 };
    },
    seedsMax: 3,
  },
  {
    name: "retried-attempt-goes-to-any-partition",
    promise: "a retried receive attempt returns the same messages and receipts",
    patches: [
      {
        file: "replica/src/partitions/poll-line.ts",
        find: "mayBeRetry === true || attemptKeyBytes(request.command) !== undefined",
        replace: "mayBeRetry === true",
      },
    ],
    caughtBy: ["partitioned-attempts"],
    plan: (plan) => withLoad(partitioned(fifo(withDataGroups(plan), 8_000)), { pauseMs: 150 }),
    seedsMax: 6,
  },
  {
    name: "depth-omits-sealed-partitions",
    promise: "the depth of a queue includes all its partitions",
    patches: [
      {
        file: "replica/src/partitions/describe.ts",
        find: "before + count(view), 0);",
        replace: "before + (view.isSealed ? 0 : count(view)), 0);",
      },
    ],
    caughtBy: ["partitioned-depth"],
    plan: (plan) => withLoad(partitioned(withDataGroups(plan)), { readers: 2, workers: 1 }),
    seedsMax: 3,
  },
  {
    name: "queue-that-left-group-0-looks-empty",
    promise: "the depth of a queue includes all its partitions",
    patches: [
      {
        file: "queue/src/views/queues/queue-view.ts",
        find: "return record.partitions === undefined ? view : { isSealed: true, ...view };",
        replace: "return view;",
      },
    ],
    caughtBy: ["partitioned-depth"],
    plan: leavingGroup0,
    seedsMax: 10,
  },
  {
    name: "confirm-a-purge-that-one-partition-has",
    promise: "a purge takes effect in every partition before its response",
    patches: [
      {
        file: "queue/src/apply/catalogue/generations.ts",
        find: "confirmed: Math.min(...needed",
        replace: "confirmed: Math.max(...needed",
      },
    ],
    caughtBy: ["purge-once"],
    plan: (plan) => partitioned(withPurges(plan)),
    seedsMax: 3,
  },
  {
    name: "partition-applies-an-old-version",
    promise: "a purge or a change of attributes takes effect once",
    patches: [
      {
        file: "queue/src/apply/queues/sync-queue.ts",
        find: "if (version <= (queue?.synced?.version ?? 0)) {",
        replace:
          "if (queue?.partition === undefined && version <= (queue?.synced?.version ?? 0)) {",
      },
    ],
    caughtBy: ["purge-once", "attribute-linearizability", "counters"],
    plan: (plan) =>
      withLateCommands(
        withLoad(partitioned(withPurges(plan), { changePauseMs: NEVER_MS }), {
          purge: 1_500,
          otherPauseMs: 100,
        }),
      ),
    seedsMax: 10,
  },
  {
    name: "late-command-revives-a-retired-partition",
    promise: "a retired partition stays deleted",
    patches: [
      {
        file: "queue/src/apply/queues/sync-queue.ts",
        find: "return core.group === 0 || id < core.createdBelow ||",
        replace: "return core.group === 0 ||",
      },
    ],
    caughtBy: ["counters"],
    // A partition that has never stored a message is retired at once.
    plan: (plan) => {
      const idle = withLoad(withDataGroups(plan), { senders: 1, workers: 0, pauseMs: 10_000 });
      return withLateCommands(partitioned(idle, { changePauseMs: 100 }));
    },
    seedsMax: 10,
  },
];
