/**
 * Records where the WAL wrote the data of consecutive Raft log entries. Each entry's placement (segment, position,
 * length, kind and checksum) is packed into 16 bytes.
 */
import type { Brand } from "@kqueuey/base";
import { assert } from "@kqueuey/base";
import type { EntryKind } from "@kqueuey/raft";

/** The id of a WAL segment, 1 … 2^32 - 1. Ids only increase and are never reused, even when a file is recycled. */
export type SegmentId = Brand<number, "SegmentId">;

/** An entry's data is at most 2^28 - 1 bytes, because the other four bits of the length word hold its kind. */
export const ENTRY_BYTES_LIMIT = 0x0fff_ffff;

const STRIDE = 4;
/** The entry kinds by their on-disk code. A code must never be reassigned. */
const KINDS: readonly EntryKind[] = ["noop", "commands", "membership"];

/** Returns the on-disk code of an entry kind, 0 … 15. */
export function entryKindCode(kind: EntryKind): number {
  const code = KINDS.indexOf(kind);
  assert(code >= 0, "unknown entry kind");
  return code;
}

/** Returns the kind with this code, or undefined if a newer version defined it. */
export function entryKindOf(code: number): EntryKind | undefined {
  return KINDS[code];
}

/** The location, kind and checksum of one entry's data. */
export interface Placement {
  readonly segment: SegmentId;
  readonly position: number;
  readonly length: number;
  readonly kind: EntryKind;
  readonly crc: number;
}

/** A growable list of placements for consecutive entries, accessed by ordinal. Ordinal 0 is the first entry. */
export class Placements {
  #words: Uint32Array;
  #count = 0;

  /** `capacity` is the initial number of slots. */
  constructor(capacity = 4) {
    this.#words = new Uint32Array(Math.max(1, capacity) * STRIDE);
  }

  get count(): number {
    return this.#count;
  }

  /** Memory of the list in bytes. */
  get bytes(): number {
    return this.#words.byteLength;
  }

  /** Appends the next entry's placement. */
  push(placement: Placement): void {
    assert(placement.length <= ENTRY_BYTES_LIMIT, "entry data too long");
    const at = this.#count * STRIDE;
    if (at === this.#words.length) this.#resize(this.#count * 2);
    this.#words[at] = placement.segment;
    this.#words[at + 1] = placement.position;
    this.#words[at + 2] = placement.length | (entryKindCode(placement.kind) << 28);
    this.#words[at + 3] = placement.crc;
    this.#count += 1;
  }

  /** Keeps only the first `count` placements. */
  truncate(count: number): void {
    assert(count >= 0 && count <= this.#count, "truncate past the end of the placements");
    this.#count = count;
  }

  /** Copies placements `from` … `to` (exclusive) into a new list without spare capacity. */
  slice(from: number, to: number): Placements {
    assert(from >= 0 && from <= to && to <= this.#count, "slice of placements");
    const result = new Placements(to - from);
    result.#words.set(this.#words.subarray(from * STRIDE, to * STRIDE));
    result.#count = to - from;
    return result;
  }

  segment(ordinal: number): SegmentId {
    return this.#word(ordinal, 0) as SegmentId;
  }

  position(ordinal: number): number {
    return this.#word(ordinal, 1);
  }

  length(ordinal: number): number {
    return this.#word(ordinal, 2) & ENTRY_BYTES_LIMIT;
  }

  kind(ordinal: number): EntryKind {
    const kind = KINDS[this.#word(ordinal, 2) >>> 28];
    assert(kind !== undefined, "a placement has a known kind");
    return kind;
  }

  crc(ordinal: number): number {
    return this.#word(ordinal, 3);
  }

  #word(ordinal: number, offset: number): number {
    assert(ordinal >= 0 && ordinal < this.#count, "placement out of range");
    return this.#words[ordinal * STRIDE + offset] ?? 0;
  }

  #resize(capacity: number): void {
    const resized = new Uint32Array(capacity * STRIDE);
    resized.set(this.#words.subarray(0, this.#count * STRIDE));
    this.#words = resized;
  }
}
