/** Planted bugs in FIFO queues: order, group locks, deduplication and receive attempts. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import {
  faultFree,
  PACE,
  shortLeases,
  withDeadLetterQueue,
  withFaults,
  withFifoQueues,
  withLoad,
  withRates,
  withSmallFiles,
} from "../tuning.ts";

/** Uses workers that take small batches and occasionally abandon or release them. */
function withUnreliableWorkers(plan: Plan): Plan {
  const load = withLoad(faultFree(plan), { receiveMax: 3 });
  return withFifoQueues(withRates(load, { abandon: 2_000, release: 3_000 }));
}

/** Adds small checkpoints and repeated power cuts on all nodes. */
function restarting(plan: Plan): Plan {
  return withFaults(withSmallFiles(plan), PACE, (atMs) => [
    { kind: "power-cut", atMs, durationMs: 100 },
  ]);
}

/** Uses a light load and a run that is long enough for deduplication ids to expire. */
function long(plan: Plan): Plan {
  const load = { senders: 1, workers: 1, sendMax: 1, pauseMs: 12_000, waitMsMax: 20_000 };
  const base = withRates(withLoad(faultFree(plan), load), { release: 0, late: 0 });
  return { ...withFifoQueues(base, { repeatedIds: 5_000 }), faultyMs: 660_000 };
}

/** The planted bugs in FIFO queues. */
export const FIFO_BUGS: readonly PlantedBug[] = [
  {
    name: "ignore-the-group-lock",
    promise: "an in-flight message blocks the later messages of its group",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fifo.ts",
        find: "    if (state !== STATE.fresh && state !== STATE.redelivered) return true;\n    reference = page.next(position);",
        replace:
          "    reference = page.next(position);\n    if (state !== STATE.fresh && state !== STATE.redelivered) continue;",
      },
      {
        file: "queue/src/apply/receives/receive-fifo.ts",
        find: "    if (allowance.messages === 0 || page.queue.inFlight >= FIFO_IN_FLIGHT_MAX) return false;",
        replace: `    if (allowance.messages === 0 || page.queue.inFlight >= FIFO_IN_FLIGHT_MAX) {
      if (fifo.groups.ticket(group) === 0) fifo.groups.joinRound(group, fifo.nextTicket++);
      return false;
    }`,
      },
      {
        file: "queue/src/apply/receives/receive-fifo.ts",
        find: "position, allowance);\n  }\n  return true;",
        replace:
          "position, allowance);\n  }\n  if (fifo.groups.ticket(group) > 0) fifo.groups.leaveRound(group);\n  return true;",
      },
    ],
    caughtBy: ["group-lock", "fifo-order"],
    plan: withUnreliableWorkers,
    seedsMax: 5,
  },
  {
    name: "deliver-past-an-in-flight-message",
    promise: "an in-flight message blocks the later messages of its group",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fifo.ts",
        find: "    if (state !== STATE.fresh && state !== STATE.redelivered) return true;\n    reference = page.next(position);",
        replace:
          "    reference = page.next(position);\n    if (state !== STATE.fresh && state !== STATE.redelivered) continue;",
      },
    ],
    caughtBy: ["group-lock", "fifo-order"],
    plan: withUnreliableWorkers,
    seedsMax: 10,
  },
  {
    name: "order-lost-at-redelivery",
    promise: "a requeued message keeps its position in its group",
    patches: [
      {
        file: "queue/src/apply/order/fifo.ts",
        find: "  if (fifo.groups.first(group) === referenceTo(page, position))\n    joinRoundIfReady(core, page.queue, group);\n}",
        replace: `  const reference = referenceTo(page, position);
  if (page.state(position) === STATE.redelivered && fifo.groups.last(group) !== reference) {
    unlink(core, page, position);
    linkLast(core.pool, fifo, page, position);
    fifo.groups.release(group);
  }
  if (fifo.groups.first(group) === reference) joinRoundIfReady(core, page.queue, group);
}`,
      },
    ],
    caughtBy: ["fifo-order"],
    plan: withUnreliableWorkers,
    seedsMax: 5,
  },
  {
    name: "dead-letter-out-of-group-order",
    promise: "dead letters of a group arrive in order",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "  return page.queue.fifo === undefined;\n",
        replace: "  return true;\n",
      },
    ],
    caughtBy: ["counters"],
    plan: (plan) =>
      withFifoQueues(withDeadLetterQueue(withRates(faultFree(plan), { abandon: 4_000 }))),
    seedsMax: 5,
  },
  {
    name: "move-task-overtakes-a-leased-message",
    promise: "a move task takes only the head message of a group",
    patches: [
      {
        file: "queue/src/apply/moves/move.ts",
        find: "fifo.groups.first(page.group(position)) === referenceTo(page, position)",
        replace: "page.group(position) > 0 || referenceTo(page, position) > 0",
      },
      // With as few groups as the workload has, a task would list their heads and skip the faulty scan.
      {
        file: "queue/src/apply/moves/move.ts",
        find: "fifo !== undefined && !mayHaveParked",
        replace: "false",
      },
    ],
    caughtBy: ["audited-moves", "counters"],
    // Dead letters must pile up between the tasks, so that a receive leases only the first few of a group.
    plan: (plan) => {
      const failing = shortLeases(
        withDeadLetterQueue(withRates(faultFree(plan), { abandon: 9_000 })),
      );
      const load = { movers: 1, otherPauseMs: 1_000, receiveMax: 3, waitMsMax: 0, pauseMs: 400 };
      return { ...withFifoQueues(withLoad(failing, load)), faultyMs: 6_000 };
    },
    seedsMax: 5,
  },
  {
    name: "lose-the-deduplication-window-in-a-snapshot",
    promise: "a deduplication id stores at most one message in five minutes, across restarts",
    patches: [
      {
        file: "queue/src/state/dedup/window-log.ts",
        find: "      readKey(records, offset, key);\n      this.#index.set(",
        replace:
          "      readKey(records, offset, key);\n      if (this.#content !== FIFO_UNIT.deduplications) this.#index.set(",
      },
    ],
    caughtBy: ["deduplication", "responses"],
    plan: (plan) => restarting(withFifoQueues(faultFree(plan), { repeatedIds: 5_000 })),
    seedsMax: 5,
  },
  {
    name: "deduplication-window-too-short",
    promise: "a deduplication id stores at most one message in five minutes",
    patches: [
      {
        file: "queue/src/state/dedup/window-log.ts",
        find: "    if (reader.u48() + FIFO_WINDOW_MS <= now) return undefined;",
        replace: "    if (reader.u48() + FIFO_WINDOW_MS / 300 <= now) return undefined;",
      },
    ],
    caughtBy: ["deduplication"],
    plan: (plan) => withFifoQueues(faultFree(plan), { repeatedIds: 5_000 }),
    seedsMax: 5,
  },
  {
    name: "duplicate-extends-the-deduplication-window",
    promise: "a deduplication id is remembered for five minutes from its first send",
    patches: [
      {
        file: "queue/src/apply/sends/send-fifo.ts",
        find: "  if (original !== undefined) return original;",
        replace: `  if (original !== undefined) {
    recordDeduplication(core, queue, keys, original);
    return original;
  }`,
      },
    ],
    caughtBy: ["responses", "counters"],
    plan: long,
    seedsMax: 5,
  },
  {
    name: "deduplication-scope-ignored",
    promise: "a deduplication id applies only within its scope",
    patches: [
      {
        file: "queue/src/apply/dedup/fifo-deduplication.ts",
        find: '  if (queue.attributes.fifo?.deduplicationScope !== "messageGroup") {',
        replace: "  if (queue.attributes.fifo !== undefined) {",
      },
    ],
    caughtBy: ["responses", "counters"],
    plan: (plan) =>
      withFifoQueues(faultFree(plan), { deduplicationScope: "messageGroup", repeatedIds: 5_000 }),
    seedsMax: 5,
  },
  {
    name: "retried-attempt-returns-other-messages",
    promise: "a receive retried with its attempt id returns the same messages",
    patches: [
      {
        file: "queue/src/apply/receives/receive-fifo.ts",
        find: "  if (deadline <= core.now) return undefined;",
        replace: "  if (deadline >= 0) return undefined;",
      },
    ],
    caughtBy: ["receive-attempts"],
    plan: (plan) => withFifoQueues(faultFree(plan), { groups: 12, attempts: 5_000 }),
    seedsMax: 5,
  },
  {
    name: "lose-receive-attempts-in-a-snapshot",
    promise: "a receive retried with its attempt id returns the same messages, across restarts",
    patches: [
      {
        file: "queue/src/state/dedup/window-log.ts",
        find: "      readKey(records, offset, key);\n      this.#index.set(",
        replace:
          "      readKey(records, offset, key);\n      if (this.#content !== FIFO_UNIT.attempts) this.#index.set(",
      },
    ],
    caughtBy: ["receive-attempts", "responses", "counters"],
    plan: (plan) => restarting(withFifoQueues(faultFree(plan), { groups: 12, attempts: 8_000 })),
    seedsMax: 10,
  },
];
