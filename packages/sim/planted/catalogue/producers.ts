/** Planted bugs in managed dead-letter queues, batch keys, message ownership and the options of a publish. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withJobLoad } from "../job-tuning.ts";
import { withTopicLoad } from "../topic-tuning.ts";
import {
  faultFree,
  withDataGroups,
  withDeadLetterQueue,
  withFifoQueues,
  withLoad,
  withRare,
  withRates,
} from "../tuning.ts";

const ALWAYS = 10_000;
const MANAGED_QUEUES = "queue/src/apply/catalogue/managed-queues.ts";
const RETENTION_MARK = "queue/src/apply/messages/retention-mark.ts";
const STORE_COPIES = "queue/src/apply/topics/store-copies.ts";
const WITH_ITS_OWNER = "a managed dead-letter queue is deleted with its owner";
const NOT_SOONER = "no stored dead letter expires sooner because its owner changed";
const STILL_EXPIRES = "a dead letter expires after the longest period under which it was stored";
const BATCH_ONCE = "a batch is stored once for as long as its key may be repeated";
const OWNED = "a result belongs to the access key that sent its message";
/** Keys are repeated long after a sealed partition may forget ordinary request ids. */
const PARTITIONS = {
  countMax: 3,
  changePauseMs: 600,
  keyed: 0,
  anonymous: 0,
  drainWindows: { retryMs: 300, keyMs: 4_000 },
};

/** Administrators keep creating queues with managed dead-letter queues, and delete each other's. */
function withManagedChurn(plan: Plan): Plan {
  const load = {
    senders: 0,
    workers: 0,
    administrators: 3,
    otherPauseMs: 100,
    managedQueues: ALWAYS,
  };
  return withRare(withLoad(faultFree(plan), load), { otherKinds: 5_000 });
}

/** Dead letters pile up in a managed queue, while the retention period of its owner keeps changing. */
function withRetentionChanges(plan: Plan): Plan {
  const load = {
    managedQueues: ALWAYS,
    retentionPauseMs: 200,
    senders: 1,
    sendMax: 1,
    waitMsMax: 100,
  };
  return withRates(withLoad(withDeadLetterQueue(plan), load), { abandon: ALWAYS });
}

/** Every send has a batch key, and the queue keeps changing its partitions. */
function withBatchKeys(plan: Plan): Plan {
  const batchKeys = { standard: ALWAYS, fifo: ALWAYS };
  const load = { batchKeys, partitions: PARTITIONS, senders: 1, sendMax: 2 };
  return withRates(withLoad(withDataGroups(plan), load), { late: 0, release: 0 });
}

/** The planted bugs in what producers can ask for. */
export const PRODUCER_BUGS: readonly PlantedBug[] = [
  {
    name: "managed-queue-outlives-its-owner",
    promise: WITH_ITS_OWNER,
    patches: [
      { file: MANAGED_QUEUES, find: 'catalogue.setState(record, "deleting");', replace: "" },
    ],
    caughtBy: ["managed-queues"],
    plan: withManagedChurn,
    seedsMax: 3,
  },
  {
    name: "deleted-queue-gets-a-managed-queue",
    promise: WITH_ITS_OWNER,
    patches: [
      {
        file: MANAGED_QUEUES,
        find: 'owner === undefined || owner.state === "deleting"',
        replace: "false",
      },
    ],
    caughtBy: ["managed-queues"],
    plan: withManagedChurn,
    seedsMax: 6,
  },
  {
    name: "managed-queue-continues-the-retention",
    promise: "the retention period starts again in a managed dead-letter queue",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "!isManagedQueue(queue.name)",
        replace: "true",
      },
    ],
    caughtBy: ["counters"],
    plan: (plan) => {
      const base = withDeadLetterQueue(faultFree(plan));
      // Only a source with a retention period passes on the age of its dead letters.
      const queues = base.workload.queues.map((queue) => ({ ...queue, retentionMs: 86_400_000 }));
      const load = { queues, managedQueues: ALWAYS, senders: 1, sendMax: 1, waitMsMax: 100 };
      return withRates(withLoad(base, load), { abandon: ALWAYS });
    },
    seedsMax: 15,
  },
  {
    name: "shorter-inherited-retention-sets-no-mark",
    promise: NOT_SOONER,
    patches: [
      {
        file: RETENTION_MARK,
        find: "retentionSpans(queue, beforeMs)",
        replace: "retentionSpans(queue, 0)",
      },
    ],
    caughtBy: ["inherited-retention"],
    plan: (plan) => withRetentionChanges(withDataGroups(plan)),
    seedsMax: 10,
  },
  {
    name: "checkpoint-loses-the-retention-mark",
    promise: NOT_SOONER,
    patches: [
      {
        file: "queue/src/state/queue.ts",
        find: "queue.retentionMarks = decodeRetentionMarks(",
        replace: "decodeRetentionMarks(",
      },
    ],
    caughtBy: ["inherited-retention"],
    plan: (plan) => withRetentionChanges(faultFree(plan)),
    seedsMax: 10,
  },
  {
    name: "marked-letters-never-expire",
    promise: STILL_EXPIRES,
    patches: [
      {
        file: RETENTION_MARK,
        find: "spans.push({ from, below, retentionMs });",
        replace: "spans.push({ from, below, retentionMs: 63_072_000_000 });",
      },
    ],
    caughtBy: ["inherited-retention"],
    plan: (plan) => withRetentionChanges(faultFree(plan)),
    seedsMax: 10,
  },
  {
    name: "second-shortening-extends-the-first-mark",
    promise: STILL_EXPIRES,
    patches: [
      {
        file: RETENTION_MARK,
        find: "if (marks.length > RETENTION_MARKS_MAX) {",
        replace: "if (marks.length > 1) {",
      },
    ],
    caughtBy: ["inherited-retention"],
    plan: (plan) => withRetentionChanges(faultFree(plan)),
    seedsMax: 10,
  },
  {
    name: "batch-key-skips-a-quiet-partition",
    promise: BATCH_ONCE,
    patches: [
      {
        file: "replica/src/partitions/standard-send.ts",
        find: "if (this.#hasBatchKey) return true;",
        replace: "",
      },
    ],
    caughtBy: ["partitioned-sends"],
    plan: withBatchKeys,
    seedsMax: 3,
  },
  {
    name: "retire-a-fifo-partition-with-a-batch-key",
    promise: BATCH_ONCE,
    patches: [
      {
        file: "queue/src/apply/partitions/sealed.ts",
        find: "(queue.fifo === undefined ? 0 : KEY_WINDOW_MS)",
        replace: "0",
      },
    ],
    caughtBy: ["partitioned-sends"],
    plan: (plan) => withFifoQueues(withBatchKeys(plan), { deduplicationScope: "messageGroup" }),
    seedsMax: 3,
  },
  {
    name: "result-loses-its-owner",
    promise: OWNED,
    patches: [
      { file: "queue/src/apply/results/results.ts", find: "owner: job.owner,", replace: "" },
    ],
    caughtBy: ["ownership"],
    plan: (plan) => withJobLoad(plan, { jobRates: { result: ALWAYS, owned: ALWAYS } }),
    seedsMax: 3,
  },
  {
    name: "dead-letter-loses-its-owner",
    promise: OWNED,
    patches: [
      { file: "queue/src/format/messages/job-record.ts", find: "owner: job.owner,", replace: "" },
    ],
    caughtBy: ["ownership"],
    plan: (plan) =>
      withJobLoad(plan, {
        hasDeadLetters: true,
        rates: { release: 5_000 },
        jobRates: { result: ALWAYS, owned: ALWAYS },
      }),
    seedsMax: 3,
  },
  {
    name: "retire-a-topic-partition-that-knows-a-key",
    promise: "a deduplication key is published once in its window",
    patches: [
      {
        file: "queue/src/apply/topics/publish.ts",
        find: "isKeyHash(call.requestId, 1)",
        replace: "false",
      },
    ],
    caughtBy: ["published-once"],
    plan: (plan) =>
      withLoad(
        withTopicLoad(plan, {
          topicChanges: ["partition-topic"],
          changePauseMs: 600,
          rates: { keyed: ALWAYS },
        }),
        { partitions: PARTITIONS },
      ),
    seedsMax: 3,
  },
  {
    name: "keyed-batch-ignores-its-keys",
    promise: "a key that is repeated within a batch stores one message",
    patches: [
      {
        file: "queue/src/apply/sends/keyed-batch.ts",
        find: "call.begin(start);",
        replace: "call.begin(start);\n    call.requestId = undefined;",
      },
    ],
    caughtBy: ["lane-state"],
    plan: (plan) => withTopicLoad(plan, { rates: { keyed: ALWAYS } }),
    seedsMax: 3,
  },
  {
    name: "copy-ignores-the-delay-of-its-publish",
    promise: "a delayed publish is not delivered early",
    patches: [
      {
        file: STORE_COPIES,
        find: "(delayMs ?? copy.page.queue.attributes.delayMs)",
        replace: "copy.page.queue.attributes.delayMs",
      },
    ],
    caughtBy: ["copy-options"],
    plan: (plan) => withTopicLoad(plan, { rates: { delayed: 5_000 } }),
    seedsMax: 3,
  },
  {
    name: "copy-loses-its-priority",
    promise: "a copy has the priority of its publish",
    patches: [
      { file: STORE_COPIES, find: "jobFor(options)", replace: "jobFor({ ttlMs: options.ttlMs })" },
    ],
    caughtBy: ["job-state"],
    plan: (plan) => withTopicLoad(plan, { rates: { priority: 5_000 } }),
    seedsMax: 3,
  },
  {
    name: "follow-up-publish-loses-its-options",
    promise: "the copies of a follow-up message have its options",
    patches: [
      {
        file: "replica/src/courier/topic-follow-ups.ts",
        find: "withOptions(named, message)",
        replace: "named",
      },
    ],
    caughtBy: ["copy-options"],
    plan: (plan) => withTopicLoad(plan, { rates: { priority: 5_000, followUp: 2_000 } }),
    seedsMax: 3,
  },
];
