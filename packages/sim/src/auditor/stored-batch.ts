/**
 * Decodes stored batches for the auditor. A message's size is computed from its contents and not taken from its row, so
 * the auditor does not depend on the size class that the encoder wrote.
 */
import { ByteReader, decodeUtf8 } from "@kqueuey/base";
import { PADDING } from "../workload/response.ts";
import type { LocatedBody } from "./located-body.ts";

const ROW_BYTES = 4;
const ROW_MARK = 0xff;
/** The length, checksum, send time and digest of a record. */
const BYTES_BEFORE_FLAGS = 4 + 4 + 6 + 16;
const HAS_METADATA = 64;

/** Decodes the fields of a `sendBatch` command. */
export function readStoredBatch(data: Uint8Array, reader: ByteReader): LocatedBody[] {
  const count = reader.u16();
  const messages: LocatedBody[] = [];
  while (messages.length < count && reader.ok) {
    while (reader.ok && isRow(data, reader.position)) {
      messages.push(messageOfRow(data, reader.position));
      reader.skip(ROW_BYTES);
    }
    reader.skip(4 + reader.u32());
  }
  return messages;
}

/** Whether the message at `offset` of an entry is part of a stored batch. */
export function isRow(data: Uint8Array, offset: number): boolean {
  return data[offset + 3] === ROW_MARK;
}

/** Decodes the message whose row is at `offset` of an entry. */
export function messageOfRow(data: Uint8Array, offset: number): LocatedBody {
  const [, ordinal = 0, rows = 0] = data.subarray(offset, offset + ROW_BYTES);
  const record = new ByteReader(data.subarray(offset + (rows - ordinal) * ROW_BYTES));
  record.skip(BYTES_BEFORE_FLAGS);
  const hasMetadata = (record.u8() & HAS_METADATA) !== 0;
  record.text();
  const headBytes = record.position;
  const length = record.u8();
  const bodyEnds = Array.from({ length }, () => record.u32());
  const itemEnds = Array.from({ length }, () => (hasMetadata ? record.u32() : 0));
  const lengthIn = (ends: readonly number[]): number =>
    Math.max(0, (ends[ordinal] ?? 0) - (ends[ordinal - 1] ?? 0));
  record.skip((itemEnds.at(-1) ?? 0) + (bodyEnds[ordinal - 1] ?? 0));
  const [body = ""] = (decodeUtf8(record.raw(lengthIn(bodyEnds))) ?? "").split(PADDING, 1);
  // An ordinary record has the item's flags in its head, and has an attribute count even if the item is empty.
  const bytes = headBytes + Math.max(1, lengthIn(itemEnds) - 1) + lengthIn(bodyEnds);
  return { body, bytes, offset };
}
