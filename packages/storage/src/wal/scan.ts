/**
 * Reads the write groups (batched writes) of a WAL segment file in order and verifies every byte, for recovery. It
 * reads through a bounded window, however large a write group is.
 */
import { assert, type Crc32, must, type NewerFormat } from "@kqueuey/base";
import type { Disk, DiskError, FileHandle } from "../io/disk.ts";
import {
  BLOCK_BYTES,
  decodeHeader,
  type GroupHeader,
  groupBytes,
  HEADER_BYTES,
  newerLog,
  type SegmentSalt,
  sameSalt,
} from "./format.ts";
import { decodeDirectory, newerRecord, type WalRecord } from "./records.ts";
import type { SegmentId } from "./types.ts";

/** Size of the read window. */
const WINDOW_BYTES = 1024 * 1024;

/** An open segment file and its length. */
export interface SegmentFile {
  readonly id: SegmentId;
  readonly bytes: number;
  readonly file: FileHandle;
}

/** A write group whose header and directory are valid. */
export interface ScannedGroup {
  readonly header: GroupHeader;
  readonly position: number;
  /** Its size on disk, including padding. */
  readonly bytes: number;
  readonly records: readonly WalRecord[];
  /** The position of its first entry's data. */
  readonly dataPosition: number;
  /** Ordinals of the entries whose data fails its checksum. In a durable write group this is corruption. */
  readonly corruptEntries: ReadonlySet<number>;
}

/**
 * The result of a scan:
 * - `end`: there is no valid write group of this segment at `position`. `torn` means that a write group started there.
 *   `shortened` means that the file's length has changed, which no crash can cause. `unproven` is a write group there
 *   in which only entry data is bad; it counts as torn unless it is known to have been durable. `salt` is the segment's
 *   salt, if it has a header of its own.
 * - `newer`: a newer version wrote the data.
 * - `failed`: a read failed.
 */
export type ScanResult =
  | {
      readonly kind: "end";
      readonly position: number;
      readonly torn: boolean;
      readonly shortened: boolean;
      readonly reason: string;
      readonly unproven: ScannedGroup | undefined;
      readonly salt: SegmentSalt | undefined;
    }
  | { readonly kind: "newer"; readonly newer: NewerFormat }
  | { readonly kind: "failed"; readonly error: DiskError };

/** The I/O that a scan needs. */
export interface ScanPorts {
  readonly disk: Disk;
  readonly crc32: Crc32;
}

/**
 * Visits the segment's write groups in order and stops at the first invalid one. A write group with bad entry data is
 * also visited if another write group follows it. That proves it was durable, because a write group is written only
 * after its predecessor is durable.
 */
export function scanSegment(
  ports: ScanPorts,
  target: { readonly segment: SegmentFile; readonly visit: (group: ScannedGroup) => void },
  done: (result: ScanResult) => void,
): void {
  new GroupScan(ports, target, done).run();
}

/**
 * Searches from `from` for a header of this segment with a number above `above` and, if it is known, the right salt.
 * Such a header proves that everything before it was durable. Returns its position, or undefined.
 */
export function findLaterGroup(
  ports: ScanPorts,
  target: {
    readonly segment: SegmentFile;
    readonly from: number;
    readonly above: number;
    readonly salt?: SegmentSalt | undefined;
  },
  done: (result: { readonly position: number | undefined } | { readonly error: DiskError }) => void,
): void {
  const { segment, above, salt } = target;
  assert(target.from % BLOCK_BYTES === 0, "write groups start on block boundaries");
  const search = (from: number): void => {
    if (from >= segment.bytes) {
      done({ position: undefined });
      return;
    }
    ports.disk.read(segment.file, from, WINDOW_BYTES, (result) => {
      if (!result.ok) {
        done({ error: result.error });
        return;
      }
      for (let at = 0; at + HEADER_BYTES <= result.value.length; at += BLOCK_BYTES) {
        // Nearly all blocks are zeroes, with which no header starts.
        if (result.value[at] === 0) continue;
        const read = decodeHeader(result.value.subarray(at, at + HEADER_BYTES), ports.crc32);
        if (read.kind !== "valid" || read.header.segment !== segment.id) continue;
        if (read.header.number <= above) continue;
        if (salt !== undefined && !sameSalt(read.header.salt, salt)) continue;
        done({ position: from + at });
        return;
      }
      ports.disk.recycle?.(result.value);
      search(from + WINDOW_BYTES);
    });
  };
  search(target.from);
}

type Phase =
  | { readonly kind: "header" }
  | { readonly kind: "directory"; readonly header: GroupHeader }
  | {
      readonly kind: "data";
      readonly group: ScannedGroup;
      readonly corruptEntries: Set<number>;
      /** Lengths and checksums of the data that follows, in order. */
      readonly expected: readonly { readonly bytes: number; readonly crc: number }[];
      next: number;
      /** Progress within entry `next`: the bytes processed so far and their running checksum. */
      passed: number;
      crc: number;
    };

class GroupScan {
  readonly #ports: ScanPorts;
  readonly #segment: SegmentFile;
  readonly #visit: (group: ScannedGroup) => void;
  readonly #done: (result: ScanResult) => void;
  #salt: SegmentSalt | undefined;
  #lastNumber = 0;
  #window: Uint8Array = new Uint8Array(0);
  #windowAt = 0;
  #phase: Phase = { kind: "header" };
  /** The last write group read, if it has bad entry data and nothing has yet proved that it was durable. */
  #unproven: ScannedGroup | undefined;
  /** The position of the write group being read. */
  #position = 0;
  /** The byte range that the next step needs. */
  #needAt = 0;
  #needBytes = HEADER_BYTES;

  constructor(
    ports: ScanPorts,
    target: { readonly segment: SegmentFile; readonly visit: (group: ScannedGroup) => void },
    done: (result: ScanResult) => void,
  ) {
    this.#ports = ports;
    this.#segment = target.segment;
    this.#visit = target.visit;
    this.#done = done;
  }

  /** Runs steps while the window holds the bytes that they need, then reads the next window. */
  run(): void {
    for (;;) {
      const bytes = this.#view();
      if (bytes === undefined) break;
      const result = this.#step(bytes);
      if (result === undefined) continue;
      this.#done(result);
      return;
    }
    if (this.#needAt + this.#needBytes > this.#segment.bytes) {
      this.#done(this.#end("unexpected end of file"));
      return;
    }
    const length = Math.max(WINDOW_BYTES, this.#needBytes);
    this.#ports.disk.read(this.#segment.file, this.#needAt, length, (result) => {
      if (!result.ok) {
        this.#done({ kind: "failed", error: result.error });
        return;
      }
      this.#window = result.value;
      this.#windowAt = this.#needAt;
      if (this.#view() === undefined) this.#done(this.#end("unexpected end of file"));
      else this.run();
    });
  }

  #view(): Uint8Array | undefined {
    const at = this.#needAt - this.#windowAt;
    if (at < 0 || at + this.#needBytes > this.#window.length) return undefined;
    return this.#window.subarray(at, at + this.#needBytes);
  }

  #need(at: number, bytes: number): void {
    this.#needAt = at;
    this.#needBytes = bytes;
  }

  #end(reason: string, shortened = false): ScanResult {
    const unproven = this.#unproven;
    const salt = this.#salt;
    if (unproven !== undefined && !shortened) {
      const { position } = unproven;
      const bad = "entry data checksum mismatch";
      return { kind: "end", position, torn: true, shortened, reason: bad, unproven, salt };
    }
    const torn = this.#phase.kind !== "header";
    const position = this.#position;
    return { kind: "end", position, torn, shortened, reason, unproven: undefined, salt };
  }

  #step(bytes: Uint8Array): ScanResult | undefined {
    const phase = this.#phase;
    switch (phase.kind) {
      case "header":
        return this.#stepHeader(bytes);
      case "directory":
        return this.#stepDirectory(bytes, phase.header);
      case "data":
        return this.#stepData(bytes, phase);
    }
  }

  #stepHeader(bytes: Uint8Array): ScanResult | undefined {
    const read = decodeHeader(bytes, this.#ports.crc32);
    switch (read.kind) {
      case "newer":
        // Past the end of a recycled segment there are old message bodies, which may contain any bytes.
        if (this.#salt !== undefined && !sameSalt(read.salt, this.#salt)) {
          return this.#end("a write group with the wrong salt");
        }
        return { kind: "newer", newer: newerLog(read.version) };
      case "none":
        return this.#end("no valid write group header");
      case "valid":
        break;
    }
    const { header } = read;
    if (header.segment !== this.#segment.id) return this.#end("a write group of an older epoch");
    if (this.#position === 0) this.#salt = header.salt;
    const salt = must(this.#salt, "the first write group set the salt");
    if (!sameSalt(header.salt, salt)) return this.#end("a write group with the wrong salt");
    // A misdirected write may have left a copy in the unused space, which the WAL has reached since.
    if (header.number <= this.#lastNumber) return this.#end("a copy of an earlier write group");
    this.#lastNumber = header.number;
    this.#proveLast(header.number);
    this.#phase = { kind: "directory", header };
    if (header.segmentBytes !== this.#segment.bytes) {
      const reason = `the file has ${this.#segment.bytes} bytes instead of ${header.segmentBytes}`;
      return this.#end(reason, true);
    }
    this.#need(this.#position + HEADER_BYTES, header.directoryBytes);
    return undefined;
  }

  /** Write group `number` was started, which proves that its direct predecessor was durable. */
  #proveLast(number: number): void {
    const unproven = this.#unproven;
    if (unproven === undefined || unproven.header.number + 1 !== number) return;
    this.#unproven = undefined;
    this.#visit(unproven);
  }

  #stepDirectory(bytes: Uint8Array, header: GroupHeader): ScanResult | undefined {
    if (this.#ports.crc32(bytes) !== header.directoryCrc)
      return this.#end("write group directory checksum mismatch");
    const read = decodeDirectory(bytes, header.records);
    if (read.kind === "newer") return { kind: "newer", newer: newerRecord(read.recordKind) };
    if (read.kind === "malformed") return this.#end("malformed write group directory");
    const dataPosition = this.#position + HEADER_BYTES + header.directoryBytes;
    const expected: { bytes: number; crc: number }[] = [];
    let dataBytes = 0;
    for (const record of read.records) {
      if (record.kind !== "entry") continue;
      dataBytes += record.dataBytes;
      expected.push({ bytes: record.dataBytes, crc: record.dataCrc });
    }
    if (dataBytes !== header.dataBytes)
      return this.#end("entry lengths do not match the write group header");
    const corruptEntries = new Set<number>();
    const group: ScannedGroup = {
      header,
      position: this.#position,
      bytes: groupBytes(header.directoryBytes, header.dataBytes),
      records: read.records,
      dataPosition,
      corruptEntries,
    };
    this.#phase = {
      kind: "data",
      group,
      corruptEntries,
      expected,
      next: 0,
      passed: 0,
      crc: 0,
    };
    this.#need(dataPosition, 0);
    return undefined;
  }

  /** Adds `bytes` to the running checksum, then requests as much of the remaining data as the window holds. */
  #stepData(bytes: Uint8Array, phase: Extract<Phase, { kind: "data" }>): ScanResult | undefined {
    if (bytes.length > 0) {
      phase.crc = this.#ports.crc32(bytes, phase.crc);
      phase.passed += bytes.length;
    }
    const at = this.#needAt + bytes.length;
    for (;;) {
      const entry = phase.expected[phase.next];
      if (entry === undefined) return this.#finishGroup(phase.group);
      if (phase.passed < entry.bytes) break;
      if (phase.crc !== entry.crc) phase.corruptEntries.add(phase.next);
      phase.next += 1;
      phase.passed = 0;
      phase.crc = 0;
    }
    const left = must(phase.expected[phase.next], "data is left").bytes - phase.passed;
    const inWindow = this.#windowAt + this.#window.length - at;
    this.#need(at, Math.min(left, inWindow > 0 ? inWindow : WINDOW_BYTES));
    return undefined;
  }

  #finishGroup(group: ScannedGroup): undefined {
    if (group.corruptEntries.size === 0) this.#visit(group);
    else this.#unproven = group;
    this.#position += group.bytes;
    this.#phase = { kind: "header" };
    this.#need(this.#position, HEADER_BYTES);
    return undefined;
  }
}
