/**
 * The replicated state of move tasks (background jobs that redrive messages), by source queue. Each queue keeps its
 * most recent tasks, of which at most one is running. The tasks of a queue are checkpointed together and are deleted
 * with the queue.
 */

import { type ByteReader, type ByteWriter, custom, optional } from "@kqueuey/base";
import {
  decodeSubscribedQueues,
  type SubscribedQueues,
  writeSubscribedQueues,
} from "../../format/commands/subscribed-queues.ts";
import { LEFT_COUNTS, type LeftCounts } from "../../format/dead-letters/redrive-plan.ts";
import { ID_END, TASK_ID_BYTES } from "../../format/ids.ts";
import {
  CLUSTER_TIME_END,
  MOVE_CREDIT_MS,
  MOVE_RATE_DEFAULT,
  MOVE_RATE_MAX,
  MOVE_SHARES_MAX,
  MOVE_STEP_MS,
  MOVE_TASKS_MAX,
} from "../../format/limits.ts";
import { TrackedUnit, UNIT_KIND, type UnitTracker, unitKey } from "../units/units.ts";
import { Redrive } from "./redrive.ts";

const MOVES_UNIT_VERSION = 1;
/** The unit version in which each task ends with its number of shares. */
const SHARED_UNIT_VERSION = 2;
/** The unit version in which each task ends with its number of shares and what it knows about its destinations. */
const ROOMS_UNIT_VERSION = 3;
/** The unit version in which each task also has its source filter. */
const FILTER_UNIT_VERSION = 4;
/** The unit version in which each task also has its subscribed queues. */
const SUBSCRIPTIONS_UNIT_VERSION = 5;
/** The unit version in which each task also has its skips. It needs feature level 8. */
const SKIPS_UNIT_VERSION = 6;
/** The unit version in which each task also has its plan and what it has left. It needs feature level 11. */
const PLAN_UNIT_VERSION = 7;
const REDRIVE = optional(custom<Redrive>((writer, each) => each.encode(writer), Redrive.decode));
const LEFT = optional(LEFT_COUNTS);
/** The number of destinations whose room a task remembers. It asks again about one that it has forgotten. */
export const ROOMS_MAX = 1_024;
/**
 * The rate limiter is a token bucket whose content is called credit. This is the credit needed to move one message.
 * Credit is the rate per second times elapsed ms, so it is always an integer.
 */
export const CREDIT_PER_MESSAGE = 1_000;

/** The statuses of a task. The order must not change, because the index is persisted. */
export const MOVE_STATUSES = ["running", "completed", "cancelled", "failed"] as const;
/** One of `MOVE_STATUSES`. */
export type MoveStatus = (typeof MOVE_STATUSES)[number];

/** The reasons why a task can fail. The order must not change, because the index is persisted. */
export const MOVE_FAILURES = [
  /** The task did not fail. */
  "none",
  /** The task has no destination, and a message was sent directly to this queue and so has no source to return to. */
  "no-source",
  /** The destination queue does not exist or cannot accept the message. */
  "queue-gone",
  /** The task exceeded `MOVE_DURATION_MS_MAX`. */
  "too-long",
] as const;
/** One of `MOVE_FAILURES`. */
export type MoveFailure = (typeof MOVE_FAILURES)[number];

/** Limits a task to the dead letters of one queue. See source-filter.ts. */
export interface SourceFilter {
  readonly source: number;
  /** The sequence number at which counting continues. */
  counted: number;
  /** The sequence number at which moving continues. */
  next: number;
}

/** What a task needs to skip each colliding message exactly once. See skipped-messages.ts. */
export interface Skips {
  count: number;
  /** The sequence number after the highest one that was skipped, or 0. */
  end: number;
  /** The ascending sequence numbers of the messages that have returned from the outbox and need another attempt. */
  returned: number[];
}

/** The settings and progress of one move task. */
export interface MoveTask {
  readonly id: Uint8Array;
  /** The destination queue id, or 0 to return each message to the queue that dead-lettered it. */
  readonly destination: number;
  /** 0 selects the default rate. */
  readonly perSecond: number;
  /** The number of partitions that share the rate equally, or 1. */
  readonly shares: number;
  /** The task moves only messages with lower sequence numbers, which existed at its start or when it was planned. */
  readonly horizon: number;
  /**
   * The number of messages that were available when the task started, less those that `filter` has ruled out. With a
   * plan, it is the number of messages that had a destination.
   */
  toMove: number;
  readonly filter?: SourceFilter | undefined;
  /** Where the dead letters of subscriptions return to. It is dropped when the task ends. */
  subscribedQueues?: SubscribedQueues | undefined;
  /** Set if the task has a plan. It is dropped when the task ends. */
  redrive?: Redrive | undefined;
  /** What a task with a plan leaves, from the first such message. The reason `busy` includes the skipped messages. */
  left?: LeftCounts | undefined;
  /** In cluster time. */
  readonly startedAt: number;
  /** In wall-clock ms. */
  readonly startedWall: number;
  moved: number;
  skips?: Skips | undefined;
  status: MoveStatus;
  failure: MoveFailure;
  /** The cluster time of the last step, or of the start. */
  steppedAt: number;
  /** The unused allowance of the rate limiter. See `CREDIT_PER_MESSAGE`. */
  credit: number;
  /** How many more messages the task may put in the outbox for each destination, oldest report first. */
  readonly rooms: Map<number, number>;
  /** The destination for whose `reportRoom` the task waits, or 0. */
  awaited: number;
}

/** The tasks of one queue, oldest first. */
export class MoveTasks extends TrackedUnit {
  /** The id of the queue from which the tasks move messages. */
  readonly source: number;
  readonly key: number;
  tasks: MoveTask[] = [];

  constructor(source: number) {
    super();
    this.source = source;
    this.key = unitKey(UNIT_KIND.moves, source);
  }

  /** The running task, if any. Only the newest task can be running. */
  get running(): MoveTask | undefined {
    const last = this.tasks.at(-1);
    return last?.status === "running" ? last : undefined;
  }

  find(id: Uint8Array): MoveTask | undefined {
    return this.tasks.find((task) => task.id.every((byte, i) => byte === id[i]));
  }

  /** The oldest unit version that can hold the tasks. */
  get unitVersion(): number {
    if (this.tasks.some((task) => (task.redrive ?? task.left) !== undefined))
      return PLAN_UNIT_VERSION;
    if (this.tasks.some(({ skips }) => skips !== undefined)) return SKIPS_UNIT_VERSION;
    if (this.tasks.some((task) => task.subscribedQueues !== undefined))
      return SUBSCRIPTIONS_UNIT_VERSION;
    if (this.tasks.some(({ filter }) => filter !== undefined)) return FILTER_UNIT_VERSION;
    if (this.tasks.some(({ rooms, awaited }) => rooms.size > 0 || awaited !== 0))
      return ROOMS_UNIT_VERSION;
    return this.tasks.some(({ shares }) => shares > 1) ? SHARED_UNIT_VERSION : MOVES_UNIT_VERSION;
  }

  encode(writer: ByteWriter): void {
    const version = this.unitVersion;
    writer.u8(version);
    writer.u8(this.tasks.length);
    for (const task of this.tasks) {
      writer.raw(task.id);
      writer.u48(task.destination);
      writer.u32(task.perSecond);
      writer.u48(task.horizon);
      writer.u48(task.toMove);
      writer.u48(task.startedAt);
      writer.u48(task.startedWall);
      writer.u48(task.moved);
      writer.u8(MOVE_STATUSES.indexOf(task.status));
      writer.u8(MOVE_FAILURES.indexOf(task.failure));
      writer.u48(task.steppedAt);
      writer.u32(task.credit);
      if (version >= SHARED_UNIT_VERSION) writer.u16(task.shares);
      if (version >= ROOMS_UNIT_VERSION) encodeRooms(writer, task);
      if (version >= FILTER_UNIT_VERSION) encodeFilter(writer, task.filter);
      if (version >= SUBSCRIPTIONS_UNIT_VERSION)
        writeSubscribedQueues(writer, task.subscribedQueues);
      if (version >= SKIPS_UNIT_VERSION) encodeSkips(writer, task.skips);
      if (version >= PLAN_UNIT_VERSION) {
        REDRIVE.write(writer, task.redrive);
        LEFT.write(writer, task.left);
      }
    }
  }
}

/** Returns the credit that a task earns in `ms`. */
export function creditFor(task: MoveTask, ms: number): number {
  return Math.floor((ms * rateOf(task)) / task.shares);
}

/** Returns the rate limit in messages per second that the task has together with those of the other partitions. */
function rateOf(task: MoveTask): number {
  return task.perSecond === 0 ? MOVE_RATE_DEFAULT : task.perSecond;
}

/** Returns the most credit that a task can accumulate, which bounds the burst after a pause. */
export function creditMax(task: MoveTask): number {
  return Math.max(CREDIT_PER_MESSAGE, creditFor(task, MOVE_CREDIT_MS));
}

/** Returns the cluster time of a running task's next step. */
export function nextStepOf(task: MoveTask): number {
  if (task.awaited !== 0) return task.steppedAt + MOVE_STEP_MS;
  if (task.credit >= CREDIT_PER_MESSAGE) return task.steppedAt;
  const wait = Math.ceil(((CREDIT_PER_MESSAGE - task.credit) * task.shares) / rateOf(task));
  return task.steppedAt + Math.max(MOVE_STEP_MS, wait);
}

function encodeRooms(writer: ByteWriter, { awaited, rooms }: MoveTask): void {
  writer.u48(awaited);
  writer.u16(rooms.size);
  for (const [destination, room] of rooms) {
    writer.u48(destination);
    writer.u32(room);
  }
}

function decodeRooms(reader: ByteReader, version: number): Pick<MoveTask, "awaited" | "rooms"> {
  const rooms = new Map<number, number>();
  if (version < ROOMS_UNIT_VERSION) return { awaited: 0, rooms };
  const [awaited, count] = [reader.u48(), reader.u16()];
  for (let i = 0; i < count && reader.ok; i++) rooms.set(reader.u48(), reader.u32());
  if (count > ROOMS_MAX || rooms.size !== count || awaited >= ID_END) reader.fail();
  return { awaited, rooms };
}

function encodeFilter(writer: ByteWriter, filter: SourceFilter | undefined): void {
  writer.u48(filter?.source ?? 0);
  if (filter === undefined) return;
  writer.u48(filter.counted);
  writer.u48(filter.next);
}

function decodeFilter(reader: ByteReader, version: number): SourceFilter | undefined {
  const source = version >= FILTER_UNIT_VERSION ? reader.u48() : 0;
  return source === 0 ? undefined : { source, counted: reader.u48(), next: reader.u48() };
}

function encodeSkips(writer: ByteWriter, skips: Skips | undefined): void {
  writer.u8(skips === undefined ? 0 : 1);
  if (skips === undefined) return;
  writer.u48(skips.count);
  writer.u48(skips.end);
  writer.u32(skips.returned.length);
  for (const sequence of skips.returned) writer.u48(sequence);
}

function decodeSkips(reader: ByteReader): Skips | undefined {
  if (reader.u8() === 0) return undefined;
  const skips: Skips = { count: reader.u48(), end: reader.u48(), returned: [] };
  for (let left = reader.u32(); left > 0 && reader.ok; left--) skips.returned.push(reader.u48());
  return skips;
}

function decodeTask(reader: ByteReader, version: number): MoveTask | undefined {
  const id = reader.raw(TASK_ID_BYTES).slice();
  const destination = reader.u48();
  const perSecond = reader.u32();
  const horizon = reader.u48();
  const toMove = reader.u48();
  const startedAt = reader.u48();
  const startedWall = reader.u48();
  const moved = reader.u48();
  const status = MOVE_STATUSES[reader.u8()];
  const failure = MOVE_FAILURES[reader.u8()];
  const steppedAt = reader.u48();
  const credit = reader.u32();
  const shares = version >= SHARED_UNIT_VERSION ? reader.u16() : 1;
  const { awaited, rooms } = decodeRooms(reader, version);
  const filter = decodeFilter(reader, version);
  const subscribedQueues =
    version >= SUBSCRIPTIONS_UNIT_VERSION ? decodeSubscribedQueues(reader) : undefined;
  const skips = version >= SKIPS_UNIT_VERSION ? decodeSkips(reader) : undefined;
  const redrive = version >= PLAN_UNIT_VERSION ? REDRIVE.read(reader) : undefined;
  const left = version >= PLAN_UNIT_VERSION ? LEFT.read(reader) : undefined;
  if (!reader.ok || status === undefined || failure === undefined) return undefined;
  const settings = { id, destination, perSecond, shares, horizon, toMove, startedAt, startedWall };
  const task = { ...settings, moved, status, failure, steppedAt, credit, awaited, rooms, filter };
  const isValid =
    destination < ID_END &&
    perSecond <= MOVE_RATE_MAX &&
    shares >= 1 &&
    shares <= MOVE_SHARES_MAX &&
    startedAt <= steppedAt &&
    steppedAt < CLUSTER_TIME_END &&
    credit <= creditMax(task) &&
    (status === "failed") === (failure !== "none");
  return isValid ? { subscribedQueues, skips, redrive, left, ...task } : undefined;
}

/** The move tasks of all queues. */
export class MoveTaskTable {
  readonly #units: UnitTracker;
  readonly #bySource = new Map<number, MoveTasks>();
  /** The queues with a running task, sorted by id, which is the order in which they take their steps. */
  #running: MoveTasks[] = [];

  constructor(units: UnitTracker) {
    this.#units = units;
  }

  get running(): readonly MoveTasks[] {
    return this.#running;
  }

  of(source: number): MoveTasks | undefined {
    return this.#bySource.get(source);
  }

  /** Returns the tasks of every queue, sorted by queue id. */
  all(): readonly MoveTasks[] {
    return [...this.#bySource.values()].sort((a, b) => a.source - b.source);
  }

  /** Starts a task. The queue must not have a running one. */
  start(source: number, task: MoveTask): void {
    let tasks = this.#bySource.get(source);
    if (tasks === undefined) {
      tasks = new MoveTasks(source);
      this.#bySource.set(source, tasks);
      this.#units.add(tasks);
    } else {
      this.touch(tasks);
    }
    tasks.tasks.push(task);
    if (tasks.tasks.length > MOVE_TASKS_MAX) tasks.tasks.shift();
    this.#addRunning(tasks);
  }

  touch(tasks: MoveTasks): void {
    this.#units.touch(tasks);
  }

  /** Ends the running task of `tasks`. The caller must already have called `touch`. */
  end(tasks: MoveTasks, status: MoveStatus, failure: MoveFailure): void {
    const task = tasks.running;
    if (task === undefined) return;
    task.status = status;
    task.failure = failure;
    task.awaited = 0;
    task.rooms.clear();
    if (task.skips !== undefined) task.skips.returned = [];
    task.subscribedQueues = undefined;
    task.redrive = undefined;
    this.#running = this.#running.filter((other) => other !== tasks);
  }

  /** Removes the tasks of a deleted queue. */
  remove(source: number): void {
    const tasks = this.#bySource.get(source);
    if (tasks === undefined) return;
    this.#bySource.delete(source);
    this.#running = this.#running.filter((other) => other !== tasks);
    this.#units.remove(tasks);
  }

  /** Returns the time of the earliest next step, or undefined if no task is running. */
  nextStep(): number | undefined {
    let next: number | undefined;
    for (const tasks of this.#running) {
      const task = tasks.running;
      if (task === undefined) continue;
      const at = nextStepOf(task);
      if (next === undefined || at < next) next = at;
    }
    return next;
  }

  /** Loads a queue's tasks from their checkpoint unit. Returns false if the unit is malformed. */
  load(source: number, reader: ByteReader): boolean {
    const version = reader.u8();
    const tasks = new MoveTasks(source);
    const count = reader.u8();
    if (count < 1 || count > MOVE_TASKS_MAX) return false;
    for (let i = 0; i < count; i++) {
      const task = decodeTask(reader, version);
      if (task === undefined) return false;
      tasks.tasks.push(task);
    }
    if (version !== tasks.unitVersion) return false;
    tasks.saved = true;
    this.#bySource.set(source, tasks);
    if (tasks.running !== undefined) this.#addRunning(tasks);
    return reader.ok && reader.remaining === 0;
  }

  #addRunning(tasks: MoveTasks): void {
    this.#running.push(tasks);
    this.#running.sort((a, b) => a.source - b.source);
  }
}
