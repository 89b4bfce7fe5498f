/**
 * The endings of children that their parents may not have received yet. The table belongs to the Raft group and not to
 * a queue, so it survives the purge or deletion of the children's queue. Nothing is ever evicted from it: a bit stays
 * until a `clearReports` says that the parent's group has it, and a block is removed with its last bit.
 */

import type { ByteReader, ByteWriter, GroupId } from "@kqueuey/base";
import type { ParentAddress, Place } from "../../format/fan-in/place.ts";
import {
  BLOCK_BYTES,
  BLOCK_PLACES,
  markPlace,
  type PlaceBlock,
  type PlaceState,
} from "../../format/fan-in/place-block.ts";
import {
  type ChildReport,
  decodeChildReport,
  encodeChildReport,
} from "../../format/fan-in/report-commands.ts";
import { COMMAND_OPERATIONS_MAX } from "../../format/limits.ts";
import {
  type RecordChunk,
  RecordTable,
  type TableRecord,
  tableBytes,
} from "../units/record-table.ts";
import type { Unit, UnitDeps } from "../units/units.ts";

/** The content byte of the table's checkpoint units, whose queue id is 0. */
export const UNREPORTED_CONTENT = 16;

/** What the leader reads of the unreported blocks. */
export type UnreportedView = Pick<UnreportedBlocks, "isEmpty" | "groups" | "reportsFor">;

/** One unreported block. At least one of its bits is set. */
class UnreportedBlock implements TableRecord<string>, ChildReport {
  readonly key: string;
  readonly parent: ParentAddress;
  readonly number: number;
  readonly bits: Uint8Array;
  readonly bytes: number = BLOCK_BYTES;
  chunk: RecordChunk | undefined = undefined;

  constructor({ parent, number, bits }: ChildReport) {
    this.key = keyOf(parent, number);
    this.parent = { group: parent.group, queueId: parent.queueId, sequence: parent.sequence };
    this.number = number;
    this.bits = bits;
  }

  encode(writer: ByteWriter): void {
    encodeChildReport(writer, this);
  }
}

/** The unreported blocks of one Raft group. */
export class UnreportedBlocks {
  readonly #table: RecordTable<string, UnreportedBlock>;
  /** The blocks by the group of their parent, beginning with the longest waiting. The order is not replicated. */
  readonly #byGroup = new Map<GroupId, Set<UnreportedBlock>>();

  constructor(deps: UnitDeps) {
    this.#table = new RecordTable(deps, { content: UNREPORTED_CONTENT, queueId: 0 }, { bytes: 0 });
  }

  get isEmpty(): boolean {
    return this.#byGroup.size === 0;
  }

  /** The estimated memory of the blocks. */
  get bytes(): number {
    return tableBytes(this.#table);
  }

  /** Returns the Raft groups that have a parent with an unreported block. */
  groups(): Iterable<GroupId> {
    return this.#byGroup.keys();
  }

  /** Returns copies of up to `countMax` blocks for the parents in one group, beginning with the longest waiting. */
  reportsFor(group: GroupId, countMax: number = COMMAND_OPERATIONS_MAX): ChildReport[] {
    const reports: ChildReport[] = [];
    for (const { parent, number, bits } of this.#byGroup.get(group) ?? []) {
      if (reports.length === countMax) break;
      reports.push({ parent, number, bits: bits.slice() });
    }
    return reports;
  }

  /** Returns copies of the blocks of one parent that overlap the indexes from `from` up to `end`. */
  blocksOf(parent: ParentAddress, from: number, end: number): PlaceBlock[] {
    const blocks: PlaceBlock[] = [];
    for (let number = Math.floor(from / BLOCK_PLACES); number * BLOCK_PLACES < end; number++) {
      const bits = this.#table.get(keyOf(parent, number))?.bits;
      if (bits !== undefined) blocks.push({ number, bits: bits.slice() });
    }
    return blocks;
  }

  /** Sets the bit that says how a holder of the place has ended. */
  mark(place: Place, state: PlaceState): void {
    const number = Math.floor(place.index / BLOCK_PLACES);
    let block = this.#table.get(keyOf(place, number));
    if (block === undefined) {
      block = new UnreportedBlock({ parent: place, number, bits: new Uint8Array(BLOCK_BYTES) });
      this.#table.add(block);
      this.#link(block);
    }
    this.#table.touch(block);
    markPlace(block.bits, place.index, state);
  }

  /** Clears the bits of a report, and keeps those that were set since. Returns whether the table had the block. */
  clear({ parent, number, bits }: ChildReport): boolean {
    const block = this.#table.get(keyOf(parent, number));
    if (block === undefined) return false;
    this.#table.touch(block);
    let remaining = 0;
    for (let at = 0; at < BLOCK_BYTES; at++) {
      const byte = (block.bits[at] ?? 0) & ~(bits[at] ?? 0);
      block.bits[at] = byte;
      remaining |= byte;
    }
    // A block that still has bits goes to the end, so that busy parents cannot keep the others from being reported.
    this.#unlink(block);
    if (remaining === 0) this.#table.remove(block);
    else this.#link(block);
    return true;
  }

  units(): Iterable<Unit> {
    return this.#table.units();
  }

  /** Loads a chunk of the table. Returns false if it is malformed. */
  load(number: number, chunk: ByteReader): boolean {
    return this.#table.load(number, chunk, (reader) => {
      const block = new UnreportedBlock(decodeChildReport(reader));
      this.#link(block);
      return block;
    });
  }

  #link(block: UnreportedBlock): void {
    const { group } = block.parent;
    this.#byGroup.set(group, (this.#byGroup.get(group) ?? new Set<UnreportedBlock>()).add(block));
  }

  #unlink(block: UnreportedBlock): void {
    const blocks = this.#byGroup.get(block.parent.group);
    blocks?.delete(block);
    if (blocks?.size === 0) this.#byGroup.delete(block.parent.group);
  }
}

function keyOf({ group, queueId, sequence }: ParentAddress, number: number): string {
  return `${group} ${queueId} ${sequence} ${number}`;
}
