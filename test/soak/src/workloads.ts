/** The workloads that run side by side in a soak run. The contents of each message follow from its number. */
import type {
  ClusterClient,
  JobOptions,
  Message,
  SendBatchResult,
  WorkerHandle,
} from "@kqueuey/client";

/** One kind of traffic, from its senders to the queues at which a ledger checks its messages. */
export interface Workload {
  /** The workload's part of the message rate and of the backlog. All shares add up to 1. */
  readonly share: number;
  /** The number of messages in one send. */
  readonly batch: number;
  readonly destinations: readonly Destination[];
  /** Whether a message has attributes and a trace header. */
  hasMetadata(number: number): boolean;
  /** Creates what the workload needs besides its destinations. */
  prepare?(client: ClusterClient): Promise<unknown>;
  send(client: ClusterClient, messages: readonly Content[]): Promise<SendBatchResult>;
  /** Starts the worker that passes the messages on to their destination. */
  work?(client: ClusterClient, onFailure: () => void): WorkerHandle;
}

/** A queue that must store each message of its workload exactly once. */
export interface Destination {
  readonly queue: string;
  readonly partitions?: number;
  /** Selects the messages that the queue gets, if it does not get all of them. */
  readonly accepts?: (number: number) => boolean;
}

/** The parts of a message that must arrive unchanged. */
export interface Content {
  readonly body: string;
  readonly attributes?: Message["attributes"];
  readonly traceHeader?: string | undefined;
}

/** The queue whose leader the faults target. */
export const TARGET_QUEUE = "soak-large-batches";
/** The visibility timeout of all queues. */
export const LEASE_MS = 20_000;
const SMALL_BATCH = 20;
const LARGE_BATCH = 1_000;
const JOBS = "soak-jobs";
const FINISHED_JOBS = "soak-finished-jobs";
const TOPIC = "soak-events";
const ALL_EVENTS = "soak-all-events";
const EVEN_EVENTS = "soak-even-events";
const SEND_OPTIONS = { ids: true, failures: "return" } as const;
/** Results and history expire early in a run, so that they do not look like a leak. */
const KEEP_MS = 30_000;
const JOB_OPTIONS: readonly (JobOptions & { readonly delayMs?: number })[] = [
  {},
  { priority: "high" },
  { priority: "low" },
  { delayMs: 2_000 },
  { keepResultMs: KEEP_MS },
];

/** All workloads. */
export const WORKLOADS: readonly Workload[] = [
  {
    share: 0.25,
    batch: SMALL_BATCH,
    hasMetadata: () => false,
    ...sentTo({ queue: "soak-small-batches" }),
  },
  {
    share: 0.4,
    batch: LARGE_BATCH,
    hasMetadata: (number) => isEven(Math.floor(number / LARGE_BATCH)),
    ...sentTo({ queue: TARGET_QUEUE }),
  },
  {
    share: 0.15,
    batch: SMALL_BATCH,
    hasMetadata: (number) => number % 50 === 0,
    ...sentTo({ queue: "soak-partitioned", partitions: 3 }),
  },
  {
    share: 0.1,
    batch: SMALL_BATCH,
    destinations: [{ queue: FINISHED_JOBS }],
    hasMetadata: () => false,
    prepare: (client) =>
      client.createQueue(JOBS, {
        attributes: {
          visibilityTimeoutMs: LEASE_MS,
          retry: { initialMs: 1_000 },
          limit: { inFlight: 1_000 },
          historyMs: KEEP_MS,
          deadLetter: { queue: FINISHED_JOBS, maximumReceives: 3 },
        },
      }),
    send: (client, messages) => {
      const jobs = messages.map((each, i) => ({ ...each, ...JOB_OPTIONS[i % JOB_OPTIONS.length] }));
      return client.queue(JOBS).sendBatch(jobs, SEND_OPTIONS);
    },
    work: workOnJobs,
  },
  {
    share: 0.1,
    batch: SMALL_BATCH,
    destinations: [{ queue: ALL_EVENTS }, { queue: EVEN_EVENTS, partitions: 2, accepts: isEven }],
    hasMetadata: () => true,
    prepare: async (client) => {
      const topic = client.topic(TOPIC);
      await topic.subscribe(ALL_EVENTS);
      await topic.subscribe(EVEN_EVENTS, {
        filterScope: "attributes",
        filter: { parity: ["even"] },
      });
    },
    send: (client, messages) => client.topic(TOPIC).publishBatch(messages, SEND_OPTIONS),
  },
];

/** Returns a message of a workload. Its body repeats its number, so that bytes of another message are noticed. */
export function contentOf(workload: Workload, number: number, bodyBytes: number): Content {
  const body = `${number}|`.padEnd(bodyBytes, `${WORKLOADS.indexOf(workload)}:${number}|`);
  if (!workload.hasMetadata(number)) return { body };
  const attributes = { number: String(number), parity: isEven(number) ? "even" : "odd" };
  return { body, attributes, traceHeader: `trace-${number}` };
}

/** Returns the number of a delivered message, or NaN if its body has none. */
export function numberOf({ text }: Pick<Message, "text">): number {
  return Number.parseInt(text, 10);
}

function sentTo(destination: Destination): Pick<Workload, "destinations" | "send"> {
  return {
    destinations: [destination],
    send: (client, messages) => client.queue(destination.queue).sendBatch(messages, SEND_OPTIONS),
  };
}

/** Each job reaches its destination either as the follow-up message of its acknowledgement or as a dead letter. */
function workOnJobs(client: ClusterClient, onFailure: () => void): WorkerHandle {
  const finished = client.queue(FINISHED_JOBS);
  const planned = new Error("this attempt is meant to fail");
  const onError = (error: unknown): void => {
    if (error !== planned) onFailure();
  };
  return client.queue(JOBS).work(
    (job, context) => {
      const number = numberOf(job);
      if (number % 101 === 0 || (number % 11 === 0 && job.receiveCount === 1)) throw planned;
      context.send(finished, job.text);
    },
    { concurrency: 50, onError },
  );
}

function isEven(number: number): boolean {
  return number % 2 === 0;
}
