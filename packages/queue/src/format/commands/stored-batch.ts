/**
 * The stored batch: the `sendBatch` command of feature level 6, which stores a packed send without an object or a
 * checksum per message. Its messages have the queue's default delay, and neither a message group nor job options.
 *
 *     u16 message count · until all messages are covered: (n rows · a batch record of n messages)
 *     row: u8 size class of the message's ordinary record · u8 ordinal within the batch record · u8 n · u8 0xff
 *
 * The index refers to such a message by the offset of its row. No record is long enough for the fourth byte of its
 * length to be 0xff, so the bytes at an offset show whether they are a row or a record.
 *
 * Validation and the state machine read only the rows and the length of each record. As with ordinary records, corrupt
 * record contents therefore do not change the effect of the log entry.
 */
import { type ByteReader, ByteWriter, type Crc32 } from "@kqueuey/base";
import { BODY_RECORD_BYTES_MAX, COMMAND_OPERATIONS_MAX } from "../limits.ts";
import {
  BatchRecord,
  encodeBatchRecord,
  expandedBytes,
  type PackedColumn,
} from "../messages/batch-record.ts";
import { bodyRecordLength, NO_MD5, walkBodyRecord } from "../messages/body-record.ts";
import { sizeClassOf } from "../messages/size-class.ts";
import { COMMAND, type PackedSendCommand } from "./command.ts";
import { begin, end } from "./command-encoders.ts";

/** The size of a row. Two messages whose offsets differ by this much are neighbours in one batch record. */
export const BATCH_ROW_BYTES = 4;
/**
 * The maximum size of the bodies and metadata in a batch record with more than one message. It bounds what is lost if
 * the same record is corrupt on every replica.
 */
const RECORD_CONTENT_BYTES_MAX = 16 * 1024;
const RECORD_MESSAGES_MAX = 255;
const ROW_MARK = 0xff;
/** The size class of the largest body record. */
const SIZE_CLASS_MAX = sizeClassOf(BODY_RECORD_BYTES_MAX);

/** A packed send whose messages may have attributes and trace headers. */
export interface SendBatchCommand extends PackedSendCommand {
  /** A valid metadata item (see batch-record.ts) for each message. */
  readonly metadata?: PackedColumn | undefined;
}

/** Appends a `sendBatch`. */
export function encodeSendBatch(writer: ByteWriter, command: SendBatchCommand, crc32: Crc32): void {
  const { lengths, metadata } = command;
  const start = begin(writer, COMMAND.sendBatch, command.requestId, command.queueId);
  writer.u16(lengths.length);
  const head = recordHead(command);
  let bodyEnd = 0;
  let itemEnd = 0;
  for (let from = 0, to = 0; from < lengths.length; from = to) {
    to = recordEnd(command, from);
    const bodyStart = bodyEnd;
    const itemStart = itemEnd;
    for (let i = from; i < to; i++) {
      const bodyBytes = lengths[i] ?? 0;
      const itemBytes = metadata?.lengths[i] ?? 0;
      const sizeClass = sizeClassOf(expandedBytes(head.length, itemBytes, bodyBytes));
      writer.u32((sizeClass | ((i - from) << 8) | ((to - from) << 16) | (ROW_MARK << 24)) >>> 0);
      bodyEnd += bodyBytes;
      itemEnd += itemBytes;
    }
    const bodies = {
      bytes: command.bodies.subarray(bodyStart, bodyEnd),
      lengths: lengths.subarray(from, to),
    };
    const items = metadata && {
      bytes: metadata.bytes.subarray(itemStart, itemEnd),
      lengths: metadata.lengths.subarray(from, to),
    };
    encodeBatchRecord(writer, { head, bodies, metadata: items }, crc32);
  }
  end(writer, start);
}

/** Advances past the fields of a `sendBatch` and returns its message count. Adds its records' offsets to `records`. */
export function walkSendBatch(reader: ByteReader, records?: number[]): number {
  const { bytes } = reader;
  const count = reader.u16();
  if (count === 0 || count > COMMAND_OPERATIONS_MAX) reader.fail();
  for (let left = count; left > 0 && reader.ok;) {
    const first = reader.position;
    const rows = rowsOfRecord(bytes, first);
    if (rows === 0 || rows > left || !areRowsValid(bytes, first, rows)) reader.fail();
    reader.skip(rows * BATCH_ROW_BYTES);
    records?.push(reader.position);
    walkBodyRecord(reader);
    left -= rows;
  }
  return count;
}

/** Returns the size class that the row at `at` states. */
export function rowSizeClass(bytes: Uint8Array, at: number): number {
  return bytes[at] ?? 0;
}

/** Returns the position of the row after the one at `at` in a valid command, or the command's end after its last row. */
export function nextRow(bytes: Uint8Array, at: number): number {
  const next = at + BATCH_ROW_BYTES;
  return bytes[next + 3] === ROW_MARK ? next : next + (bodyRecordLength(bytes, next) ?? 0);
}

/** Returns the position of the batch record to which the row at `at` belongs, or undefined if no row is there. */
export function batchRecordOffset(bytes: Uint8Array, at: number): number | undefined {
  if (bytes[at + 3] !== ROW_MARK) return undefined;
  const rowsLeft = rowsOfRecord(bytes, at) - (bytes[at + 1] ?? 0);
  return rowsLeft > 0 ? at + rowsLeft * BATCH_ROW_BYTES : undefined;
}

/**
 * Returns the messages of `count` consecutive rows, the first of which is at `at`: one message as an ordinary record,
 * and several as a batch record. Returns undefined if the rows do not match a well-formed batch record. The result may
 * have a new checksum, so the caller must have verified the stored one.
 */
export function extractMessages(
  bytes: Uint8Array,
  at: number,
  count: number,
  crc32: Crc32,
): Uint8Array | undefined {
  const start = batchRecordOffset(bytes, at);
  if (start === undefined) return undefined;
  const length = bodyRecordLength(bytes, start) ?? 0;
  if (start + length > bytes.length) return undefined;
  const batch = BatchRecord.read(bytes.subarray(start, start + length));
  const from = bytes[at + 1] ?? 0;
  if (batch?.count !== rowsOfRecord(bytes, at) || from + count > batch.count) return undefined;
  return count === 1 ? batch.expand(from, crc32) : batch.slice(from, from + count, crc32);
}

function recordHead({ sentAtMs, sender }: SendBatchCommand): Uint8Array {
  const writer = new ByteWriter(64);
  writer.u48(sentAtMs);
  writer.raw(NO_MD5);
  writer.u8(0);
  writer.text(sender);
  return writer.take();
}

/** Returns the message after the last one of the batch record that starts with message `from`. */
function recordEnd({ lengths, metadata }: SendBatchCommand, from: number): number {
  const limit = Math.min(lengths.length, from + RECORD_MESSAGES_MAX);
  let bytes = 0;
  for (let i = from; i < limit; i++) {
    bytes += (lengths[i] ?? 0) + (metadata?.lengths[i] ?? 0);
    if (bytes > RECORD_CONTENT_BYTES_MAX && i > from) return i;
  }
  return limit;
}

/** Returns the number of messages in the batch record to which the row at `at` belongs. */
function rowsOfRecord(bytes: Uint8Array, at: number): number {
  return bytes[at + 2] ?? 0;
}

function areRowsValid(bytes: Uint8Array, first: number, rows: number): boolean {
  for (let i = 0, at = first; i < rows; i++, at += BATCH_ROW_BYTES) {
    const sizeClass = rowSizeClass(bytes, at);
    if (sizeClass === 0 || sizeClass > SIZE_CLASS_MAX) return false;
    if (bytes[at + 1] !== i || bytes[at + 2] !== rows || bytes[at + 3] !== ROW_MARK) return false;
  }
  return true;
}
