/**
 * A minimal state machine for testing the store without the queue. Each entry adds message bodies and "kills"
 * (releases) earlier bodies, as sending and acknowledging messages would.
 *
 * An entry's data is the kill count (u32), an entry index (u53) and offset (u32) for each kill, and then the body
 * records. A record is its length (u32), the CRC-32 of its contents (u32) and the contents.
 */
import { ByteReader, ByteWriter, type Crc32, type LogIndex, logIndex } from "@kqueuey/base";
import type {
  BodyFraming,
  BodyRef,
  CheckpointSource,
  CheckpointUnit,
  LiveBodies,
} from "../store-types.ts";

/** Bytes before a record's contents. */
const PREFIX_BYTES = 8;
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
    const length = new ByteReader(bytes, at).u32();
    return length < PREFIX_BYTES ? 0 : length;
  },
  verify: (record, crc32) => {
    const reader = new ByteReader(record);
    const length = reader.u32();
    return length === record.length && reader.u32() === crc32(record.subarray(PREFIX_BYTES));
  },
  statedCrc: (bytes, at) => new ByteReader(bytes, at + 4).u32(),
  records: (entry) => {
    const reader = new ByteReader(entry);
    reader.skip(reader.u32() * KILL_BYTES);
    const records: number[] = [];
    while (reader.ok && reader.remaining > 0) {
      records.push(reader.position);
      const length = reader.u32();
      if (length < PREFIX_BYTES) return undefined;
      reader.skip(length - 4);
    }
    return reader.ok ? records : undefined;
  },
};

/** The bodies that a toy entry kills and adds. */
export interface ToyEntry {
  readonly kills: readonly BodyRef[];
  readonly bodies: readonly Uint8Array[];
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
    writer.u32(PREFIX_BYTES + body.length);
    writer.u32(crc32(body));
    writer.raw(body);
  }
  return writer.take();
}

/** The contents of a record. */
export function toyBody(record: Uint8Array): Uint8Array {
  return record.subarray(PREFIX_BYTES);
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
      offsets.add(offset);
      reader.skip(reader.u32() - 4);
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
