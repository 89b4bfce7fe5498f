/** The history of one queue, and what the histories of a Raft group share. See docs/internals/history.md. */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import type { QueueId } from "../../format/ids.ts";
import { ResultBudget } from "../results/result-budget.ts";
import { NOT_SET, type NumberedTimer, TimerHeap } from "../timers/timer-heap.ts";
import type { UnitDeps } from "../units/units.ts";
import { BodyPins } from "./body-pins.ts";
import { HistoryChunk } from "./history-chunk.ts";

/** The budget counts whole blocks, so that most records do not change it. */
const BLOCK_BYTES = 1_024;
/** A chunk spans at most this fraction of the period, which bounds how long an expired record stays in memory. */
const CHUNK_SPAN = 1 / 8;

/** The indexes over all histories of a Raft group. They are derived from the chunks. */
export class GroupHistories {
  readonly budget: ResultBudget = new ResultBudget();
  /** When the oldest chunk of each queue expires, by queue id. */
  readonly timers: TimerHeap<NumberedTimer> = new TimerHeap({ dueAt: 0 }, (a, b) => a.key < b.key);
  /** The chunks that have pending bodies, by number. Their order differs between replicas. */
  readonly pending: Map<number, HistoryChunk> = new Map();
  readonly pins: BodyPins;

  constructor(release: (entry: number, count: number) => void) {
    this.pins = new BodyPins(release);
  }
}

/** The parts of the machine that a history needs. */
export interface HistoryDeps extends UnitDeps {
  readonly histories: GroupHistories;
  readonly now: number;
  readonly wall: number;
}

/** The records of one queue. The caller must touch the queue before a change, because its unit has the counters. */
export class MessageHistory {
  /** Oldest first. */
  readonly chunks: HistoryChunk[] = [];
  /** The wall-clock time at which the history was turned on or purged. */
  startedAtMs: number;
  /** The wall-clock time up to which records were evicted, or had expired under an earlier period. */
  lostUntilMs = 0;
  evicted = 0;
  lastPosition = 0;
  periodMs: number;
  bytes = 0;
  /** Items before this cluster time had expired under an earlier period. */
  #floor = 0;
  readonly #deps: HistoryDeps;
  readonly #timer: NumberedTimer & { readonly key: QueueId };

  constructor(deps: HistoryDeps, queueId: QueueId, periodMs: number) {
    this.#deps = deps;
    this.#timer = { key: queueId, dueAt: 0, position: NOT_SET };
    this.periodMs = periodMs;
    this.startedAtMs = deps.wall;
  }

  /** Returns the cluster time of the oldest item that has not expired at `now`. */
  visibleFrom(now: number): number {
    return Math.max(this.#floor, now - this.periodMs + 1);
  }

  /** Changes the period. A longer one does not bring back expired records. */
  setPeriod(periodMs: number): void {
    if (periodMs === this.periodMs) return;
    this.#floor = this.visibleFrom(this.#deps.now);
    this.lostUntilMs = Math.max(this.lostUntilMs, this.#deps.wall - this.periodMs);
    this.periodMs = periodMs;
    this.#setTimer();
  }

  /** Returns the chunk for an item that is written now. The caller must call `charge` afterwards. */
  openChunk(): HistoryChunk {
    const { units, now, wall } = this.#deps;
    let chunk = this.chunks.at(-1);
    if (chunk === undefined || chunk.isFull || now - chunk.firstAt > this.periodMs * CHUNK_SPAN) {
      chunk?.trim();
      chunk = new HistoryChunk(this.#deps.takeUnit(), this.#timer.key);
      chunk.firstAt = now;
      chunk.afterPosition = this.lastPosition;
      this.chunks.push(chunk);
      units.add(chunk);
    }
    units.touch(chunk);
    chunk.lastAt = now;
    chunk.lastWallMs = wall;
    if (this.chunks.length === 1) this.#setTimer();
    return chunk;
  }

  /** Updates the totals after a chunk has changed. */
  charge(chunk: HistoryChunk, bytes: number = chunk.bytes): void {
    const change = Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES - chunk.charged;
    if (change === 0) return;
    const { budget } = this.#deps.histories;
    chunk.charged += change;
    this.bytes += change;
    budget.bytes += change;
    budget.onResize(chunk.queueId, change);
  }

  /** Removes the oldest chunks. Their contents stay intact, because a running checkpoint may still need them. */
  drop(count: number): void {
    const { units, histories } = this.#deps;
    for (const chunk of this.chunks.splice(0, count)) {
      units.remove(chunk);
      histories.pending.delete(chunk.number);
      for (const entry of chunk.entries) histories.pins.unpin(entry);
      this.charge(chunk, 0);
    }
    this.#setTimer();
  }

  /** Removes all records, and starts the history again. */
  clear(): void {
    this.drop(this.chunks.length);
    this.startedAtMs = this.#deps.wall;
    this.lostUntilMs = 0;
    this.evicted = 0;
  }

  /** Appends the fields that belong to the queue's checkpoint unit. */
  encodeFields(writer: ByteWriter): void {
    writer.u48(this.startedAtMs);
    writer.u48(this.lostUntilMs);
    writer.u48(this.evicted);
    writer.u48(this.#floor);
    writer.u53(this.lastPosition);
  }

  decodeFields(reader: ByteReader): void {
    this.startedAtMs = reader.u48();
    this.lostUntilMs = reader.u48();
    this.evicted = reader.u48();
    this.#floor = reader.u48();
    this.lastPosition = reader.u53();
  }

  /** Loads a chunk. Chunks must be loaded in the order of their numbers. Returns false if it is malformed. */
  load(number: number, reader: ByteReader): boolean {
    const chunk = new HistoryChunk(number, this.#timer.key);
    if (!chunk.decode(reader)) return false;
    const { pending, pins } = this.#deps.histories;
    chunk.saved = true;
    this.chunks.push(chunk);
    if (chunk.entries.length > 0) pending.set(number, chunk);
    for (const entry of chunk.entries) pins.pin(entry, true);
    this.charge(chunk);
    this.#setTimer();
    return true;
  }

  #setTimer(): void {
    const { timers } = this.#deps.histories;
    const [oldest] = this.chunks;
    if (oldest === undefined) timers.remove(this.#timer);
    else timers.set(this.#timer, oldest.lastAt + this.periodMs);
  }
}
