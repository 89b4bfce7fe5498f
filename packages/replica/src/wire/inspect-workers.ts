/** The wire format of the queries about workers, and the frozen positional form of their results. */
import {
  bool,
  list,
  optional,
  struct,
  text,
  u8,
  u16,
  u32,
  u48,
  u53,
  type Variants,
} from "@kqueuey/base";
import type {
  JobHolder,
  MessageWorkers,
  Outcomes,
  PartitionWork,
  PartitionWorkers,
  RunningJob,
  SoughtMessage,
  WorkerActivity,
  WorkerCrash,
  WorkQuery,
  WorkResult,
} from "../api/worker-activity.ts";
import { QUEUE_ID } from "./field-codecs.ts";
import { type FrozenVariants, frozenStruct } from "./frozen-codecs.ts";

const AGE = optional(u48);
const JOB = optional(frozenStruct<RunningJob>({ queue: text, messageId: text, runningMs: u48 }));
const WORKER = frozenStruct<WorkerActivity>({
  name: text,
  lastSeenAgoMs: u48,
  isBusy: bool,
  host: text,
  startedAgoMs: AGE,
  concurrency: optional(u32),
  reportedAgoMs: AGE,
  running: u32,
  aborted: u32,
  oldestJob: JOB,
  recentFailures: u48,
  lastFailure: text,
  lastFailedAgoMs: AGE,
});
const WORKERS = frozenStruct<PartitionWorkers>({
  queue: text,
  workers: list(u16, WORKER),
  isIncomplete: bool,
});
const OUTCOMES = frozenStruct<Outcomes>({
  host: text,
  finished: u48,
  failed: u48,
  consecutiveFailures: u48,
  failingJobs: u8,
  lastFailure: text,
  lastFinishedAgoMs: AGE,
  failedAgoMs: list(u8, u48),
});
const CRASH = frozenStruct<WorkerCrash>({
  worker: text,
  host: text,
  startedAgoMs: AGE,
  agoMs: u48,
});
const WORK = frozenStruct<PartitionWork>({
  observedMs: u48,
  runs: u53,
  runSumMs: u53,
  longestRunMs: u48,
  running: u32,
  oldestJob: JOB,
  total: OUTCOMES,
  hosts: list(u16, OUTCOMES),
  crashes: list(u16, CRASH),
});
const SOUGHT = struct<SoughtMessage>({ messageId: text, sequence: u48, failedAtMs: list(u8, u48) });
const HOLDER = frozenStruct<JobHolder>({ worker: optional(text), runningMs: u48, isWaiting: bool });
const FOUND = frozenStruct<MessageWorkers>({ heldBy: optional(HOLDER), failedOn: list(u8, text) });

/** The variants that these queries add to an inspection query. */
export const WORK_QUERIES: Variants<WorkQuery> = {
  work: [70, { queueId: QUEUE_ID }],
  groupWorkers: [71, { afterQueue: u48, afterName: text }],
  messageWorkers: [72, { queueId: QUEUE_ID, messages: list(u16, SOUGHT) }],
};

/** The variants of their results. */
export const WORK_RESULTS: FrozenVariants<WorkResult> = {
  work: [70, { list: WORKERS, work: WORK }],
  groupWorkers: [71, { lists: list(u16, WORKERS), nextAfterQueue: u48 }],
  messageWorkers: [72, { messages: list(u16, FOUND) }],
};
