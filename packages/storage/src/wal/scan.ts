/**
 * Reads a segment's write groups in order and checks every byte of them, in windows of bounded size,
 * however large a group is.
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

/** Read at a time. */
const WINDOW_BYTES = 1024 * 1024;

/** A segment file as the log's folder lists it, opened. */
export interface SegmentFile {
  readonly id: SegmentId;
  readonly bytes: number;
  readonly file: FileHandle;
}

/** A group whose header and records are whole. */
export interface ScannedGroup {
  readonly header: GroupHeader;
  readonly position: number;
  /** Bytes of the segment that it takes. */
  readonly bytes: number;
  readonly records: readonly WalRecord[];
  /** Where the data of its first entry lies. */
  readonly dataPosition: number;
  /** Which of its entries, counted from 0, have other data than was written: damage, since the group was durable. */
  readonly lacking: ReadonlySet<number>;
}

/**
 * - `end`: at `position` is no whole group of this segment. `torn`: one began there. `shortened`: the
 *   file is not as long as when it was written, which no crash does. `unproven`: the group there lacks nothing but data
 *   of entries. It is torn, unless somebody knows that it was durable.
 *   `salt`: the segment's, if it has a header of its own.
 * - `newer`: a later program wrote there.
 * - `failed`: the disk did not give the bytes.
 */
export type ScanResult =
  | {
      readonly kind: "end";
      readonly position: number;
      readonly torn: boolean;
      readonly shortened: boolean;
      readonly why: string;
      readonly unproven: ScannedGroup | undefined;
      readonly salt: SegmentSalt | undefined;
    }
  | { readonly kind: "newer"; readonly newer: NewerFormat }
  | { readonly kind: "failed"; readonly error: DiskError };

export interface ScanPorts {
  readonly disk: Disk;
  readonly crc32: Crc32;
}

/**
 * Visits the segment's groups from its beginning until one is not whole. One that lacks data of entries alone is
 * visited too if another follows it, since a group is only written after the one before it was durable.
 */
export function scanSegment(
  ports: ScanPorts,
  target: { readonly segment: SegmentFile; readonly visit: (group: ScannedGroup) => void },
  done: (result: ScanResult) => void,
): void {
  new GroupScan(ports, target, done).run();
}

/**
 * Looks from `from` on for the header of any group of the segment with a number above `above` (and with
 * the salt, if that is known): proof that everything before it was durable. Gives its position, or undefined.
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
  assert(target.from % BLOCK_BYTES === 0, "groups begin on whole blocks");
  const look = (from: number): void => {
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
        const read = decodeHeader(result.value.subarray(at, at + HEADER_BYTES), ports.crc32);
        if (read.kind !== "valid" || read.header.segment !== segment.id) continue;
        if (read.header.number <= above) continue;
        if (salt !== undefined && !sameSalt(read.header.salt, salt)) continue;
        done({ position: from + at });
        return;
      }
      look(from + WINDOW_BYTES);
    });
  };
  look(target.from);
}

type Phase =
  | { readonly kind: "header" }
  | { readonly kind: "directory"; readonly header: GroupHeader }
  | {
      readonly kind: "data";
      readonly group: ScannedGroup;
      readonly lacking: Set<number>;
      /** Lengths and checksums of the data that follows, in order. */
      readonly sums: readonly { readonly bytes: number; readonly crc: number }[];
      next: number;
      /** Of the data at `next`: bytes passed and their checksum. */
      passed: number;
      crc: number;
    };

class GroupScan {
  readonly #ports: ScanPorts;
  readonly #segment: SegmentFile;
  readonly #visit: (group: ScannedGroup) => void;
  readonly #done: (result: ScanResult) => void;
  #salt: SegmentSalt | undefined;
  #window: Uint8Array = new Uint8Array(0);
  #windowAt = 0;
  #phase: Phase = { kind: "header" };
  /** The last group read, when data of its entries was bad: nothing proves yet that it was durable. */
  #unproven: ScannedGroup | undefined;
  /** Of the group that is being read. */
  #position = 0;
  /** What the current step needs next. */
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

  /** Steps while the window has what is needed, then reads on. */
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
      this.#done(this.#end("the file ends"));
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
      if (this.#view() === undefined) this.#done(this.#end("the file ends"));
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

  #end(why: string, shortened = false): ScanResult {
    const unproven = this.#unproven;
    const salt = this.#salt;
    if (unproven !== undefined && !shortened) {
      const { position } = unproven;
      const bad = "bad data of an entry";
      return { kind: "end", position, torn: true, shortened, why: bad, unproven, salt };
    }
    const torn = this.#phase.kind !== "header";
    const position = this.#position;
    return { kind: "end", position, torn, shortened, why, unproven: undefined, salt };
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
        // Behind the end of a recycled segment stand old message bodies, which may say anything.
        if (this.#salt !== undefined && !sameSalt(read.salt, this.#salt)) {
          return this.#end("a group with another salt");
        }
        return { kind: "newer", newer: newerLog(read.version) };
      case "none":
        return this.#end("no group");
      case "valid":
        break;
    }
    const { header } = read;
    if (header.segment !== this.#segment.id) return this.#end("a group of an older epoch");
    if (this.#position === 0) this.#salt = header.salt;
    const salt = must(this.#salt, "a later group follows a first one");
    if (!sameSalt(header.salt, salt)) return this.#end("a group with another salt");
    this.#proveLast(header.number);
    this.#phase = { kind: "directory", header };
    if (header.segmentBytes !== this.#segment.bytes) {
      const why = `the file has ${this.#segment.bytes} bytes and not ${header.segmentBytes}`;
      return this.#end(why, true);
    }
    this.#need(this.#position + HEADER_BYTES, header.directoryBytes);
    return undefined;
  }

  /** Group `number` was begun: the one right before it was durable by then. */
  #proveLast(number: number): void {
    const unproven = this.#unproven;
    if (unproven === undefined || unproven.header.number + 1 !== number) return;
    this.#unproven = undefined;
    this.#visit(unproven);
  }

  #stepDirectory(bytes: Uint8Array, header: GroupHeader): ScanResult | undefined {
    if (this.#ports.crc32(bytes) !== header.directoryCrc) return this.#end("a bad directory");
    const read = decodeDirectory(bytes, header.records);
    if (read.kind === "newer") return { kind: "newer", newer: newerRecord(read.recordKind) };
    if (read.kind === "malformed") return this.#end("a malformed directory");
    const dataPosition = this.#position + HEADER_BYTES + header.directoryBytes;
    const sums: { bytes: number; crc: number }[] = [];
    let dataBytes = 0;
    for (const record of read.records) {
      if (record.kind !== "entry") continue;
      dataBytes += record.dataBytes;
      sums.push({ bytes: record.dataBytes, crc: record.dataCrc });
    }
    if (dataBytes !== header.dataBytes) return this.#end("data of another length");
    const lacking = new Set<number>();
    const group: ScannedGroup = {
      header,
      position: this.#position,
      bytes: groupBytes(header.directoryBytes, header.dataBytes),
      records: read.records,
      dataPosition,
      lacking,
    };
    this.#phase = { kind: "data", group, lacking, sums, next: 0, passed: 0, crc: 0 };
    this.#need(dataPosition, 0);
    return undefined;
  }

  /** `bytes` goes on where the checksum stopped; then as much as the window has is asked for. */
  #stepData(bytes: Uint8Array, phase: Extract<Phase, { kind: "data" }>): ScanResult | undefined {
    if (bytes.length > 0) {
      phase.crc = this.#ports.crc32(bytes, phase.crc);
      phase.passed += bytes.length;
    }
    const at = this.#needAt + bytes.length;
    for (;;) {
      const sum = phase.sums[phase.next];
      if (sum === undefined) return this.#finishGroup(phase.group);
      if (phase.passed < sum.bytes) break;
      if (phase.crc !== sum.crc) phase.lacking.add(phase.next);
      phase.next += 1;
      phase.passed = 0;
      phase.crc = 0;
    }
    const left = must(phase.sums[phase.next], "data is left").bytes - phase.passed;
    const inWindow = this.#windowAt + this.#window.length - at;
    this.#need(at, Math.min(left, inWindow > 0 ? inWindow : WINDOW_BYTES));
    return undefined;
  }

  #finishGroup(group: ScannedGroup): undefined {
    if (group.lacking.size === 0) this.#visit(group);
    else this.#unproven = group;
    this.#position += group.bytes;
    this.#phase = { kind: "header" };
    this.#need(this.#position, HEADER_BYTES);
    return undefined;
  }
}
