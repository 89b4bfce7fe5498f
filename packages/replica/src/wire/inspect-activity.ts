/** The frozen positional form of the activity and the samples that accompany queue statistics. */
import type { Codec } from "@kqueuey/base";
import { bool, list, oneOf, text, u16, u32, u48 } from "@kqueuey/base";
import {
  ACTIVE_LIMITS,
  type GroupActivity,
  type GroupSamples,
  LISTED_WORKERS_MAX,
  type ListedWorker,
  type PartitionedWorkers,
  type QueueActivity,
  type StatsSample,
  type WorkerList,
} from "../api/inspect-query.ts";
import { QUEUE_ID } from "./field-codecs.ts";
import { type FrozenFields, frozenStruct } from "./frozen-codecs.ts";

const QUEUE = frozenStruct<QueueActivity>({
  id: QUEUE_ID,
  failed: u48,
  workers: u32,
  limit: oneOf([undefined, ...ACTIVE_LIMITS]),
});
const PARTITIONED = frozenStruct<PartitionedWorkers>({
  parent: QUEUE_ID,
  workers: u32,
  waiting: u32,
});

/** The activity of a group. */
export const ACTIVITY: Codec<GroupActivity> = frozenStruct<GroupActivity>({
  failed: u48,
  workers: u32,
  queues: list(u32, QUEUE),
  partitions: list(u32, PARTITIONED),
});

const SAMPLE = frozenStruct<StatsSample>({
  available: u32,
  inFlight: u32,
  delayed: u32,
  oldestMs: u48,
  sent: u32,
  received: u32,
  deleted: u32,
  failed: u32,
});

/** The fields of a history. */
export const HISTORY_FIELDS: FrozenFields<GroupSamples> = {
  ageMs: u48,
  samples: list(u16, SAMPLE),
};

const WORKER = frozenStruct<ListedWorker>({ name: text, lastSeenAgoMs: u48, isBusy: bool });

/** The fields of a list of workers. */
export const WORKER_LIST_FIELDS: FrozenFields<WorkerList> = {
  workers: list(u16, WORKER, LISTED_WORKERS_MAX),
  hasMore: bool,
};
