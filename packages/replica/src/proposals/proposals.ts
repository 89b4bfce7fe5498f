/**
 * Tracks the leader's commands from submission until they are applied. New commands are batched in the open entry, a
 * Raft log entry that is still being built. That entry is then closed and proposed to Raft, and its callers wait until
 * it is applied.
 */
import type { BufferPool, LogIndex, Term } from "@kqueuey/base";
import { assert, clusterTime, TransientMap, wallTime } from "@kqueuey/base";
import type { EntryStamp, Outcome } from "@kqueuey/queue";
import { ENTRY_BYTES_FULL, ENTRY_BYTES_MAX, EntryBuilder, workOf } from "@kqueuey/queue";

/** The callbacks of a caller that waits for a command's outcome. Exactly one of them is called, once. */
export interface PendingCommand {
  settled(outcome: Outcome): void;
  /** Called if the command was refused, or if leadership was lost before it was applied. It may still take effect. */
  lost(): void;
}

interface InFlight {
  readonly term: Term;
  readonly bytes: number;
  readonly pending: readonly (PendingCommand | undefined)[];
}

/** A closed entry that is ready to be proposed to Raft. */
export interface ClosedEntry {
  readonly data: Uint8Array;
  readonly pending: readonly (PendingCommand | undefined)[];
}

/** An entry is applied within one event-loop iteration, so this bounds the length of an iteration. */
const ENTRY_OPERATIONS_FULL = 1_024;

/** The timestamps for an entry that is closed only to be discarded. */
const NO_STAMP: EntryStamp = { clusterTimeMs: clusterTime(0), wallTimeMs: wallTime(0) };

/** The open entry and the proposed entries that are not yet applied. */
export class Proposals {
  readonly #builder: EntryBuilder;
  readonly #batchBytesMax: number;
  #open: (PendingCommand | undefined)[] = [];
  readonly #inFlight = new TransientMap<LogIndex, InFlight>();
  #inFlightBytes = 0;

  constructor(buffers?: BufferPool, batchBytesMax: number = ENTRY_BYTES_MAX) {
    this.#batchBytesMax = batchBytesMax;
    this.#builder = new EntryBuilder(buffers);
  }

  /** The proposed entries that are not yet applied, for the invariant checks. */
  get entriesInFlight(): Pick<TransientMap<LogIndex, InFlight>, "get"> {
    return this.#inFlight;
  }

  /** The bytes of accepted commands that are not yet applied. */
  get bytes(): number {
    return this.#builder.bytes + this.#inFlightBytes;
  }

  /** True if the open entry is large enough to be closed even while a write is in flight. */
  get isFull(): boolean {
    const { bytes, operations } = this.#builder;
    return bytes >= ENTRY_BYTES_FULL || operations >= ENTRY_OPERATIONS_FULL;
  }

  /** True if the open entry contains commands. */
  get hasOpen(): boolean {
    return !this.#builder.empty;
  }

  /** The number of proposed entries that are not yet applied. */
  get inFlight(): number {
    return this.#inFlight.size;
  }

  /**
   * Copies a validated command into the open entry. Returns false if it does not fit, so the caller must flush first.
   */
  add(command: Uint8Array, operations: number, pending: PendingCommand | undefined): boolean {
    if (this.hasOpen && this.#builder.bytes + command.length > this.#batchBytesMax) return false;
    const ordinal = this.#builder.append(command, workOf(command, operations));
    if (ordinal === undefined) return false;
    assert(ordinal === this.#open.length, "command ordinals must be consecutive");
    this.#open.push(pending);
    return true;
  }

  /**
   * Closes the open entry. If it has no commands, it only advances cluster time. The caller then calls `proposed` or
   * `rejected`.
   */
  close(stamp: EntryStamp): ClosedEntry {
    const pending = this.#open;
    this.#open = [];
    return { data: this.#builder.finish(stamp), pending };
  }

  /** Records that Raft appended the closed entry at `index`. */
  proposed(closed: ClosedEntry, index: LogIndex, term: Term): void {
    const bytes = closed.data.length;
    this.#inFlight.set(index, { term, bytes, pending: closed.pending });
    this.#inFlightBytes += bytes;
  }

  /** Fails the commands of a closed entry that Raft rejected. */
  rejected(closed: ClosedEntry): void {
    for (const each of closed.pending) each?.lost();
  }

  /**
   * Returns the callers that wait for the entry committed at `index`. If the committed entry has another term than the
   * proposed one, the callers are failed and the result is undefined.
   */
  take(index: LogIndex, term: Term): readonly (PendingCommand | undefined)[] | undefined {
    const found = this.#inFlight.get(index);
    if (found === undefined) return undefined;
    this.#inFlight.delete(index);
    this.#inFlightBytes -= found.bytes;
    if (found.term === term) return found.pending;
    for (const each of found.pending) each?.lost();
    return undefined;
  }

  /** Fails all commands after a step-down. */
  loseAll(): void {
    const lost = this.#inFlight.values().map((each) => each.pending);
    this.#inFlight.clear();
    this.#inFlightBytes = 0;
    if (!this.#builder.empty) lost.push(this.close(NO_STAMP).pending);
    for (const pending of lost) for (const each of pending) each?.lost();
  }
}
