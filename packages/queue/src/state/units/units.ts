/**
 * Tracks which parts of the state a checkpoint must write. The state is divided into units: separately encoded parts
 * with stable keys, such as one queue's attributes or one page of messages. Each changed unit is included in the next
 * checkpoint. If a unit is about to change while the running checkpoint has yet to write it, the unit is encoded first
 * (copy-on-write). The checkpoint therefore captures the state at its start, however long it takes.
 *
 *     clean --touch--> changed --begin--> pending --next--> clean
 *                                         pending --touch--> (copied) changed
 *                                         pending --remove--> leaving --next--> removed
 */
import { assert, ByteWriter, must } from "@kqueuey/base";
import type { LevelRules } from "../../format/level-rules.ts";

/** The checkpoint states of a unit. See the diagram above. */
export const MARK = { clean: 0, changed: 1, pending: 2, leaving: 3, removed: 4 } as const;
/** One of the values of `MARK`. */
export type Mark = (typeof MARK)[keyof typeof MARK];

/** A separately checkpointed part of the state. `UnitTracker` owns all members except `key` and `encode`. */
export interface Unit {
  /** Stable for the unit's lifetime and never reused. See `UNIT_KIND`. */
  readonly key: number;
  mark: Mark;
  /** The unit's index in the list of changed units. Valid only while it is marked as changed. */
  position: number;
  /** Whether a checkpoint may contain the unit, so that its removal must be recorded in the next one. */
  saved: boolean;
  /**
   * Appends the unit's encoding, starting with a version byte. Equal states and rules must produce equal bytes. Without
   * `rules`, the unit has the oldest form that can hold it.
   */
  encode(writer: ByteWriter, rules?: LevelRules): void;
}

/** A base class that provides the tracking fields of a unit. */
export abstract class TrackedUnit implements Unit {
  abstract readonly key: number;
  mark: Mark = MARK.clean;
  position = 0;
  saved = false;

  abstract encode(writer: ByteWriter): void;
}

/** An encoded unit. */
export interface CheckpointUnit {
  readonly key: number;
  readonly bytes: Uint8Array;
}

/** One batch of a checkpoint's output. */
export interface CheckpointPart {
  readonly units: readonly CheckpointUnit[];
  /** The keys of the units that have been removed. */
  readonly removed: readonly number[];
  /** True when the checkpoint is complete and the caller should call `endCheckpoint`. */
  readonly done: boolean;
}

/** The kinds of unit. A unit's key is its number * 8 + its kind. */
export const UNIT_KIND = {
  header: 0,
  queue: 1,
  catalogue: 2,
  page: 3,
  requests: 4,
  // 5 is reserved. No release wrote it.
  moves: 6,
  fifo: 7,
} as const;

/** Returns the key of the unit with the given kind and number. */
export function unitKey(kind: number, number: number): number {
  return number * 8 + kind;
}

interface RunningCheckpoint {
  /** The rules of the level that the header states. The group may reach a higher one before the checkpoint ends. */
  readonly rules: LevelRules | undefined;
  /** The units to write, in order. Those touched since the start have already been copied and are skipped. */
  readonly pending: readonly Unit[];
  next: number;
  /** Units that are already encoded: the header, and units that were about to change. */
  copied: CheckpointUnit[];
  /** The units included so far, which are marked as changed again if the checkpoint fails. */
  readonly taken: Unit[];
  readonly removed: readonly number[];
  removedGiven: boolean;
}

/** Tracks changed and removed units, and produces checkpoints incrementally. */
export class UnitTracker {
  #changed: Unit[] = [];
  #removed: number[] = [];
  #running: RunningCheckpoint | undefined;
  readonly #writer = new ByteWriter(64 * 1024);

  /** True between `begin` and `end`. */
  get running(): boolean {
    return this.#running !== undefined;
  }

  /** Must be called before a unit is changed. Hot paths check for `MARK.changed` themselves to avoid the call. */
  touch(unit: Unit): void {
    if (unit.mark === MARK.changed) return;
    assert(
      unit.mark === MARK.clean || unit.mark === MARK.pending,
      "a removed unit must not be changed",
    );
    if (unit.mark === MARK.pending) this.#copy(unit);
    this.add(unit);
  }

  /** Registers a new unit as changed. */
  add(unit: Unit): void {
    unit.mark = MARK.changed;
    unit.position = this.#changed.length;
    this.#changed.push(unit);
  }

  /** Removes a unit. If the running checkpoint has yet to write it, its contents must stay intact until then. */
  remove(unit: Unit): void {
    if (unit.mark === MARK.changed) this.#dropChanged(unit);
    if (unit.saved || unit.mark === MARK.pending) this.#removed.push(unit.key);
    unit.mark = unit.mark === MARK.pending ? MARK.leaving : MARK.removed;
  }

  /** Starts a checkpoint of `all`, or of the changed units if it is undefined. The header is encoded immediately. */
  begin(all: Iterable<Unit> | undefined, header: Unit, rules?: LevelRules): void {
    assert(this.#running === undefined, "a checkpoint is already running");
    const pending = all === undefined ? this.#changed : [...all];
    for (const unit of pending) unit.mark = MARK.pending;
    this.#changed = [];
    this.#running = {
      rules,
      pending,
      next: 0,
      copied: [],
      taken: [],
      removed: this.#removed,
      removedGiven: false,
    };
    this.#removed = [];
    this.#running.copied.push({ key: header.key, bytes: this.bytesOf(header) });
  }

  /** Returns about `bytesMax` bytes of the next units, and at least one unit while any remain. */
  next(bytesMax: number): CheckpointPart {
    const running = must(this.#running, "no checkpoint is running");
    const units = running.copied;
    running.copied = [];
    let bytes = 0;
    for (const unit of units) bytes += unit.bytes.length;
    while (bytes < bytesMax && running.next < running.pending.length) {
      const unit = must(running.pending[running.next], "pending unit");
      running.next += 1;
      if (unit.mark !== MARK.pending && unit.mark !== MARK.leaving) continue;
      const taken = { key: unit.key, bytes: this.bytesOf(unit, running.rules) };
      units.push(taken);
      bytes += taken.bytes.length;
      this.#take(unit);
    }
    const removed = running.removedGiven ? [] : running.removed;
    running.removedGiven = true;
    return { units, removed, done: running.next === running.pending.length };
  }

  /** Ends the checkpoint. Unless it is durable (`ok`), all of its units are marked as changed again. */
  end(ok: boolean): void {
    const running = must(this.#running, "no checkpoint is running");
    this.#running = undefined;
    const complete = running.next === running.pending.length && running.copied.length === 0;
    assert(!ok || complete, "an incomplete checkpoint cannot end successfully");
    for (const unit of running.pending) {
      if (unit.mark === MARK.leaving) unit.mark = MARK.removed;
      else if (unit.mark === MARK.pending) this.add(unit);
    }
    if (ok) return;
    for (const unit of running.taken) if (unit.mark === MARK.clean) this.add(unit);
    this.#removed = [...running.removed, ...this.#removed];
  }

  /** Encodes the unit into a new array. */
  bytesOf(unit: Unit, rules?: LevelRules): Uint8Array {
    unit.encode(this.#writer, rules);
    return this.#writer.take();
  }

  #copy(unit: Unit): void {
    const running = must(this.#running, "a unit is pending without a checkpoint");
    running.copied.push({ key: unit.key, bytes: this.bytesOf(unit, running.rules) });
    this.#take(unit);
  }

  #take(unit: Unit): void {
    must(this.#running, "no checkpoint is running").taken.push(unit);
    unit.saved = true;
    unit.mark = unit.mark === MARK.leaving ? MARK.removed : MARK.clean;
  }

  #dropChanged(unit: Unit): void {
    const last = must(this.#changed.pop(), "changed units");
    if (last === unit) return;
    this.#changed[unit.position] = last;
    last.position = unit.position;
  }
}

/** The parts of the machine that a window log or group table needs to manage its checkpoint units. */
export interface UnitDeps {
  readonly units: UnitTracker;
  takeUnit(): number;
}
