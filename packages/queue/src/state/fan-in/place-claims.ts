/**
 * The claims of a queue's waiting parents. A *claim* is the fingerprint for which a place was added to a parent. The
 * added places follow those with which the parent was sent, in the order of their claims, so a claim stores no index.
 * Claims are stored in blocks, so that the end of a parent with 100,000 claims removes only a few thousand records.
 *
 *     claim block  u48 sequence number of the parent · u16 block number · blob with 1 to 32 fingerprints
 */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { FINGERPRINT_BYTES } from "../../format/fan-in/parent-commands.ts";
import {
  type RecordChunk,
  RecordTable,
  type TableRecord,
  tableBytes,
} from "../units/record-table.ts";
import type { UnitDeps } from "../units/units.ts";

/** The content byte of the checkpoint units that hold claims. */
export const CLAIMS_CONTENT = 17;

const BLOCK_CLAIMS = 32;
/** What the map of a parent uses in 64-bit V8, when it is empty and at most for each claim. */
const MAP_BYTES = { parent: 400, claim: 80 } as const;

/** Consecutive claims of one parent. Only the last block of a parent has room for more. */
class ClaimBlock implements TableRecord<string> {
  readonly key: string;
  readonly bytes: number = BLOCK_CLAIMS * FINGERPRINT_BYTES;
  readonly sequence: number;
  readonly number: number;
  readonly fingerprints: Uint8Array = new Uint8Array(this.bytes);
  count = 0;
  chunk: RecordChunk | undefined = undefined;

  constructor(sequence: number, number: number) {
    this.key = keyOf(sequence, number);
    this.sequence = sequence;
    this.number = number;
  }

  encode(writer: ByteWriter): void {
    writer.u48(this.sequence);
    writer.u16(this.number);
    writer.blob(this.fingerprints.subarray(0, this.count * FINGERPRINT_BYTES));
  }
}

/** The claims of one queue. The *ordinal* of a claim is the number of earlier claims of its parent. */
export class PlaceClaims {
  readonly blocks: RecordTable<string, ClaimBlock>;
  /** The ordinals by the parent's sequence number and by fingerprint. They are derived from the blocks. */
  readonly #ordinals = new Map<number, Map<bigint, number>>();
  #count = 0;

  constructor(deps: UnitDeps, queueId: number) {
    this.blocks = new RecordTable(deps, { content: CLAIMS_CONTENT, queueId }, { bytes: 0 });
  }

  /** The estimated memory of the claims. */
  get bytes(): number {
    const mapBytes = this.#ordinals.size * MAP_BYTES.parent + this.#count * MAP_BYTES.claim;
    return tableBytes(this.blocks) + mapBytes;
  }

  /** Returns the sequence numbers of the parents that have a claim. */
  parents(): Iterable<number> {
    return this.#ordinals.keys();
  }

  /** Returns the number of places that were added to a parent. */
  countOf(sequence: number): number {
    return this.#ordinals.get(sequence)?.size ?? 0;
  }

  /** Returns the ordinal of the parent's claim with this fingerprint, if it has one. */
  find(sequence: number, fingerprint: Uint8Array): number | undefined {
    return this.#ordinals.get(sequence)?.get(numberOf(fingerprint));
  }

  /** Adds a claim that the parent does not have yet. */
  add(sequence: number, fingerprint: Uint8Array): void {
    const number = Math.floor(this.countOf(sequence) / BLOCK_CLAIMS);
    let block = this.blocks.get(keyOf(sequence, number));
    if (block === undefined) {
      block = new ClaimBlock(sequence, number);
      this.blocks.add(block);
    }
    this.blocks.touch(block);
    this.#append(block, fingerprint);
  }

  /** Removes the claims of a parent that no longer waits. */
  remove(sequence: number): void {
    const count = this.countOf(sequence);
    for (let number = 0; number * BLOCK_CLAIMS < count; number++) {
      const block = this.blocks.get(keyOf(sequence, number));
      if (block !== undefined) this.blocks.remove(block);
    }
    this.#ordinals.delete(sequence);
    this.#count -= count;
  }

  /** Loads a chunk of blocks. Returns false if it is malformed. */
  load(number: number, reader: ByteReader): boolean {
    return this.blocks.load(number, reader, () => this.#loadBlock(reader));
  }

  /** A table keeps its records in the order of their insertion, so the blocks of a parent arrive in order. */
  #loadBlock(reader: ByteReader): ClaimBlock | undefined {
    const block = new ClaimBlock(reader.u48(), reader.u16());
    const stored = reader.blob();
    const isNext = block.number * BLOCK_CLAIMS === this.countOf(block.sequence);
    const fits = stored.length > 0 && stored.length <= block.bytes;
    if (!isNext || !fits || stored.length % FINGERPRINT_BYTES !== 0) return undefined;
    for (let at = 0; at < stored.length; at += FINGERPRINT_BYTES) {
      const fingerprint = stored.subarray(at, at + FINGERPRINT_BYTES);
      if (this.find(block.sequence, fingerprint) !== undefined) return undefined;
      this.#append(block, fingerprint);
    }
    return block;
  }

  #append(block: ClaimBlock, fingerprint: Uint8Array): void {
    block.fingerprints.set(fingerprint, block.count * FINGERPRINT_BYTES);
    block.count += 1;
    const ordinals = this.#ordinals.get(block.sequence) ?? new Map<bigint, number>();
    this.#ordinals.set(block.sequence, ordinals.set(numberOf(fingerprint), ordinals.size));
    this.#count += 1;
  }
}

function numberOf({ buffer, byteOffset }: Uint8Array): bigint {
  return new DataView(buffer).getBigUint64(byteOffset, true);
}

function keyOf(sequence: number, number: number): string {
  return `${sequence}/${number}`;
}
