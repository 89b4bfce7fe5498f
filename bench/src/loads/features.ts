/** The cases of the workload `features`. Each one adds a single feature to a plain job. */
import type { MessageOptions, NewQueueAttributes } from "@kqueuey/client";
import type { JobsOptions } from "bullmq";

/** How a job uses one feature. */
export interface Feature {
  readonly name: string;
  readonly title: string;
  /** What the handler does. By default it only returns. */
  readonly handler?: "result" | "progress" | "follow-up" | "fail-once" | "fail";
  /** How the producer submits a job, unless it uses `send`. */
  readonly producer?: "call" | "publish" | "fan-out";
  readonly queues?: number;
  readonly isFifo?: boolean;
  /** A lower limit on unfinished jobs, for a case that would otherwise take many seconds to drain. */
  readonly window?: number;
  /** A longer warm-up, as a multiple of `--warm-up`, for a case whose code is compiled late. */
  readonly warmUps?: number;
  readonly attributes?: NewQueueAttributes;
  /** Returns the options of the job with a given number, which is unique. */
  readonly options?: (job: number) => MessageOptions;
  /** Returns the equivalent options in BullMQ. It is absent if open-source BullMQ lacks the feature. */
  readonly bullmq?: (job: number) => JobsOptions;
}

/** The delay before a retry. A sample waits for its last job, so a longer delay would leave the servers idle. */
export const RETRY_MS = 100;

/** How long a queue with a history keeps its finished jobs. */
export const HISTORY_MS = 86_400_000;

/** The number of children that a parent waits for. */
export const CHILDREN = 10;

const RESULT_MS = 60_000;
const noOptions = (): JobsOptions => ({});
const keepResult = (): MessageOptions => ({ keepResultMs: RESULT_MS });
const keepJob = (): JobsOptions => ({ removeOnComplete: { age: RESULT_MS / 1_000 } });
const manyGroups = (job: number): MessageOptions => ({ groupId: `group-${job % 1_000}` });

/** All cases. The report compares each with the first. */
export const FEATURES: readonly Feature[] = [
  { name: "plain", title: "Plain job", bullmq: noOptions },
  {
    name: "delay",
    title: "Delay of 10 ms",
    options: () => ({ delayMs: 10 }),
    bullmq: () => ({ delay: 10 }),
  },
  {
    name: "key",
    title: "Deduplication key",
    options: (job) => ({ key: `job-${job}` }),
    bullmq: (job) => ({ jobId: `job-${job}` }),
  },
  {
    name: "slot",
    title: "Slot",
    options: (job) => ({ slot: `job-${job}` }),
    bullmq: (job) => ({ deduplication: { id: `job-${job}` } }),
  },
  {
    name: "unique",
    title: "Unique until it ends",
    options: (job) => ({ slot: `job-${job}`, replace: false }),
    bullmq: (job) => ({ deduplication: { id: `job-${job}` } }),
  },
  {
    name: "history",
    title: "History",
    attributes: { historyMs: HISTORY_MS },
    bullmq: () => ({ removeOnComplete: { age: HISTORY_MS / 1_000 } }),
  },
  // A plain job has the default attempts, so this case shows what they cost.
  { name: "unlimited-attempts", title: "No limit on attempts", attributes: { attempts: 0 } },
  {
    name: "one-attempt",
    title: "A single attempt",
    attributes: { attempts: 1 },
    bullmq: noOptions,
  },
  {
    name: "progress",
    title: "Progress",
    handler: "progress",
    options: keepResult,
    bullmq: keepJob,
  },
  { name: "result", title: "Result", handler: "result", options: keepResult, bullmq: keepJob },
  { name: "call", title: "`call`", handler: "result", producer: "call", bullmq: keepJob },
  { name: "follow-up", title: "Follow-up (two jobs)", handler: "follow-up", bullmq: noOptions },
  {
    name: "fan-in",
    title: "Parent with ten children (eleven jobs)",
    producer: "fan-out",
    window: 256,
    warmUps: 8,
    bullmq: (job) => ({ jobId: `job-${job}` }),
  },
  {
    name: "retry",
    title: "One retry",
    handler: "fail-once",
    attributes: { attempts: 5, retry: { initialMs: RETRY_MS, maxMs: RETRY_MS } },
    bullmq: () => ({ attempts: 5, backoff: RETRY_MS }),
  },
  {
    name: "dead-letter",
    title: "Dead letter",
    handler: "fail",
    attributes: { attempts: 1 },
    bullmq: noOptions,
  },
  { name: "topic", title: "Topic with one subscriber", producer: "publish" },
  {
    name: "in-flight",
    title: "In-flight limit of 50",
    attributes: { limit: { inFlight: 50 } },
    bullmq: noOptions,
  },
  {
    name: "tenants",
    title: "Limit per tenant, 1,000 tenants",
    attributes: { groupLimit: { inFlight: 2 } },
    options: manyGroups,
  },
  { name: "200-queues", title: "200 queues", queues: 200, bullmq: noOptions },
  { name: "fifo", title: "FIFO, 1,000 groups", isFifo: true, options: manyGroups },
  {
    name: "fifo-one-group",
    title: "FIFO, one group",
    isFifo: true,
    window: 100,
    options: () => ({ groupId: "group" }),
  },
];

/** Returns the names of the queues to which a case sends its jobs. */
export function queueNames({ name, queues = 1, isFifo }: Feature): string[] {
  return Array.from({ length: queues }, (_, index) => `${name}-${index}${isFifo ? ".fifo" : ""}`);
}
