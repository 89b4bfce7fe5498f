/** Planted bugs in the slots, group limits, holds and results of partitioned queues. */
import type { PlantedBug } from "../bug.ts";
import { withPartitionedJobs } from "../job-tuning.ts";

const SLOTS = { jobRates: { slot: 8_000 }, rates: { delayed: 8_000 } };

/** The planted bugs in job control on partitioned queues. */
export const PARTITIONED_JOB_BUGS: readonly PlantedBug[] = [
  {
    name: "slot-follows-the-request-id",
    promise: "a slot is in one partition at a time",
    patches: [
      {
        file: "queue/src/format/routing/key-routes.ts",
        find: "slot === undefined ? undefined : routeOfSlot(slot)",
        replace: "undefined",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) => withPartitionedJobs(plan, SLOTS),
    seedsMax: 6,
  },
  {
    name: "sealed-partition-gives-up-a-slot",
    promise: "a slot is in one partition at a time",
    patches: [
      {
        file: "queue/src/views/queues/partition-view.ts",
        find: "if (!keepsAnyKey(this.#core, queue)) return true;",
        replace: "if (queue.available === 0) return true;",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) => withPartitionedJobs(plan, SLOTS),
    seedsMax: 6,
  },
  {
    name: "claimed-key-is-stored-again",
    promise: "a deduplication key counts whatever the slot of its message",
    patches: [
      {
        file: "replica/src/partitions/standard-send.ts",
        find: "own.fingerprint === fingerprint",
        replace: "true",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) => withPartitionedJobs(plan, SLOTS, 5_000),
    seedsMax: 6,
  },
  {
    name: "claim-is-replaced-without-revocation",
    promise: "a deduplication key counts whatever the slot of its message",
    patches: [
      {
        file: "replica/src/partitions/claimed-send.ts",
        find: "holders.length > 0 && this.#revoked.size > 0",
        replace: "true",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) => withPartitionedJobs(plan, SLOTS, 5_000),
    seedsMax: 6,
  },
  {
    name: "courier-ignores-the-slot",
    promise: "a slot is in one partition at a time",
    patches: [
      {
        file: "replica/src/courier/destinations.ts",
        find: "slotToJoin(envelope)",
        replace: "undefined",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) => withPartitionedJobs(plan, { jobRates: { slot: 8_000, followUp: 4_000 } }),
    seedsMax: 6,
  },
  {
    name: "cancel-skips-a-sealed-partition",
    promise: "a cancellation finds its slot in any generation",
    patches: [
      {
        file: "replica/src/partitions/slot-change.ts",
        find: "candidates[0]?.generation",
        replace: "candidates.at(-1)?.generation",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) =>
      withPartitionedJobs(plan, { ...SLOTS, clients: { operators: 2 }, load: { workers: 1 } }),
    seedsMax: 6,
  },
  {
    name: "sealed-partition-gives-up-a-bucket",
    promise: "a group's rate holds across a change of partitions",
    patches: [
      {
        file: "queue/src/views/queues/partition-view.ts",
        find: "if (!keepsAnyKey(this.#core, queue)) return true;",
        replace: "if (queue.stored === 0) return true;",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) =>
      withPartitionedJobs(plan, {
        settings: { groupLimit: { inFlight: 0, rate: { count: 2, perMs: 1_000, burst: 50 } } },
      }),
    seedsMax: 6,
  },
  {
    name: "hold-stays-in-its-partition",
    promise: "a hold applies to every partition",
    patches: [
      {
        file: "replica/src/partitions/hold-copier.ts",
        find: "this.#copy(queueId, groups)",
        replace: "[]",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) =>
      withPartitionedJobs(plan, { jobRates: { hold: 3_000 }, rates: { release: 3_000 } }),
    seedsMax: 6,
  },
  {
    name: "sealed-partition-stores-its-follow-ups",
    promise: "a sealed partition stores no follow-up message that it would turn away",
    patches: [
      {
        file: "queue/src/apply/follow-ups/complete.ts",
        find: "queue.sealedAtMs !== undefined",
        replace: "(queue.sealedAtMs !== undefined && !isOwnPartition)",
      },
    ],
    caughtBy: ["job-state"],
    plan: (plan) => withPartitionedJobs(plan, { jobRates: { followUp: 4_000, slot: 0 } }),
    seedsMax: 6,
  },
  {
    name: "follow-up-ignores-the-route-of-its-slot",
    promise: "a slot is in one partition at a time",
    patches: [
      {
        file: "queue/src/apply/partitions/sealed.ts",
        find: "if (slot !== undefined && slot !== page.job(position)?.slot) return false;",
        replace: "",
      },
    ],
    caughtBy: ["job-state"],
    plan: (plan) => withPartitionedJobs(plan, { jobRates: { followUp: 4_000, slot: 5_000 } }),
    seedsMax: 6,
  },
  {
    name: "follow-up-ignores-the-route-of-its-group",
    promise: "a limited message group is in one partition at a time",
    patches: [
      {
        file: "queue/src/apply/partitions/sealed.ts",
        find: "return group > 0 && fair?.tenants.find(key) === group;",
        replace: "return true;",
      },
    ],
    caughtBy: ["job-state"],
    plan: (plan) => withPartitionedJobs(plan, { jobRates: { followUp: 4_000, slot: 0 } }),
    seedsMax: 6,
  },
  {
    name: "shared-lookup-takes-the-result-of-another",
    promise: "each of the lookups that share a request gets the status of its own message",
    patches: [
      {
        file: "replica/src/partitions/result-lookups.ts",
        find: "const own = replies[index];",
        replace: "const own = replies[index] ?? replies.find((each) => each !== undefined);",
      },
    ],
    caughtBy: ["results"],
    plan: (plan) => withPartitionedJobs(plan, { jobRates: { result: 10_000 } }),
    seedsMax: 6,
  },
  {
    name: "result-stays-dead-after-a-retry",
    promise: "a result follows its message to a newer partition",
    patches: [
      {
        file: "replica/src/partitions/find-result.ts",
        find: 'status === "dead" || ',
        replace: "",
      },
    ],
    caughtBy: ["results"],
    plan: (plan) =>
      withPartitionedJobs(plan, {
        hasDeadLetters: true,
        clients: { operators: 4 },
        jobRates: { result: 10_000 },
        rates: { release: 9_000 },
        load: { pauseMs: 60, sendMax: 1, otherPauseMs: 20 },
      }),
    seedsMax: 6,
  },
];
