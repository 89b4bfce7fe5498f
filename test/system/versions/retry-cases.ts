/**
 * Lists the calls that change state and have a request id. Each case is arranged so that a second execution would
 * change either the response or the queue.
 */
import { listAt, textAt } from "../harness/rpc.ts";

type Fields = Readonly<Record<string, unknown>>;
type Call = (method: string, fields?: Fields) => Promise<unknown>;

/** The new, empty queue of one case, and the calls that address it by default. */
export interface CaseContext {
  /** The name of the queue, and of the topic if the case needs one. */
  readonly queue: string;
  /** Makes a call that is not repeated. */
  readonly once: Call;
  /** Makes the first attempt of a call that is repeated after the cluster has changed. */
  retried(method: string, fields?: Fields, ignoredInResponse?: readonly string[]): Promise<unknown>;
}

/** Calls on one queue, and their effect. */
export interface RetryCase {
  readonly attributes?: Fields;
  /** The numbers of available, in-flight and delayed messages that the calls leave in the queue. */
  readonly depth: readonly [number, number, number];
  run(context: CaseContext): Promise<void>;
}

const HOUR_MS = 3_600_000;
const DELAY_MS = 900_000;
const FIFO = { fifo: { deduplicationScope: "messageGroup" } };
const RETRY_POLICY = { initialMs: HOUR_MS, maxMs: HOUR_MS, factor: 1 };
const WORKER = { worker: "web-1", report: { host: "web", uptimeMs: 1_000, concurrency: 4 } };
const RECEIVE = { maxMessages: 1, visibilityTimeoutMs: HOUR_MS, waitMs: 10_000 };
const WORKER_RECEIVE = { claimsLastAttempts: true, pollRole: "primary", ...WORKER, ...RECEIVE };
const PLAIN = { text: "plain" };
const PACKED = { bodies: btoa("x".repeat(50)), bodyLengths: Array(50).fill(1) };

const EXTENSIONS: readonly Fields[] = [
  { visibilityTimeoutMs: HOUR_MS },
  { visibilityTimeoutMs: HOUR_MS, claim: true, runningMs: 5 },
  { visibilityTimeoutMs: HOUR_MS, progress: "half", runningMs: 5 },
  { keepDeadline: true, claim: true },
];

const RELEASES: readonly Fields[] = [
  { delayMs: DELAY_MS },
  { delayMs: DELAY_MS, crashed: true },
  { delayMs: DELAY_MS, failure: "boom", stack: "at run (job.js:1:1)", crashed: true },
  { useRetryPolicy: true, failure: "boom", crashed: true },
  { delayMs: DELAY_MS, postpone: true, batchCap: 2 },
];

/** The cases that run both on a queue without partitions and on a partitioned one. */
export const MESSAGE_CASES: Readonly<Record<string, RetryCase>> = {
  sends: {
    depth: [111, 0, 1],
    async run({ retried }) {
      const attributes = [{ name: "n", type: "String", text: "v" }];
      const job = { priority: "high", ttlMs: HOUR_MS, keepResultMs: HOUR_MS };
      const detailed = { attributes, job, groupId: "g", delayMs: DELAY_MS, ...PLAIN };
      await retried("QueueService/Send", { messages: [PLAIN] });
      await retried("QueueService/Send", { messages: [detailed] });
      await sendBatches(retried, "QueueService/Send");
    },
  },
  slots: {
    depth: [7, 0, 0],
    async run({ retried }) {
      const unique = { job: { uniqueSlot: "u" }, ...PLAIN };
      const mixed = [inSlot("a"), keyed("k"), inSlot("b"), keyed("l"), inSlot("a"), inSlot("c")];
      for (const messages of [[inSlot("s")], [inSlot("s")], [unique], [unique], mixed])
        await retried("QueueService/Send", { messages });
    },
  },
  ordered: {
    attributes: FIFO,
    depth: [2, 1, 0],
    async run({ retried }) {
      const messages = ["a", "b", "c"].map((groupId) => ({ groupId, ...keyed(groupId) }));
      await retried("QueueService/Send", { messages });
      await retried("QueueService/Receive", { attemptId: "first", ...WORKER_RECEIVE });
    },
  },
  receives: {
    attributes: { jobs: { attempts: 1 } },
    depth: [4, 4, 0],
    async run({ once, retried }) {
      await once("QueueService/Send", { messages: Array(8).fill(PLAIN) });
      await retried("QueueService/Receive", RECEIVE);
      for (const fields of [{}, { bodiesAsData: true }, { pollRole: "spare", maxBytes: 1_000 }])
        await retried("QueueService/Receive", { ...WORKER_RECEIVE, ...fields });
    },
  },
  extensions: {
    attributes: { jobs: { attempts: 1 } },
    depth: [0, 0, 0],
    async run({ once, retried }) {
      const receiptHandle = await leaseNewJob(once);
      for (const each of EXTENSIONS)
        await retried("QueueService/Extend", { entries: [{ receiptHandle, ...each }], ...WORKER });
      await retried("QueueService/Tombstone", { receiptHandles: [receiptHandle] });
    },
  },
  releases: {
    attributes: { jobs: { attempts: 3, retry: RETRY_POLICY, historyMs: HOUR_MS } },
    depth: [1, 0, RELEASES.length],
    async run({ once, retried }) {
      for (const each of [...RELEASES, { final: true, failure: "boom" }]) {
        const receiptHandle = await leaseNewJob(once);
        await retried("QueueService/Release", { entries: [{ receiptHandle, ...each }] });
      }
      const entries = [{ receiptHandle: await leaseNewJob(once) }];
      await retried("QueueService/Release", { entries, notBegun: true });
    },
  },
  completions: {
    depth: [10, 0, 0],
    async run({ queue, once, retried }) {
      const source = { queue: `${queue}-source` };
      await once("QueueService/CreateQueue", source);
      await once("TopicService/Subscribe");
      const completion = async (result: Fields, messages: readonly Fields[]): Promise<Fields> => ({
        receiptHandle: await leaseNewJob(once, source),
        requestId: crypto.randomUUID(),
        messages,
        ...result,
      });
      const followUps = [PLAIN, inSlot("s")].map((message) => ({ queue, message }));
      const withKey = await completion({}, [{ queue, message: keyed("k") }]);
      await retried("JobService/Complete", { ...source, ...withKey });
      // These entries name their predecessors, because they share a slot.
      const entries: Fields[] = [];
      for (const result of [{ text: "42" }, { omissionReason: "too large" }, {}]) {
        await retried("JobService/Complete", {
          ...source,
          ...(await completion(result, followUps)),
        });
        entries.push(await completion(result, followUps));
      }
      entries.push(await completion({}, [...followUps, { topic: queue, message: PLAIN }]));
      await retried("JobService/CompleteBatch", { entries, ...source });
    },
  },
  changes: {
    depth: [3, 0, 0],
    async run({ once, retried }) {
      const messages = [PLAIN, inSlot("s"), keyed("k")];
      const [sent] = listAt(await once("QueueService/Send", { messages }), "results");
      const byId = { messageId: textAt(sent, "messageId") };
      for (const target of [byId, { slot: "s" }, { deduplicationId: "k" }]) {
        await retried("JobService/RescheduleMessage", { delayMs: DELAY_MS, ...target });
        await retried("JobService/CancelMessage", target);
      }
      await once("QueueService/Send", { messages });
    },
  },
  purge: {
    depth: [1, 0, 0],
    async run({ once, retried }) {
      await once("QueueService/Send", PACKED);
      await retried("QueueService/PurgeQueue");
      await once("QueueService/Send", { messages: [PLAIN] });
    },
  },
};

/** The cases that run only on a queue without partitions. */
export const OTHER_CASES: Readonly<Record<string, RetryCase>> = {
  publishes: {
    depth: [111, 0, 0],
    async run({ once, retried }) {
      await once("TopicService/Subscribe");
      await retried("TopicService/Publish", { messages: [PLAIN] });
      await sendBatches(retried, "TopicService/Publish");
    },
  },
  queues: {
    depth: [1, 0, 0],
    async run({ once, retried }) {
      await retried("QueueService/DeleteQueue");
      await retried("QueueService/CreateQueue");
      await retried("QueueService/SetQueueAttributes", { attributes: { delayMs: DELAY_MS } });
      await once("QueueService/SetQueueAttributes", { attributes: { delayMs: 0 } });
      await retried("QueueService/PauseQueue");
      await retried("QueueService/ResumeQueue");
      await once("QueueService/PauseQueue");
      await once("QueueService/Send", { messages: [PLAIN] });
    },
  },
  topics: {
    depth: [0, 0, 0],
    async run({ once, retried }) {
      await once("TopicService/CreateTopic");
      await retried("TopicService/DeleteTopic");
      await retried("TopicService/CreateTopic");
      await retried("TopicService/UpdateTopic", { tags: { team: "billing" } });
      await retried("TopicService/Subscribe");
      await retried("TopicService/DiscardBacklog");
      await retried("TopicService/Unsubscribe");
      await once("TopicService/Subscribe");
    },
  },
  schedules: {
    depth: [1, 0, 0],
    async run({ once, retried }) {
      const definition = { everyMs: 1_000 * HOUR_MS, message: PLAIN };
      await once("JobService/PutSchedule", { name: "deleted", definition });
      await retried("JobService/DeleteSchedule", { name: "deleted" });
      await retried("JobService/PutSchedule", { name: "kept", definition });
      // A repeated PutSchedule describes the schedule as it is now, so the other calls change another one.
      await once("JobService/PutSchedule", { name: "paused", definition });
      await retried("JobService/RunSchedule", { name: "paused" });
      await retried("JobService/PauseSchedule", { name: "paused" });
      await retried("JobService/ResumeSchedule", { name: "paused" });
      await once("JobService/PauseSchedule", { name: "paused" });
    },
  },
  redrive: {
    attributes: { jobs: { attempts: 1 } },
    depth: [1, 0, 0],
    async run({ queue, once, retried }) {
      const entries = [{ receiptHandle: await leaseNewJob(once), final: true }];
      await once("QueueService/Release", { entries });
      const deadLetters = { ...RECEIVE, queue: `${queue}.dead`, visibilityTimeoutMs: 0 };
      const [dead] = listAt(await once("QueueService/Receive", deadLetters), "messages");
      await retried("JobService/RetryMessage", { messageId: textAt(dead, "messageId") });
    },
  },
  moves: {
    depth: [0, 0, 0],
    async run({ queue, once, retried }) {
      const destination = `${queue}-destination`;
      await once("QueueService/CreateQueue", { queue: destination });
      await once("QueueService/Send", PACKED);
      const task = await retried("QueueService/StartMoveTask", {
        destination,
        messagesPerSecond: 1,
      });
      await retried("QueueService/CancelMoveTask", { taskId: textAt(task, "taskId") });
      await once("QueueService/PurgeQueue");
    },
  },
};

/** Sends 110 messages: a packed batch and one with deduplication keys, each with and without a batch key. */
async function sendBatches(retried: Call, method: string): Promise<void> {
  for (const prefix of ["ordinary", `kqueuey.batch.${Date.now()}`]) {
    const messages = [PLAIN, keyed(`${prefix}.a`), PLAIN, keyed(`${prefix}.b`), PLAIN];
    await retried(method, { requestId: `${prefix}.${crypto.randomUUID()}`, ...PACKED });
    await retried(method, { requestId: `${prefix}.${crypto.randomUUID()}`, messages });
  }
}

/** Sends a job, receives it as a worker does, and returns its receipt handle. */
async function leaseNewJob(once: Call, queue: Fields = {}): Promise<string> {
  const messages = [{ job: { keepResultMs: HOUR_MS }, ...PLAIN }];
  await once("QueueService/Send", { messages, ...queue });
  const response = await once("QueueService/Receive", { ...WORKER_RECEIVE, ...queue });
  return textAt(listAt(response, "messages")[0], "receiptHandle");
}

function keyed(deduplicationId: string): Fields {
  return { deduplicationId, ...PLAIN };
}

function inSlot(slot: string): Fields {
  return { job: { slot }, ...PLAIN };
}
