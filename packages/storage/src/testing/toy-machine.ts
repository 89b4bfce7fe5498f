/**
 * A minimal state machine for testing the store without the queue. Each entry adds message bodies and "kills"
 * (releases) earlier bodies, as sending and acknowledging messages would.
 *
 * An entry's data is the kill count (u32), an entry index (u53) and offset (u32) for each kill, and then the body
 * records. A record is its length (u32), the CRC-32 of its contents (u32) and the contents.
 *
 * A batch record has its number of messages in the top byte of its length, and one blob for each as its contents. Each
 * of the rows before it is its distance from the record (u16) and a marker (u16).
 */
import { ByteReader, ByteWriter, type Crc32, type LogIndex, logIndex, must } from "@kqueuey/base";
import type {
  BodyFraming,
  BodyRef,
  CheckpointSource,
  CheckpointUnit,
  LiveBodies,
} from "../api/store-types.ts";

/** Bytes before a record's contents. */
const PREFIX_BYTES = 8;
const ROW_BYTES = 4;
const ROW_MARKER = 0xffff;
/** A record's length is below this, which leaves the top byte for its number of rows. */
const LENGTH_END = 0x100_0000;
/** Bytes of a kill: an entry and an offset. */
const KILL_BYTES = 12;
/** Number of entries whose live bodies form one checkpoint unit. */
const UNIT_ENTRIES = 16;
/** The key of the checkpoint unit that holds the applied index. */
const INDEX_KEY = 0;

/** The record framing of toy entries. */
export const TOY_FRAMING: BodyFraming = {
  prefixBytes: PREFIX_BYTES,
  recordLength: (bytes, at) => {
    const length = new ByteReader(bytes, at).u32() % LENGTH_END;
    return length < PREFIX_BYTES ? 0 : length;
  },
  verify: (record, crc32) => {
    const reader = new ByteReader(record);
    const length = reader.u32() % LENGTH_END;
    return length === record.length && reader.u32() === crc32(record.subarray(PREFIX_BYTES));
  },
  statedCrc: (bytes, at) => new ByteReader(bytes, at + 4).u32(),
  records: (entry) => {
    const reader = new ByteReader(entry);
    reader.skip(reader.u32() * KILL_BYTES);
    const records: number[] = [];
    while (reader.ok && reader.remaining > 0) {
      const start = TOY_FRAMING.batchOffset(entry, reader.position) ?? reader.position;
      reader.skip(start - reader.position);
      records.push(start);
      const length = reader.u32() % LENGTH_END;
      if (length < PREFIX_BYTES) return undefined;
      reader.skip(length - 4);
    }
    return reader.ok ? records : undefined;
  },
  countBodies: (entry) =>
    TOY_FRAMING.records(entry)?.reduce(
      (sum, at) => sum + Math.max(1, TOY_FRAMING.rowCount(entry, at)),
      0,
    ),
  mayScatter: () => true,
  rowBytes: ROW_BYTES,
  batchOffset: (entry, at) => {
    const reader = new ByteReader(entry.subarray(at));
    const distance = reader.u16();
    return reader.u16() === ROW_MARKER ? at + distance : undefined;
  },
  rowCount: (entry, at) => entry[at + 3] ?? 0,
  extract: (entry, rowAt, count, crc32) => {
    const batch = must(TOY_FRAMING.batchOffset(entry, rowAt), "a row");
    const fromRow = toyBodies(entry.subarray(batch)).slice((rowAt - batch) / ROW_BYTES);
    const writer = new ByteWriter();
    if (count === 1) writeRecord(writer, must(fromRow[0], "a body"), 0, crc32);
    else writeBatchRecord(writer, fromRow.slice(0, count), crc32);
    return writer.take();
  },
};

/** The bodies that a toy entry kills and adds. */
export interface ToyEntry {
  readonly kills: readonly BodyRef[];
  /** A nested list of 1 … 254 bodies is stored as a batch record. */
  readonly bodies: readonly (Uint8Array | readonly Uint8Array[])[];
}

/** Encodes the data of a toy entry. */
export function encodeToyEntry(entry: ToyEntry, crc32: Crc32): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(entry.kills.length);
  for (const kill of entry.kills) {
    writer.u53(kill.entry);
    writer.u32(kill.offset);
  }
  for (const body of entry.bodies) {
    if (body instanceof Uint8Array) {
      writeRecord(writer, body, 0, crc32);
      continue;
    }
    for (let left = body.length; left > 0; left--) {
      writer.u16(left * ROW_BYTES);
      writer.u16(ROW_MARKER);
    }
    writeBatchRecord(writer, body, crc32);
  }
  return writer.take();
}

function writeBatchRecord(writer: ByteWriter, bodies: readonly Uint8Array[], crc32: Crc32): void {
  const contents = new ByteWriter();
  for (const body of bodies) contents.blob(body);
  writeRecord(writer, contents.view(), bodies.length, crc32);
}

function writeRecord(writer: ByteWriter, contents: Uint8Array, rows: number, crc32: Crc32): void {
  writer.u32(rows * LENGTH_END + PREFIX_BYTES + contents.length);
  writer.u32(crc32(contents));
  writer.raw(contents);
}

/** Returns the ordinary record of the message at `offset` of an entry. */
export function toyRecordAt(entry: Uint8Array, offset: number, crc32: Crc32): Uint8Array {
  if (TOY_FRAMING.batchOffset(entry, offset) !== undefined)
    return must(TOY_FRAMING.extract(entry, offset, 1, crc32), "a record");
  return entry.slice(offset, offset + TOY_FRAMING.recordLength(entry, offset));
}

/** The bodies of an ordinary record or a batch record. */
export function toyBodies(record: Uint8Array): Uint8Array[] {
  const length = TOY_FRAMING.rowCount(record, 0);
  if (length === 0) return [record.subarray(PREFIX_BYTES)];
  const reader = new ByteReader(record, PREFIX_BYTES);
  return Array.from({ length }, () => reader.blob());
}

/** A state machine whose whole state is the set of live bodies and the applied index. */
export class ToyMachine implements CheckpointSource, LiveBodies {
  /** Offsets of the live bodies, per entry. */
  readonly live: Map<number, Set<number>> = new Map();
  appliedIndex = 0;
  readonly #changed = new Set<number>();
  /** Units of the running checkpoint, copied when it began. */
  #copied: CheckpointUnit[] = [];
  #removed: number[] = [];
  #copiedKeys: number[] = [];

  /** Applies an entry and reports the added and killed bodies to `store`. */
  apply(
    index: LogIndex,
    data: Uint8Array,
    store: {
      bodiesAdded(entry: LogIndex, count: number): void;
      bodiesReleased(entry: LogIndex, count: number): void;
    },
  ): void {
    this.appliedIndex = index;
    this.#changed.add(INDEX_KEY);
    if (data.length === 0) return;
    const reader = new ByteReader(data);
    const kills: BodyRef[] = [];
    const count = reader.u32();
    for (let at = 0; at < count; at++) {
      kills.push({ entry: logIndex(reader.u53()), offset: reader.u32() });
    }
    const offsets = new Set<number>();
    while (reader.remaining > 0) {
      const offset = reader.position;
      const isRow = TOY_FRAMING.batchOffset(data, offset) !== undefined;
      if (isRow || TOY_FRAMING.rowCount(data, offset) === 0) offsets.add(offset);
      reader.skip(isRow ? ROW_BYTES : (reader.u32() % LENGTH_END) - 4);
    }
    if (offsets.size > 0) {
      this.live.set(index, offsets);
      this.#touch(index);
      store.bodiesAdded(index, offsets.size);
    }
    for (const kill of kills) {
      const bodies = this.live.get(kill.entry);
      if (bodies?.delete(kill.offset) !== true) continue;
      if (bodies.size === 0) this.live.delete(kill.entry);
      this.#touch(kill.entry);
      store.bodiesReleased(kill.entry, 1);
    }
  }

  /** Lists every live body in entry order. */
  refs(): BodyRef[] {
    const refs: BodyRef[] = [];
    for (const [entry, offsets] of [...this.live].sort(([a], [b]) => a - b)) {
      for (const offset of offsets) refs.push({ entry: logIndex(entry), offset });
    }
    return refs;
  }

  visitLiveBodies(
    range: { readonly from: LogIndex; readonly upTo: LogIndex },
    visit: (entry: LogIndex, offset: number) => void,
  ): void {
    for (const [entry, offsets] of this.live) {
      if (entry < range.from || entry > range.upTo) continue;
      for (const offset of offsets) visit(logIndex(entry), offset);
    }
  }

  beginCheckpoint(mode: "changed" | "full"): void {
    const keys = new Set(this.#changed);
    if (mode === "full") {
      keys.add(INDEX_KEY);
      for (const entry of this.live.keys()) keys.add(unitOf(entry));
    }
    this.#changed.clear();
    this.#copied = [];
    this.#removed = [];
    this.#copiedKeys = [...keys];
    for (const key of keys) {
      const bytes = this.#encode(key);
      if (bytes === undefined) this.#removed.push(key);
      else this.#copied.push({ key, bytes });
    }
  }

  nextCheckpointUnits(bytesMax: number): {
    readonly units: readonly CheckpointUnit[];
    readonly removed: readonly number[];
    readonly done: boolean;
  } {
    const units: CheckpointUnit[] = [];
    let bytes = 0;
    while (bytes < bytesMax) {
      const unit = this.#copied.pop();
      if (unit === undefined) break;
      bytes += unit.bytes.length;
      units.push(unit);
    }
    const done = this.#copied.length === 0;
    const removed = done ? this.#removed : [];
    return { units, removed, done };
  }

  endCheckpoint(ok: boolean): void {
    if (!ok) for (const key of this.#copiedKeys) this.#changed.add(key);
    this.#copied = [];
    this.#copiedKeys = [];
  }

  /** Restores one unit from a checkpoint. */
  loadUnit(unit: CheckpointUnit): void {
    const reader = new ByteReader(unit.bytes);
    if (unit.key === INDEX_KEY) {
      this.appliedIndex = reader.u53();
      return;
    }
    while (reader.remaining > 0) {
      const entry = reader.u53();
      const offset = reader.u32();
      const offsets = this.live.get(entry) ?? new Set();
      offsets.add(offset);
      this.live.set(entry, offsets);
    }
  }

  #touch(entry: number): void {
    this.#changed.add(unitOf(entry));
  }

  #encode(key: number): Uint8Array | undefined {
    const writer = new ByteWriter();
    if (key === INDEX_KEY) {
      writer.u53(this.appliedIndex);
      return writer.take();
    }
    const first = (key - 1) * UNIT_ENTRIES;
    for (let entry = first; entry < first + UNIT_ENTRIES; entry++) {
      for (const offset of this.live.get(entry) ?? []) {
        writer.u53(entry);
        writer.u32(offset);
      }
    }
    return writer.length === 0 ? undefined : writer.take();
  }
}

function unitOf(entry: number): number {
  return 1 + Math.floor(entry / UNIT_ENTRIES);
}
