/** The job control state of one queue, which exists only once the queue uses a job feature. */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import type { StoredMessage } from "../format/commands/outcome.ts";
import { keyTextOf } from "../format/keys.ts";
import type { Detail } from "../format/messages/job-record.ts";
import {
  decodeFlag,
  type GroupOverride,
  type Limit,
  type NamedGroup,
} from "../format/queues/job-attributes.ts";
import type { WaitingParents } from "./fan-in/waiting-parents.ts";
import type { GroupBucket } from "./limits/group-bucket.ts";
import { decodeGroupBucket } from "./limits/group-bucket.ts";
import type { Bucket } from "./limits/rate-bucket.ts";
import { ResultBudget } from "./results/result-budget.ts";
import { decodeResultRecord, type ResultKey, type ResultRecord } from "./results/result-record.ts";
import { decodeRunDecision, type RunDecision } from "./schedules/run-records.ts";
import type { ScheduleRecord } from "./schedules/schedule-record.ts";
import { decodeScheduleRecord } from "./schedules/schedule-record.ts";
import { DueQueues, QueueBound } from "./timers/due-queues.ts";
import type { TimerColumn } from "./timers/timer-column.ts";
import { type DueBound, type NumberedTimer, TimerHeap } from "./timers/timer-heap.ts";
import { type ByteTotal, RecordTable } from "./units/record-table.ts";
import { ShardedMap } from "./units/sharded-map.ts";
import type { Unit, UnitDeps } from "./units/units.ts";

/** The content bytes of the tables' checkpoint units. They continue those of `FIFO_UNIT`. */
const TABLE = { buckets: 4, results: 5, schedules: 6, runDecisions: 14 } as const;

/** A message whose result may have changed. Sequence number 0 stands for all messages of the queue. */
export interface EndedMessage {
  readonly queueId: number;
  readonly sequence: number;
}

/** What the queues of one Raft group share. All of it is derived or not replicated. */
export class GroupJobs {
  /** In cluster time. */
  readonly timers: DueQueues = new DueQueues();
  /** In wall-clock time. */
  readonly ticks: DueBound = { dueAt: Number.POSITIVE_INFINITY };
  readonly results: ResultBudget = new ResultBudget();
  readonly schedules: ByteTotal = { bytes: 0 };
  /** The numbers of details that were dropped at a limit since the state was loaded. */
  readonly dropped: Record<Detail, number> = { attempt: 0, failure: 0, progress: 0, bucket: 0 };
  ended: EndedMessage[] = [];
}

/** The parts of the machine that `QueueJobs` needs. */
export interface JobDeps extends UnitDeps {
  readonly jobs: GroupJobs;
}

/** The tables, timers and indexes of one queue. Timers and indexes are rebuilt when a checkpoint is loaded. */
export class QueueJobs {
  /** Whether the queue has ever had a message with a priority. This and the next two fields are in the queue's unit. */
  isPrioritized = false;
  readonly bucket: Bucket = { fullAtUs: 0, takenAt: 0 };
  /** The number of follow-up messages that have taken a sequence number here on their way to another queue. */
  followUps = 0;
  /** How many of those are still in the outbox. */
  waitingFollowUps = 0;
  /** The number of messages that have recorded attempts. */
  attemptLists = 0;
  readonly buckets: RecordTable<string, GroupBucket>;
  readonly bucketTimers: TimerHeap<GroupBucket>;
  readonly results: RecordTable<ResultKey, ResultRecord>;
  readonly resultTimers: TimerHeap<ResultRecord>;
  /** The `origin` of each result that has one. */
  readonly foreignResults: Set<StoredMessage> = new Set();
  /** The results that have a `slot`. No name is both here and in `slots`. */
  readonly slotResults: ShardedMap<string, ResultRecord> = new ShardedMap();
  /** The results of the latest runs that group 0 has offered. See store-runs.ts. */
  readonly runDecisions: RecordTable<number, RunDecision>;
  /** The schedules of feature level 5. At level 6, they move to the registry in group 0. */
  readonly schedules: RecordTable<string, ScheduleRecord>;
  /** The schedules that are not paused, by next tick. */
  readonly ticks: TimerHeap<ScheduleRecord>;
  /** The pages in which a message has a time to live, by the earliest end of one. */
  readonly expiries: TimerHeap<TimerColumn>;
  /** When a limit lets the whole queue, as group 0, or below feature level 6 a message group have leases again. */
  readonly wakeups: TimerHeap<NumberedTimer>;
  readonly wakeupOf: Map<number, NumberedTimer> = new Map();
  /** The sequence numbers of each slot's messages. If there are two, the first is in flight and the second waits. */
  slots: ShardedMap<string, number[]> = new ShardedMap();
  /** The sequence numbers at which the messages that have replaced another are stored, by those of their ids. */
  storedSequences: ShardedMap<number, number> = new ShardedMap();
  /** Set once the queue has had a waiting parent. A purge or a deletion drops it with the messages. */
  parents: WaitingParents | undefined = undefined;
  #overrides: readonly GroupOverride[] | undefined = undefined;
  #limits: Map<string, Limit> = new Map();
  #pausedGroups: readonly NamedGroup[] | undefined = undefined;
  #pausedKeys: ReadonlySet<string> | undefined = undefined;

  constructor(deps: JobDeps, queueId: number) {
    const timers = new QueueBound(deps.jobs.timers, queueId);
    const { ticks, results, schedules } = deps.jobs;
    this.buckets = new RecordTable(deps, { content: TABLE.buckets, queueId }, { bytes: 0 });
    this.results = new RecordTable(deps, { content: TABLE.results, queueId }, results);
    this.schedules = new RecordTable(deps, { content: TABLE.schedules, queueId }, schedules);
    this.runDecisions = new RecordTable(
      deps,
      { content: TABLE.runDecisions, queueId },
      { bytes: 0 },
    );
    this.bucketTimers = new TimerHeap<GroupBucket>(timers, hasLowerKey);
    this.resultTimers = new TimerHeap<ResultRecord>(timers, hasLowerKey);
    this.expiries = new TimerHeap<TimerColumn>(timers, hasLowerKey);
    this.wakeups = new TimerHeap<NumberedTimer>(timers, hasLowerKey);
    this.ticks = new TimerHeap<ScheduleRecord>(ticks, hasLowerKey);
  }

  /** The cluster time of the earliest timer, or infinity. */
  get dueAt(): number {
    const { bucketTimers, resultTimers, expiries, wakeups } = this;
    return Math.min(bucketTimers.dueAt, resultTimers.dueAt, expiries.dueAt, wakeups.dueAt);
  }

  /** The estimated memory of the tables. */
  get bytes(): number {
    const { buckets, results, schedules, runDecisions, parents } = this;
    const blockBytes = (parents?.blocks.bytes ?? 0) + (parents?.claims.blocks.bytes ?? 0);
    return buckets.bytes + results.bytes + schedules.bytes + runDecisions.bytes + blockBytes;
  }

  /** Whether the queue's checkpoint unit has anything to store for this state. */
  get hasFields(): boolean {
    return this.isPrioritized || this.bucket.fullAtUs > 0 || this.followUps > 0;
  }

  /** Returns the limit that `overrides` has for the group with this `keyText`. */
  overrideOf(overrides: readonly GroupOverride[], group: string): Limit | undefined {
    if (overrides !== this.#overrides) {
      this.#overrides = overrides;
      this.#limits = new Map(overrides.map(({ key, limit }) => [keyTextOf(key), limit]));
    }
    return this.#limits.get(group);
  }

  /** Whether `pausedGroups` has the group with this `keyText`. */
  isAmong(pausedGroups: readonly NamedGroup[], group: string): boolean {
    if (pausedGroups !== this.#pausedGroups) {
      this.#pausedGroups = pausedGroups;
      this.#pausedKeys = new Set(pausedGroups.map(({ key }) => keyTextOf(key)));
    }
    return this.#pausedKeys?.has(group) === true;
  }

  *units(): Iterable<Unit> {
    yield* this.buckets.units();
    yield* this.results.units();
    yield* this.schedules.units();
    yield* this.runDecisions.units();
    if (this.parents !== undefined) yield* this.parents.units();
  }

  /** Removes the checkpoint units of a deleted queue. */
  drop(): void {
    this.buckets.drop();
    this.results.drop();
    this.schedules.drop();
    this.runDecisions.drop();
  }

  /** Appends the fields that belong to the queue's checkpoint unit. */
  encodeFields(writer: ByteWriter): void {
    writer.u8(Number(this.isPrioritized));
    writer.u53(this.bucket.fullAtUs);
    writer.u48(this.bucket.takenAt);
    writer.u48(this.followUps);
  }

  decodeFields(reader: ByteReader): void {
    this.isPrioritized = decodeFlag(reader);
    this.bucket.fullAtUs = reader.u53();
    this.bucket.takenAt = reader.u48();
    this.followUps = reader.u48();
  }

  /** Loads a chunk of one of the tables. Returns false if it is malformed. */
  load(number: number, content: number, reader: ByteReader): boolean {
    if (content === TABLE.buckets) return this.buckets.load(number, reader, decodeGroupBucket);
    if (content === TABLE.results) return this.results.load(number, reader, decodeResultRecord);
    if (content === TABLE.runDecisions)
      return this.runDecisions.load(number, reader, decodeRunDecision);
    return content === TABLE.schedules && this.schedules.load(number, reader, decodeScheduleRecord);
  }

  /** Sets the timers of the loaded records. */
  startTimers(): void {
    for (const bucket of this.buckets.values()) this.bucketTimers.set(bucket, bucket.idleAt);
    for (const result of this.results.values()) {
      this.resultTimers.set(result, result.dueAt);
      if (result.origin !== undefined) this.foreignResults.add(result.origin);
      if (result.slot !== undefined) this.slotResults.set(result.slot, result);
    }
    for (const schedule of this.schedules.values()) {
      if (!schedule.progress.isPaused) this.ticks.set(schedule, schedule.progress.nextTickMs);
    }
  }
}

function hasLowerKey<Key extends number | string>(a: { key: Key }, b: { key: Key }): boolean {
  return typeof a.key === typeof b.key ? a.key < b.key : typeof a.key === "number";
}
