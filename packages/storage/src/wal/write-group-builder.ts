/**
 * Assembles one write group, the batch of records that the WAL writes with one disk request. Records are encoded into a
 * buffer, and entry data is referenced without being copied. The buffer is reused, which is safe because only one write
 * group is in flight at a time.
 */
import { assert, ByteWriter, type Crc32, type GroupId } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import { BLOCK_BYTES, encodeHeader, groupBytes, HEADER_BYTES, type SegmentSalt } from "./format.ts";
import type { Placements } from "./placements.ts";
import { ENTRY_RECORD_BYTES, encodeEntry } from "./records.ts";
import type { SegmentId } from "./types.ts";

/** Maximum entries per write group. With more buffers the operating system would split the write. */
const CHUNKS_MAX = 512;
const PADDING = new Uint8Array(BLOCK_BYTES);

/** The position of a write group and the other fields of its header. */
export interface WriteGroupLocation {
  readonly segment: SegmentId;
  readonly segmentBytes: number;
  readonly position: number;
  readonly salt: SegmentSalt;
  readonly head: boolean;
  readonly number: number;
}

interface AddedEntry {
  readonly entry: Entry;
  readonly crc: number;
  readonly placements: Placements;
}

/** A reusable builder of write groups. */
export class WriteGroupBuilder {
  readonly #crc32: Crc32;
  readonly #buffer = new ByteWriter(64 * 1024);
  readonly #entries: AddedEntry[] = [];
  #records = 0;
  #dataBytes = 0;
  #bytesMax = 0;

  constructor(crc32: Crc32) {
    this.#crc32 = crc32;
  }

  get records(): number {
    return this.#records;
  }

  get dataBytes(): number {
    return this.#dataBytes;
  }

  /** Starts an empty write group of at most `bytesMax` bytes. */
  begin(bytesMax: number): void {
    this.#buffer.truncate(0);
    for (let at = 0; at < HEADER_BYTES; at += 4) this.#buffer.u32(0);
    this.#entries.length = 0;
    this.#records = 0;
    this.#dataBytes = 0;
    this.#bytesMax = bytesMax;
  }

  /** Changes the size limit of the current write group. */
  bound(bytesMax: number): void {
    this.#bytesMax = bytesMax;
  }

  /** Whether further records with a total size of `recordBytes` still fit. */
  hasSpace(recordBytes: number): boolean {
    return this.#buffer.length + recordBytes + this.#dataBytes <= this.#bytesMax;
  }

  /** Whether the entry fits. The first entry of a write group may exceed `softMax`. */
  hasSpaceFor(entry: Entry, softMax: number): boolean {
    const more = ENTRY_RECORD_BYTES + entry.data.length;
    if (!this.hasSpace(more)) return false;
    if (this.#entries.length === 0) return true;
    if (this.#entries.length >= CHUNKS_MAX) return false;
    return this.#buffer.length + this.#dataBytes + more <= softMax;
  }

  /** Adds the one record that `encode` writes. */
  record(encode: (into: ByteWriter) => void): void {
    encode(this.#buffer);
    this.#records += 1;
  }

  /** Adds an entry. `finish` appends its location to `placements`. */
  entry(
    group: GroupId,
    entry: Entry,
    placements: Placements,
    crc: number = this.#crc32(entry.data),
  ): void {
    encodeEntry(this.#buffer, {
      group,
      entryKind: entry.kind,
      index: entry.index,
      term: entry.term,
      dataBytes: entry.data.length,
      dataCrc: crc,
    });
    this.#records += 1;
    this.#dataBytes += entry.data.length;
    this.#entries.push({ entry, crc, placements });
  }

  /** Finalises the header and returns the buffers to write, which are valid until the next `begin`. */
  finish(location: WriteGroupLocation): {
    readonly chunks: readonly Uint8Array[];
    readonly bytes: number;
  } {
    const front = this.#buffer.view();
    const directory = front.subarray(HEADER_BYTES);
    encodeHeader(
      {
        segment: location.segment,
        segmentBytes: location.segmentBytes,
        head: location.head,
        number: location.number,
        durableUpTo: location.number - 1,
        salt: location.salt,
        directoryBytes: directory.length,
        records: this.#records,
        dataBytes: this.#dataBytes,
        directoryCrc: this.#crc32(directory),
      },
      front,
      this.#crc32,
    );
    const chunks: Uint8Array[] = [front];
    let at = location.position + front.length;
    for (const { entry, crc, placements } of this.#entries) {
      const length = entry.data.length;
      placements.push({ segment: location.segment, position: at, length, kind: entry.kind, crc });
      if (length > 0) chunks.push(entry.data);
      at += length;
    }
    const bytes = groupBytes(directory.length, this.#dataBytes);
    const padding = location.position + bytes - at;
    if (padding > 0) chunks.push(PADDING.subarray(0, padding));
    assert(location.position + bytes <= location.segmentBytes, "a group ends inside its segment");
    return { chunks, bytes };
  }
}
