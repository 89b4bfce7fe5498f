/** Locates the body records within a log entry, so that storage can check each of them for corruption. */
import { ByteReader } from "@kqueuey/base";
import { KEY_BYTES } from "../dedup/key-index.ts";
import { BODY_RECORD_PREFIX_BYTES, bodyRecordLength } from "./body-record.ts";
import { COMMAND, COMMAND_HEADER_BYTES } from "./command.ts";
import { validateCommand, walkRequestId } from "./command-validation.ts";
import { ENTRY_HEADER_BYTES, readEntryHeader } from "./entry.ts";

/** The size of the fields of an `accept` between its queue id and its record. */
const ACCEPT_BYTES = 6 + 8 + 6 + 6 + 4 + 6 + 6;
const DELAY_BYTES = 4;

/**
 * Returns the offsets of the entry's body records in ascending order, or undefined if the entry is malformed. The
 * contents of the records are not read, so corruption inside them does not affect the result.
 */
export function bodyRecordsOf(entry: Uint8Array): readonly number[] | undefined {
  const header = readEntryHeader(entry);
  if (header === undefined) return undefined;
  const records: number[] = [];
  let at = ENTRY_HEADER_BYTES;
  for (let i = 0; i < header.commands; i++) {
    const command = validateCommand(entry, at);
    if (!command.ok) return undefined;
    addRecords(entry, at, records);
    at += command.length;
  }
  return records;
}

/** Returns the CRC-32 stored in the prefix of the record at `at`. */
export function bodyRecordCrc(bytes: Uint8Array, at: number): number {
  return new ByteReader(bytes, at + BODY_RECORD_PREFIX_BYTES - 4).u32();
}

/** Appends the record offsets of the valid command at `start` to `records`. */
function addRecords(entry: Uint8Array, start: number, records: number[]): void {
  const reader = new ByteReader(entry, start);
  const kind = reader.u8();
  reader.skip(COMMAND_HEADER_BYTES - 1);
  walkRequestId(reader);
  reader.skip(6);
  const before = bytesBefore(kind);
  if (before === undefined) return;
  const count = kind === COMMAND.accept ? 1 : reader.u16();
  for (let i = 0; i < count; i++) {
    reader.skip(before);
    records.push(reader.position);
    reader.skip(bodyRecordLength(entry, reader.position) ?? 0);
  }
}

/** Returns the number of bytes before each record in a command of this kind, or undefined if it has no records. */
function bytesBefore(kind: number): number | undefined {
  switch (kind) {
    case COMMAND.send:
      return DELAY_BYTES;
    case COMMAND.sendGrouped:
      return DELAY_BYTES + KEY_BYTES;
    case COMMAND.sendFifo:
      return 2 * KEY_BYTES;
    case COMMAND.accept:
      return ACCEPT_BYTES;
    default:
      return undefined;
  }
}
