/**
 * The payload of a Raft log entry: a batch of commands from many clients with one timestamp. An entry may end with a
 * match vector, which records how much of the log each member had stored when the leader wrote the entry.
 *
 *     u8 version (the highest that any of the commands requires, at least 1)
 *     u8 flags (bit 0: a match vector follows the commands; bit 1: the larger limit on stored request ids applies;
 *       bit 2: the entry ends an outage; bit 3: the entry starts a grace for the leases of workers)
 *     u48 cluster time · u48 wall time · u16 command count
 *     the commands · [u8 member count · for each member (u16 node, u32 incarnation, u48 boot count, u48 match index)]
 *
 * An entry without commands is a time entry: it only advances cluster time.
 */
import type {
  BufferPool,
  ClusterTimeMs,
  Incarnation,
  LogIndex,
  NodeId,
  WallTimeMs,
} from "@kqueuey/base";
import { assert, ByteReader } from "@kqueuey/base";
import { entryVersionOfLevel } from "../level-rules.ts";
import {
  ENTRY_BYTES_MAX,
  ENTRY_COMMANDS_MAX,
  ENTRY_OPERATIONS_MAX,
  LEVEL_MAX,
  MATCH_VECTOR_MAX,
} from "../limits.ts";
import { commandVersion } from "./command-spec.ts";
import { validateCommand } from "./command-validation.ts";

/**
 * The newest entry version that this build supports. A replica that does not support an entry's version stops before
 * applying it instead of diverging from the others.
 */
export const ENTRY_VERSION_MAX: number = entryVersionOfLevel(LEVEL_MAX);
/** The size of the header, which precedes the first command. */
export const ENTRY_HEADER_BYTES = 16;
/** Entry flag: a match vector follows the commands. */
export const FLAG_MATCH_VECTOR = 1;
/**
 * Entry flag: the request ledger (the table of recent request ids) uses its larger size limit. Older versions ignore
 * the flag and use the smaller limit, so entries that were written beside such a version lack it.
 */
export const FLAG_WIDE_WINDOW = 2;
/** Entry flag, from entry version 8: the group was out of service before this entry. See retention-clock.ts. */
export const FLAG_ENDS_OUTAGE = 4;
const OUTAGE_VERSION = 8;
/** Entry flag, from entry version 10: workers could not renew their leases before this entry. See lease-grace.ts. */
export const FLAG_STARTS_GRACE = 8;
const GRACE_VERSION = 10;
const MATCH_BYTES = 18;
const MATCH_VECTOR_BYTES_MAX = 1 + MATCH_VECTOR_MAX * MATCH_BYTES;
/** The leader closes an entry once it has this size, so the command that exceeds it is the entry's last. */
export const ENTRY_BYTES_FULL: number = 256 * 1024;

/**
 * The leader's match index for one member at the time it wrote the entry. Raft uses it to detect a member that restarts
 * with a shorter log than it had acknowledged.
 */
export interface Match {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly boot: number;
  readonly match: LogIndex;
}

/** The match indexes of at most 64 members. */
export type MatchVector = readonly Match[];

/** The metadata that the leader adds to an entry. */
export interface EntryStamp {
  readonly clusterTimeMs: ClusterTimeMs;
  readonly wallTimeMs: WallTimeMs;
  readonly matchVector?: MatchVector | undefined;
  /** Sets `FLAG_ENDS_OUTAGE`, which needs feature level 7. */
  readonly endsOutage?: boolean;
  /** Sets `FLAG_STARTS_GRACE`, which needs feature level 9. */
  readonly startsGrace?: boolean;
  /** Omits `FLAG_WIDE_WINDOW`, as the oldest logs do. A leader that is short of memory sets it. */
  readonly hasNarrowWindow?: boolean;
}

/**
 * Collects encoded commands into the leader's next log entry. While the entry's final size is unknown, they are staged in
 * a reused buffer. A command that makes the entry full is copied straight into the entry's own buffer.
 */
export class EntryBuilder {
  readonly #buffers: BufferPool | undefined;
  #staging: Uint8Array = new Uint8Array(16 * 1024);
  #bytes: Uint8Array = this.#staging;
  #length = ENTRY_HEADER_BYTES;
  #commands = 0;
  #operations = 0;
  #version = 1;

  /** With a pool, each finished entry has one reference, which belongs to the caller. */
  constructor(buffers?: BufferPool) {
    this.#buffers = buffers;
  }

  /** The number of commands appended so far. */
  get commands(): number {
    return this.#commands;
  }

  /** The number of message operations appended so far, at most 4,096. */
  get operations(): number {
    return this.#operations;
  }

  /** The current size of the entry without a match vector. */
  get bytes(): number {
    return this.#length;
  }

  get empty(): boolean {
    return this.#commands === 0;
  }

  /**
   * Copies a validated command into the entry and returns its ordinal. If it does not fit, returns undefined and
   * changes nothing; the caller then finishes this entry and starts the next. Any valid command fits into an empty
   * entry.
   */
  append(command: Uint8Array, operations: number): number | undefined {
    const bytesMax = ENTRY_BYTES_MAX - MATCH_VECTOR_BYTES_MAX;
    if (this.#commands === ENTRY_COMMANDS_MAX || this.#length + command.length > bytesMax)
      return undefined;
    if (this.#operations + operations > ENTRY_OPERATIONS_MAX) return undefined;
    this.#reserve(command.length);
    this.#bytes.set(command, this.#length);
    if (this.#version < ENTRY_VERSION_MAX) {
      this.#version = Math.max(this.#version, commandVersion(command));
    }
    this.#length += command.length;
    this.#operations += operations;
    this.#commands += 1;
    return this.#commands - 1;
  }

  /** Returns the encoded entry, which the caller then owns, and resets the builder. */
  finish(stamp: EntryStamp): Uint8Array {
    const vector = stamp.matchVector ?? [];
    assert(vector.length <= MATCH_VECTOR_MAX, "match vector too long");
    if (vector.length > 0) this.#appendMatchVector(vector);
    const bytes = this.#bytes;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const outage = stamp.endsOutage === true ? FLAG_ENDS_OUTAGE : 0;
    const grace = stamp.startsGrace === true ? FLAG_STARTS_GRACE : 0;
    if (grace !== 0) this.#version = Math.max(this.#version, GRACE_VERSION);
    view.setUint8(0, outage === 0 ? this.#version : Math.max(this.#version, OUTAGE_VERSION));
    this.#version = 1;
    const wide = stamp.hasNarrowWindow === true ? 0 : FLAG_WIDE_WINDOW;
    view.setUint8(1, wide | outage | grace | (vector.length > 0 ? FLAG_MATCH_VECTOR : 0));
    setU48(view, 2, stamp.clusterTimeMs);
    setU48(view, 8, stamp.wallTimeMs);
    view.setUint16(14, this.#commands, true);
    const length = this.#length;
    this.#length = ENTRY_HEADER_BYTES;
    this.#commands = 0;
    this.#operations = 0;
    this.#bytes = this.#staging;
    if (bytes !== this.#staging) return bytes.subarray(0, length);
    const entry = this.#allocate(length);
    entry.set(bytes.subarray(0, length));
    return entry;
  }

  #appendMatchVector(vector: MatchVector): void {
    this.#reserve(1 + vector.length * MATCH_BYTES);
    const view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.byteLength);
    view.setUint8(this.#length, vector.length);
    let at = this.#length + 1;
    for (const match of vector) {
      view.setUint16(at, match.node, true);
      view.setUint32(at + 2, match.incarnation, true);
      setU48(view, at + 6, match.boot);
      setU48(view, at + 12, match.match);
      at += MATCH_BYTES;
    }
    this.#length = at;
  }

  #reserve(more: number): void {
    const needed = this.#length + more;
    if (needed <= this.#bytes.length) return;
    const written = this.#bytes.subarray(0, this.#length);
    if (needed <= ENTRY_BYTES_FULL) {
      this.#staging = new Uint8Array(Math.min(2 * needed, ENTRY_BYTES_FULL));
      this.#bytes = this.#staging;
    } else {
      // Doubling keeps the cost linear for a caller that continues to append to a full entry.
      const spare = this.#bytes === this.#staging ? MATCH_VECTOR_BYTES_MAX : needed;
      this.#bytes = this.#allocate(needed + spare);
    }
    this.#bytes.set(written);
  }

  #allocate(length: number): Uint8Array {
    return this.#buffers?.allocate(length) ?? new Uint8Array(length);
  }
}

function setU48(view: DataView, at: number, value: number): void {
  assert(value >= 0 && value < 0x1_0000_0000_0000, "u48 out of range");
  view.setUint32(at, value % 0x1_0000_0000, true);
  view.setUint16(at + 4, Math.floor(value / 0x1_0000_0000), true);
}

/** The decoded header of an entry. */
export interface EntryHeader {
  readonly version: number;
  readonly clusterTimeMs: ClusterTimeMs;
  readonly wallTimeMs: WallTimeMs;
  readonly commands: number;
}

/** Whether this build can apply entries of the given version. */
export function isKnownVersion(version: number): boolean {
  return version >= 1 && version <= ENTRY_VERSION_MAX;
}

/** Decodes the header of an entry. Returns undefined if the data is too short. */
export function readEntryHeader(data: Uint8Array): EntryHeader | undefined {
  const reader = new ByteReader(data);
  const version = reader.u8();
  reader.skip(1);
  const clusterTimeMs = reader.u48() as ClusterTimeMs;
  const wallTimeMs = reader.u48() as WallTimeMs;
  const commands = reader.u16();
  return reader.ok ? { version, clusterTimeMs, wallTimeMs, commands } : undefined;
}

/**
 * Returns the entry's match vector, which the caller passes to Raft when the entry is appended or applied. Returns
 * undefined if the entry has none, is malformed or has an unknown version.
 */
export function readMatchVector(data: Uint8Array): MatchVector | undefined {
  if (((data[1] ?? 0) & FLAG_MATCH_VECTOR) === 0) return undefined;
  const header = readEntryHeader(data);
  if (header === undefined || !isKnownVersion(header.version)) return undefined;
  let at = ENTRY_HEADER_BYTES;
  for (let i = 0; i < header.commands; i++) {
    const command = validateCommand(data, at);
    if (!command.ok) return undefined;
    at += command.length;
  }
  return decodeMatchVector(new ByteReader(data, at));
}

/** Decodes a match vector. Returns undefined if it is malformed. */
export function decodeMatchVector(reader: ByteReader): MatchVector | undefined {
  const count = reader.u8();
  const vector: Match[] = [];
  for (let i = 0; i < count && reader.ok; i++) {
    vector.push({
      node: reader.u16() as NodeId,
      incarnation: reader.u32() as Incarnation,
      boot: reader.u48(),
      match: reader.u48() as LogIndex,
    });
  }
  return reader.ok && count <= MATCH_VECTOR_MAX ? vector : undefined;
}
