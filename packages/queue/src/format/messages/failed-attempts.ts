/**
 * The failed attempts of one message. They have two forms:
 *
 * - The *encoded* form is part of checkpoints, commands and history records. It has every reason in full.
 * - The *packed* form exists only in memory. It is a string with two bytes in each character, because a string is
 *   V8's smallest container for bytes. The reasons of one job usually differ only in ids and times, so an older reason
 *   is stored as its difference from a newer one. The newest attempt always has its whole reason.
 *
 *     encoded  u8 count · attempts, oldest first, each: u32 number · u48 time · text reason
 *     packed   u8 count · attempts, newest first, each: varint number · u48 time · u16 size and distance
 *              · reason or difference
 *
 * Packing loses nothing, and no replicated decision may depend on the size of the packed form.
 */
import {
  assert,
  ByteReader,
  ByteWriter,
  decodeUtf8,
  encodeUtf8Transiently,
  must,
} from "@kqueuey/base";
import { ATTEMPTS_MAX, FAILURE_BYTES_MAX } from "../limits.ts";
import { applyDifference, beginsAlike, tryWriteDifference } from "./byte-difference.ts";

/** One failed attempt. */
export interface Attempt {
  /** The receive count of the attempt. */
  readonly number: number;
  /** In wall-clock ms. */
  readonly failedAtMs: number;
  readonly failure: string;
  /** Set if a redrive has since reset the message's receive count, from feature level 10. */
  readonly isBeforeRedrive?: true;
}

/** The packed form of up to `ATTEMPTS_MAX` attempts. It is empty if there are none. */
export type PackedAttempts = string;

/** One attempt whose reason has not been decoded. */
interface Row {
  /** It includes `IS_BEFORE_REDRIVE`. */
  readonly number: number;
  readonly failedAtMs: number;
  /** How many attempts newer the base of the difference is, or 0 if `bytes` is the whole reason in UTF-8. */
  distance: number;
  bytes: Uint8Array;
}

/** Added to the number of an attempt if `isBeforeRedrive` is set. */
const IS_BEFORE_REDRIVE = 2 ** 31;
/** A reason is compared with this many newer ones, so that a job that alternates between errors also packs well. */
const DISTANCE_MAX = 3;
/** The size of a packed reason has this many bits, and the distance has the others. */
const SIZE_BITS = 12;
const ROW_BYTES_MAX = 5 + 6 + 2 + FAILURE_BYTES_MAX;

/** Scratch space for the packed bytes that are being read, for those being written, and for restored reasons. */
const input = new Uint8Array(2 + ATTEMPTS_MAX * ROW_BYTES_MAX);
const output = new ByteWriter(input.length);
const restored = new ByteWriter(input.length);

/** Adds the newest attempt, and drops the oldest one if there are too many. */
export function withAttempt(
  packed: PackedAttempts,
  { number, failedAtMs, failure }: Omit<Attempt, "isBeforeRedrive">,
): PackedAttempts {
  const reason = encodeUtf8Transiently(failure);
  assert(reason.length <= FAILURE_BYTES_MAX, "a failure reason must have been validated");
  const rows = readRows(packed, ATTEMPTS_MAX - 1);
  beginOutput(rows.length + 1);
  writeRow({ number, failedAtMs, distance: 0, bytes: reason });
  let distance = 0;
  for (const row of rows) {
    distance += 1;
    const isCandidate = row.distance === 0 && distance <= DISTANCE_MAX;
    if (!isCandidate || !tryWriteAsDifference(row, reason, distance)) writeRow(row);
  }
  return outputAsString();
}

/** Sets `isBeforeRedrive` in every attempt. */
export function markBeforeRedrive(packed: PackedAttempts): PackedAttempts {
  if (packed === "") return "";
  beginOutput(countAttempts(packed));
  for (const row of readRows(packed))
    writeRow({ ...row, number: (row.number % IS_BEFORE_REDRIVE) + IS_BEFORE_REDRIVE });
  return outputAsString();
}

/** Returns the number of attempts. */
export function countAttempts(packed: PackedAttempts): number {
  return packed === "" ? 0 : packed.charCodeAt(0) & 0xff;
}

/** Returns the memory of the packed form, without the header of its string. */
export function packedBytes(packed: PackedAttempts): number {
  return 2 * packed.length;
}

/** Returns the newest attempt, if there is one. */
export function lastAttempt(packed: PackedAttempts): Attempt | undefined {
  const row = packed === "" ? undefined : readRows(packed, 1)[0];
  return row && decodeRow(row);
}

/** Returns whether `failure` is the reason of the newest attempt. Unlike `lastAttempt`, it unpacks nothing. */
export function isLastFailure(packed: PackedAttempts, failure: string): boolean {
  if (packed === "") return false;
  // The reason follows the count, the varint of the number, the time and the size.
  let at = 1;
  while (byteAt(packed, at) >= 0x80) at += 1;
  at += 1 + 6 + 2;
  const size = byteAt(packed, at - 2) | (byteAt(packed, at - 1) << 8);
  const reason = encodeUtf8Transiently(failure);
  if (reason.length !== size) return false;
  for (let i = 0; i < size; i++) if (reason[i] !== byteAt(packed, at + i)) return false;
  return true;
}

function byteAt(packed: PackedAttempts, at: number): number {
  return (packed.charCodeAt(at >>> 1) >>> (8 * (at & 1))) & 0xff;
}

/** Returns all attempts, oldest first. */
export function unpackAttempts(packed: PackedAttempts): Attempt[] {
  return restoreRows(packed).map(decodeRow);
}

/** Appends the encoded form. */
export function encodeAttempts(writer: ByteWriter, packed: PackedAttempts): void {
  if (packed === "") {
    writer.u8(0);
    return;
  }
  const rows = restoreRows(packed);
  writer.u8(rows.length);
  for (const { number, failedAtMs, bytes } of rows) {
    writer.u32(number);
    writer.u48(failedAtMs);
    writer.blob(bytes);
  }
}

/** Reads the encoded form, and packs it exactly as `withAttempt` would. Invalid fields fail the reader. */
export function decodeAttempts(reader: ByteReader): PackedAttempts {
  const count = reader.u8();
  if (count === 0) return "";
  if (count > ATTEMPTS_MAX) reader.fail();
  const rows: Row[] = [];
  while (rows.length < count && reader.ok) {
    const row = {
      number: reader.u32(),
      failedAtMs: reader.u48(),
      distance: 0,
      bytes: reader.blob(),
    };
    if (row.bytes.length > FAILURE_BYTES_MAX || decodeUtf8(row.bytes) === undefined) reader.fail();
    rows.push(row);
  }
  if (!reader.ok) return "";
  beginOutput(count);
  for (let index = count - 1; index >= 0; index--) packRow(rows, index);
  return outputAsString();
}

/** Builds an attempt from the fields of the encoded form. */
export function attemptOf(stored: number, failedAtMs: number, failure: string): Attempt {
  const attempt = { number: stored % IS_BEFORE_REDRIVE, failedAtMs, failure };
  return stored < IS_BEFORE_REDRIVE ? attempt : { isBeforeRedrive: true, ...attempt };
}

/** Writes one of `rows`, which are oldest first, as its difference from the nearest newer row that resembles it. */
function packRow(rows: readonly Row[], index: number): void {
  const row = must(rows[index], "the attempt to pack");
  for (let distance = 1; distance <= DISTANCE_MAX; distance++) {
    const base = rows[index + distance];
    if (base !== undefined && tryWriteAsDifference(row, base.bytes, distance)) return;
  }
  writeRow(row);
}

function tryWriteAsDifference(row: Row, base: Uint8Array, distance: number): boolean {
  if (distance > 1 && !beginsAlike(row.bytes, base)) return false;
  const start = output.length;
  writeHeader(row, 0);
  const differenceAt = output.length;
  const isWritten = tryWriteDifference(output, row.bytes, base);
  if (isWritten)
    output.setU16(differenceAt - 2, output.length - differenceAt + (distance << SIZE_BITS));
  else output.truncate(start);
  return isWritten;
}

function beginOutput(count: number): void {
  output.truncate(0);
  output.u8(count);
}

function writeRow(row: Row): void {
  writeHeader(row, row.bytes.length + (row.distance << SIZE_BITS));
  output.raw(row.bytes);
}

function writeHeader({ number, failedAtMs }: Row, sizeAndDistance: number): void {
  output.varint(number);
  output.u48(failedAtMs);
  output.u16(sizeAndDistance);
}

function outputAsString(): PackedAttempts {
  // The last byte is left out if it does not complete a character.
  output.u8(0);
  const bytes = output.view();
  // V8 passes the elements of a plain array as arguments several times faster than those of a typed array.
  const codes = new Array<number>(bytes.length >>> 1);
  for (let at = 0; at < codes.length; at++)
    codes[at] = (bytes[2 * at] ?? 0) | ((bytes[2 * at + 1] ?? 0) << 8);
  return String.fromCharCode(...codes);
}

/** Returns up to `countMax` rows, newest first. Their bytes are valid until the next call. */
function readRows(packed: PackedAttempts, countMax: number = ATTEMPTS_MAX): Row[] {
  const count = Math.min(countAttempts(packed), countMax);
  const length = Math.min(packed.length, 1 + ((count * ROW_BYTES_MAX) >>> 1));
  for (let at = 0; at < length; at++) {
    const code = packed.charCodeAt(at);
    input[2 * at] = code;
    input[2 * at + 1] = code >>> 8;
  }
  const reader = new ByteReader(input, 1);
  const rows: Row[] = [];
  while (rows.length < count) {
    const number = reader.varint();
    const failedAtMs = reader.u48();
    const sizeAndDistance = reader.u16();
    const bytes = reader.raw(sizeAndDistance % (1 << SIZE_BITS));
    rows.push({ number, failedAtMs, distance: sizeAndDistance >>> SIZE_BITS, bytes });
  }
  return rows;
}

/** Returns all rows with their whole reasons, oldest first. Their bytes are valid until the next call. */
function restoreRows(packed: PackedAttempts): Row[] {
  const rows = readRows(packed);
  restored.truncate(0);
  for (const [index, row] of rows.entries()) {
    if (row.distance === 0) continue;
    const start = restored.length;
    applyDifference(restored, row.bytes, must(rows[index - row.distance], "a newer attempt").bytes);
    row.bytes = restored.view(start);
    row.distance = 0;
  }
  return rows.reverse();
}

function decodeRow({ number, failedAtMs, bytes }: Row): Attempt {
  return attemptOf(number, failedAtMs, must(decodeUtf8(bytes), "a failure reason in UTF-8"));
}
