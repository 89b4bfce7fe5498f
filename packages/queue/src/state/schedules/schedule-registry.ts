/**
 * The schedules of all queues and their pending runs, which group 0 stores from feature level 6. They belong to no
 * partition, so they outlive both a change of partitions and the loss of a data group.
 *
 * - A schedule has at most one pending tick, and is not due while it has one.
 * - Each pending run is in the lane of one partition. The numbers in a lane ascend, and are never used again.
 */

import type { ByteReader, ByteWriter, GroupId } from "@kqueuey/base";
import type { QueueId } from "../../format/ids.ts";
import { type DueBound, TimerHeap } from "../timers/timer-heap.ts";
import { type ByteTotal, RecordTable } from "../units/record-table.ts";
import { sortedEntries } from "../units/sorted-entries.ts";
import type { Unit, UnitDeps } from "../units/units.ts";
import {
  decodeRunRecord,
  type Run,
  type RunContent,
  RunRecord,
  type RunTarget,
} from "./run-records.ts";
import type { ScheduleRecord } from "./schedule-record.ts";
import { decodeScheduleRecord } from "./schedule-record.ts";

/** The content bytes of the tables' checkpoint units. They share one range with those of `QueueJobs`. */
const TABLE = { schedules: 12, runs: 13 } as const;

/** The schedules of one queue. Below feature level 6, they are part of the queue's `QueueJobs`. */
export interface ScheduleSet {
  readonly schedules: RecordTable<string, ScheduleRecord>;
  /** The schedules that may fire, by next tick. */
  readonly ticks: TimerHeap<ScheduleRecord>;
  /** By schedule name. */
  readonly pendingTicks?: ReadonlyMap<string, Run>;
}

/** The runs that wait for one partition, oldest first. It is never empty. */
export interface RunLane extends Pick<RunTarget, "partition" | "group"> {
  readonly queueId: QueueId;
  readonly runs: Set<Run>;
}

/** What the registry has for one queue. */
export interface QueueSchedules extends ScheduleSet {
  readonly queueId: QueueId;
  readonly runs: RecordTable<number, RunRecord>;
  readonly pendingTicks: Map<string, Run>;
  readonly manualRuns: Set<Run>;
  /** By partition. */
  readonly lanes: Map<QueueId, RunLane>;
}

/** Sets or removes the timer of a schedule after its progress or its pending tick has changed. */
export function resetTimer({ ticks, pendingTicks }: ScheduleSet, record: ScheduleRecord): void {
  if (record.progress.isPaused || pendingTicks?.has(record.key) === true) ticks.remove(record);
  else ticks.set(record, record.progress.nextTickMs);
}

/** The registry of one Raft group. A data group uses only `handedOver`. */
export class ScheduleRegistry {
  readonly #deps: UnitDeps;
  readonly #ticks: DueBound;
  /** Neither the order of the entries nor the presence of an empty one is replicated. */
  readonly queues: Map<QueueId, QueueSchedules> = new Map();
  /** The lanes by Raft group, least recently served first. Their order is not replicated. */
  readonly lanes: Map<GroupId, Set<RunLane>> = new Map();
  readonly scheduleTotal: ByteTotal = { bytes: 0 };
  readonly runTotal: ByteTotal = { bytes: 0 };
  /** The groups that may still have schedules from feature level 5. See handover.ts. */
  awaitedGroups: readonly number[] = [];
  /** In a data group, the number of each queue's schedules that it has dropped because group 0 had adopted them. */
  readonly handedOver: Map<number, number> = new Map();
  nextRun = 1;

  constructor(deps: UnitDeps, ticks: DueBound) {
    this.#deps = deps;
    this.#ticks = ticks;
  }

  /** Returns the entry of a queue, which it creates if necessary. */
  of(queueId: QueueId): QueueSchedules {
    const deps = this.#deps;
    const own: QueueSchedules = this.queues.get(queueId) ?? {
      queueId,
      schedules: new RecordTable(deps, { content: TABLE.schedules, queueId }, this.scheduleTotal),
      runs: new RecordTable(deps, { content: TABLE.runs, queueId }, this.runTotal),
      ticks: new TimerHeap<ScheduleRecord>(this.#ticks, (a, b) => a.key < b.key),
      pendingTicks: new Map(),
      manualRuns: new Set(),
      lanes: new Map(),
    };
    this.queues.set(queueId, own);
    return own;
  }

  /** Appends a run to the lane of its target, under the next number. */
  addRun(own: QueueSchedules, content: RunContent, target: RunTarget): void {
    // A spread would give each run a hidden class of its own, which makes every later access slow.
    const run: Run = {
      number: this.nextRun,
      partition: target.partition,
      group: target.group,
      isCheck: target.isCheck,
      id: content.id,
      name: content.name,
      tickMs: content.tickMs,
      missedAtMs: content.missedAtMs,
      requestId: content.requestId,
      previous: content.previous,
      options: content.options,
      record: content.record,
    };
    this.nextRun += 1;
    own.runs.add(new RunRecord(run));
    this.#index(own, run);
  }

  removeRange(own: QueueSchedules, record: RunRecord): void {
    const { run } = record;
    own.runs.remove(record);
    if (!own.manualRuns.delete(run)) own.pendingTicks.delete(run.name);
    const lane = own.lanes.get(run.partition);
    if (lane === undefined) return;
    lane.runs.delete(run);
    const ofGroup = this.lanes.get(lane.group);
    ofGroup?.delete(lane);
    if (lane.runs.size > 0) ofGroup?.add(lane);
    else own.lanes.delete(lane.partition);
  }

  /** Removes the schedules and runs of a deleted queue. */
  drop(queueId: QueueId): void {
    const own = this.queues.get(queueId);
    if (own === undefined) return;
    own.schedules.drop();
    own.runs.drop();
    for (const lane of own.lanes.values()) this.lanes.get(lane.group)?.delete(lane);
    this.queues.delete(queueId);
  }

  *units(): Iterable<Unit> {
    for (const [, { schedules, runs }] of sortedEntries(this.queues)) {
      yield* schedules.units();
      yield* runs.units();
    }
  }

  /** Appends the fields that belong to the checkpoint header. */
  encodeHeader(writer: ByteWriter): void {
    writer.u48(this.nextRun);
    writer.u16(this.awaitedGroups.length);
    for (const group of this.awaitedGroups) writer.u16(group);
  }

  decodeHeader(reader: ByteReader): void {
    this.nextRun = reader.u48();
    if (this.nextRun === 0) reader.fail();
    this.awaitedGroups = Array.from({ length: reader.u16() }, () => reader.u16());
  }

  /** Whether a checkpoint unit with this content byte belongs to the registry. */
  owns(content: number): boolean {
    return content === TABLE.schedules || content === TABLE.runs;
  }

  /** Loads a chunk of one of a queue's tables. The header must have been decoded. Returns false if it is malformed. */
  load(queueId: QueueId, number: number, content: number, reader: ByteReader): boolean {
    const own = this.of(queueId);
    if (content === TABLE.schedules) {
      return own.schedules.load(number, reader, () => {
        const record = decodeScheduleRecord(reader);
        resetTimer(own, record);
        return record;
      });
    }
    return own.runs.load(number, reader, () => {
      const record = decodeRunRecord(reader);
      if (record === undefined || record.key >= this.nextRun) return undefined;
      this.#index(own, record.run);
      return record;
    });
  }

  #index(own: QueueSchedules, run: Run): void {
    const { name, partition, group } = run;
    if (run.tickMs === 0) own.manualRuns.add(run);
    else own.pendingTicks.set(name, run);
    const schedule = own.schedules.get(name);
    if (schedule !== undefined) resetTimer(own, schedule);
    const lane = own.lanes.get(partition) ?? {
      queueId: own.queueId,
      partition,
      group,
      runs: new Set<Run>(),
    };
    lane.runs.add(run);
    own.lanes.set(partition, lane);
    this.lanes.set(group, (this.lanes.get(group) ?? new Set<RunLane>()).add(lane));
  }
}
