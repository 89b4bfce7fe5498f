/**
 * What a queue stores for its waiting parents beyond their job records: the blocks of places that their children have
 * reported, their claims, and an index of when each parent last changed. A queue has this state only once it has had
 * such a parent.
 *
 *     received block  u48 sequence number of the parent · block
 */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import type { ChildProgress } from "../../format/fan-in/place.ts";
import {
  BLOCK_BYTES,
  BLOCK_PLACES,
  decodePlaceBlock,
  encodePlaceBlock,
  PLACE,
  type PlaceBlock,
  type PlaceState,
  placeState,
} from "../../format/fan-in/place-block.ts";
import {
  type RecordChunk,
  RecordTable,
  type TableRecord,
  tableBytes,
} from "../units/record-table.ts";
import type { Unit, UnitDeps } from "../units/units.ts";
import { CLAIMS_CONTENT, PlaceClaims } from "./place-claims.ts";

/** The content byte of the checkpoint units that hold received blocks. See queue-jobs.ts for the other tables. */
const RECEIVED_BLOCKS_CONTENT = 15;

/** Whether the checkpoint units with this content byte belong to `WaitingParents`. */
export function isParentContent(content: number): boolean {
  return content === RECEIVED_BLOCKS_CONTENT || content === CLAIMS_CONTENT;
}

/** A parent with a pending place is reported as stalled once its places have not changed for this long. */
const PARENT_STALLED_MS = 86_400_000;
const MINUTE_MS = 60_000;
/** The minute under which the index counts a parent that is closed or has no pending place. It is stalled at once. */
const LONG_AGO = Number.NEGATIVE_INFINITY;

/** A parent, as users name it. */
export interface NamedParent {
  readonly queue: string;
  readonly messageId: string;
}

/** A number of parents, and the first of them. */
export interface ParentList {
  readonly count: number;
  readonly first: readonly NamedParent[];
}

/** A block of a waiting parent. At least one bit is set, and no place has both of its bits set. */
export class ReceivedBlock implements PlaceBlock, TableRecord<string> {
  readonly key: string;
  readonly bytes: number = BLOCK_BYTES;
  readonly sequence: number;
  readonly number: number;
  readonly bits: Uint8Array;
  chunk: RecordChunk | undefined = undefined;

  constructor(sequence: number, { number, bits }: PlaceBlock) {
    this.key = keyOf(sequence, number);
    this.sequence = sequence;
    this.number = number;
    this.bits = bits;
  }

  encode(writer: ByteWriter): void {
    writer.u48(this.sequence);
    encodePlaceBlock(writer, this);
  }
}

/** The waiting parents of one queue. Blocks and claims are replicated. The index is derived from the job records. */
export class WaitingParents {
  readonly blocks: RecordTable<string, ReceivedBlock>;
  readonly claims: PlaceClaims;
  /** The number of parents by the minute of cluster time in which they last changed. */
  readonly #byMinute = new Map<number, number>();

  constructor(deps: UnitDeps, queueId: number) {
    const table = { content: RECEIVED_BLOCKS_CONTENT, queueId };
    this.blocks = new RecordTable(deps, table, { bytes: 0 });
    this.claims = new PlaceClaims(deps, queueId);
  }

  /** The number of waiting parents. */
  get count(): number {
    return this.stalledAt(Number.POSITIVE_INFINITY);
  }

  /** The estimated memory of the blocks and the claims. */
  get bytes(): number {
    return tableBytes(this.blocks) + this.claims.bytes;
  }

  /** Returns the total with which a waiting parent was sent. */
  sentTotal(sequence: number, { total }: ChildProgress): number {
    return total - this.claims.countOf(sequence);
  }

  /** Returns the state of one place of a parent. */
  stateOf(sequence: number, index: number): PlaceState {
    const bits = this.bitsOf(sequence, Math.floor(index / BLOCK_PLACES));
    return bits === undefined ? PLACE.pending : placeState(bits, index);
  }

  /** Returns the bits of a parent's block, or undefined if all of its places are pending. */
  bitsOf(sequence: number, number: number): Uint8Array | undefined {
    return this.blocks.get(keyOf(sequence, number))?.bits;
  }

  /** Adds a block to a parent, or replaces the bits of the block that it has. */
  store(sequence: number, block: PlaceBlock): void {
    const known = this.blocks.get(keyOf(sequence, block.number));
    if (known === undefined) {
      this.blocks.add(new ReceivedBlock(sequence, block));
      return;
    }
    this.blocks.touch(known);
    known.bits.set(block.bits);
  }

  /** Removes the blocks, the claims and the index entry of a parent that no longer waits. */
  remove(sequence: number, progress: ChildProgress): void {
    this.index(progress, -1);
    this.claims.remove(sequence);
    for (let number = 0; number * BLOCK_PLACES < progress.total; number++) {
      const block = this.blocks.get(keyOf(sequence, number));
      if (block !== undefined) this.blocks.remove(block);
    }
  }

  /** Adds a waiting parent to the index, or removes it. */
  index({ total, done, failed, changedAt, isClosed }: ChildProgress, sign: 1 | -1): void {
    const minute =
      isClosed || done + failed === total ? LONG_AGO : Math.floor(changedAt / MINUTE_MS);
    const count = (this.#byMinute.get(minute) ?? 0) + sign;
    if (count === 0) this.#byMinute.delete(minute);
    else this.#byMinute.set(minute, count);
  }

  /** Counts the parents that are stalled at the cluster time `nowMs`. It may count one up to a minute early. */
  stalledAt(nowMs: number): number {
    let stalled = 0;
    for (const [minute, count] of this.#byMinute)
      if (minute * MINUTE_MS + PARENT_STALLED_MS <= nowMs) stalled += count;
    return stalled;
  }

  *units(): Iterable<Unit> {
    yield* this.blocks.units();
    yield* this.claims.blocks.units();
  }

  /** Removes the checkpoint units. This state must not be used afterwards. */
  drop(): void {
    this.blocks.drop();
    this.claims.blocks.drop();
  }

  /** Loads a chunk of blocks or claims. Returns false if it is malformed. */
  load(number: number, content: number, reader: ByteReader): boolean {
    if (content === CLAIMS_CONTENT) return this.claims.load(number, reader);
    return this.blocks.load(
      number,
      reader,
      () => new ReceivedBlock(reader.u48(), decodePlaceBlock(reader)),
    );
  }
}

function keyOf(sequence: number, number: number): string {
  return `${sequence}/${number}`;
}
