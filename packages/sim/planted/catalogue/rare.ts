/** Planted bugs in rarely used features: in-flight limits, revived leases, reused names and preconditions. */
import type { PlantedBug } from "../bug.ts";
import { faultFree, withFifoQueues, withLoad, withRare, withRates } from "../tuning.ts";

/** The planted bugs in rarely used features. */
export const RARE_BUGS: readonly PlantedBug[] = [
  {
    name: "receive-exceeds-its-in-flight-limit",
    promise: "a receive never exceeds its in-flight limit",
    patches: [
      {
        file: "queue/src/apply/receives/receive.ts",
        find: "  const messages = Math.min(limit & ~RECEIVE_BOUNDED, capacity, queueAllowance(core, queue));",
        replace:
          "  const messages = Math.min(limit & ~RECEIVE_BOUNDED, queueAllowance(core, queue));",
      },
    ],
    caughtBy: ["counters"],
    plan: (plan) => withRare(faultFree(plan), { bounded: 8_000, inFlightMax: 3 }),
    seedsMax: 5,
  },
  {
    name: "in-flight-limit-off-by-one",
    promise: "a receive is rejected only when its in-flight limit is reached",
    patches: [
      {
        file: "queue/src/apply/receives/receive.ts",
        find: "  if (capacity <= 0) {",
        replace: "  if (capacity <= 1) {",
      },
    ],
    caughtBy: ["responses", "counters"],
    plan: (plan) => withRare(faultFree(plan), { bounded: 8_000, inFlightMax: 3 }),
    seedsMax: 5,
  },
  {
    name: "lease-revived-only-in-the-response",
    promise: "a revived lease hides the message from other consumers",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: "return ms === 0 && !isBackingOff(page, position)",
        replace: "return ms < EXTEND_REVIVES",
      },
    ],
    caughtBy: ["counters"],
    plan: (plan) => withRare(faultFree(plan), { revive: 5_000 }),
    seedsMax: 5,
  },
  {
    name: "lease-of-a-delayed-message-revived",
    promise: "a lease can be revived only while its message is ready",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: "STATE.delayed || isBackingOff",
        replace: "STATE.outbox || isBackingOff",
      },
    ],
    caughtBy: ["responses", "counters"],
    // Workers present random old receipts. With many releases, these often belong to messages that are still delayed.
    plan: (plan) => withRare(withRates(faultFree(plan), { release: 9_000, forged: 10_000 }), {}),
    seedsMax: 5,
  },
  {
    name: "fifo-lease-revived",
    promise: "an expired lease in a FIFO queue cannot be revived",
    patches: [
      {
        file: "queue/src/apply/leases/settle.ts",
        find: "    queue.fifo === undefined &&\n",
        replace: "",
      },
    ],
    caughtBy: ["responses", "counters"],
    plan: (plan) =>
      withFifoQueues(withLoad(withRare(faultFree(plan), { revive: 5_000 }), { workers: 2 })),
    seedsMax: 5,
  },
  {
    name: "deleted-queue-keeps-its-name",
    promise: "a name can be reused once its queue is deleted",
    patches: [
      {
        file: "queue/src/state/catalogue/catalogue.ts",
        find: "    this.#byName.delete(record.name);",
        replace: "    this.#byName.get(record.name);",
      },
    ],
    caughtBy: ["responses", "linearizable-reads"],
    plan: (plan) =>
      withLoad(withRare(faultFree(plan), { otherKinds: 5_000 }), {
        administrators: 2,
        otherPauseMs: 20,
        readers: 1,
      }),
    seedsMax: 5,
  },
  {
    name: "empty-purge-does-not-start-the-interval",
    promise: "a purge is rejected within its minimum interval after the previous purge",
    patches: [
      {
        file: "queue/src/apply/queues/queues.ts",
        find: "  if (intervalMs !== undefined) queue.purgedAtMs = core.now;",
        replace: "  if (intervalMs !== undefined && had) queue.purgedAtMs = core.now;",
      },
    ],
    caughtBy: ["responses", "counters"],
    plan: (plan) =>
      withLoad(withRare(faultFree(plan), { conditions: 8_000 }), {
        administrators: 2,
        purge: 5_000,
      }),
    seedsMax: 15,
  },
  {
    name: "update-ignores-its-precondition",
    promise: "a conditional update is rejected when its precondition fails",
    patches: [
      {
        file: "queue/src/apply/queues/queues.ts",
        find: "if (queue.extra.get(name) !== text) return false;",
        replace: "if (text !== undefined && !queue.extra.has(name)) return false;",
      },
    ],
    caughtBy: ["responses"],
    plan: (plan) =>
      withLoad(withRare(faultFree(plan), { conditions: 8_000 }), { administrators: 2 }),
    seedsMax: 5,
  },
];
