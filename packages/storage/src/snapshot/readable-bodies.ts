/**
 * Determines which message bodies can be read from a snapshot, while its chunks stream past in order.
 *
 * The digests of a snapshot prove only that it arrived as it was sent. A body that the sender could not repair is
 * corrupt, replaced by zeroes or omitted from its block, so every record is verified against its own checksum.
 *
 * The scan holds one block, the snapshot's entry map, and 8 bytes for each body of an incomplete entry. An entry is
 * incomplete if it has been compacted or has a corrupt record.
 */
import type { GroupId } from "@kqueuey/base";
import { BlockTable, decodeBlockTable } from "../bodies/body-block.ts";
import { intactRecords, type VerifyDeps } from "../bodies/corruption-locator.ts";
import { type BodyEntry, EntryMap } from "../bodies/entry-map.ts";
import { intactRead } from "../bodies/range-cache.ts";
import { segmentNumber } from "../bodies/segment-ledger.ts";
import type { SnapshotChunkLocation } from "./snapshot-root.ts";
import { UnitExtractor } from "./unit-extractor.ts";

/** The readable bodies of one snapshot. Call `feed` for every chunk, and then `has`. */
export class ReadableBodies {
  readonly #deps: VerifyDeps;
  readonly #group: GroupId;
  readonly #map = new EntryMap(0);
  readonly #mapUnits: UnitExtractor;
  /** The entries in the order of their blocks. The generator first runs after the whole entry map has arrived. */
  readonly #entries = entriesOf(this.#map);
  /** The block that continues in the next chunk. */
  #open: { readonly entry: BodyEntry; readonly bytes: Uint8Array } | undefined;
  /** The indexes of the incomplete entries, and where the readable offsets of each end in `#offsets`. */
  readonly #incomplete = new NumberList();
  readonly #ends = new NumberList();
  readonly #offsets = new NumberList();
  /** The latest entry that `has` found complete. Consecutive messages usually share their entry. */
  #lastComplete = -1;

  constructor(deps: VerifyDeps, group: GroupId) {
    this.#deps = deps;
    this.#group = group;
    this.#mapUnits = new UnitExtractor(
      deps.crc32,
      () => true,
      ({ key, bytes }) => this.#map.loadChunk(key, bytes),
      "map",
    );
  }

  /** Processes the next chunk of the snapshot. */
  feed(location: SnapshotChunkLocation, chunk: Uint8Array): void {
    this.#mapUnits.feed(location, chunk, this.#group);
    if (location.file.kind !== "bodies") return;
    for (;;) {
      const entry = this.#open?.entry ?? this.#entries.next().value;
      if (entry === undefined) return;
      const { segment, position, length } = entry.location;
      const isInFile = segmentNumber(segment) === location.file.number;
      const from = isInFile ? position - location.position : chunk.length;
      let bytes = chunk.subarray(Math.max(0, from), from + length);
      if (bytes.length < length) {
        this.#open ??= { entry, bytes: new Uint8Array(length) };
        this.#open.bytes.set(bytes, Math.max(0, -from));
        if (from + length > chunk.length) return;
        bytes = this.#open.bytes;
      }
      this.#open = undefined;
      this.#scanBlock(entry, bytes);
    }
  }

  /** Whether the snapshot has an intact copy of the body at `offset` of an entry. */
  has(entry: number, offset: number): boolean {
    if (entry === this.#lastComplete) return true;
    const row = this.#incomplete.search(entry, 0, this.#incomplete.length);
    if (row >= 0) {
      const from = row === 0 ? 0 : this.#ends.at(row - 1);
      return this.#offsets.search(offset, from, this.#ends.at(row)) >= 0;
    }
    if (this.#map.locate(entry) === undefined) return false;
    this.#lastComplete = entry;
    return true;
  }

  #scanBlock({ index, location }: BodyEntry, bytes: Uint8Array): void {
    const table = decodeBlockTable(bytes, this.#deps.crc32);
    if (table instanceof BlockTable && table.index === index) {
      const isWholeEntry = table.ranges[0]?.offset === 0;
      if (isWholeEntry && this.#isIntactEntry(bytes.subarray(table.tableBytes))) return;
      for (const { offset } of intactRecords(this.#deps, location, intactRead(bytes, table)))
        this.#offsets.push(offset);
    }
    this.#incomplete.push(index);
    this.#ends.push(this.#offsets.length);
  }

  #isIntactEntry(data: Uint8Array): boolean {
    const { framing, crc32 } = this.#deps;
    const records = framing.records(data) ?? [];
    const isIntact = (at: number): boolean =>
      framing.verify(data.subarray(at, at + framing.recordLength(data, at)), crc32);
    return records.length > 0 && records.every(isIntact);
  }
}

function* entriesOf(map: EntryMap): Generator<BodyEntry, undefined> {
  for (const number of map.chunkNumbers()) yield* map.bodyEntries(number);
}

/** A growing list of numbers, which is stored outside the JavaScript heap. */
class NumberList {
  length = 0;
  #values = new Float64Array(64);

  push(value: number): void {
    if (this.length === this.#values.length) {
      const grown = new Float64Array(this.length * 2);
      grown.set(this.#values);
      this.#values = grown;
    }
    this.#values[this.length++] = value;
  }

  at(position: number): number {
    return this.#values[position] ?? 0;
  }

  /** Returns the position of `value` among the ascending values `from` … `upTo` (exclusive), or -1. */
  search(value: number, from: number, upTo: number): number {
    let low = from;
    let high = upTo;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.at(middle) < value) low = middle + 1;
      else high = middle;
    }
    return low < upTo && this.at(low) === value ? low : -1;
  }
}
