/** Locates the body records within a log entry, so that storage can check each of them for corruption. */

import { ByteReader } from "@kqueuey/base";
import { KEY_BYTES } from "../dedup/key-index.ts";
import { BODY_RECORD_PREFIX_BYTES, bodyRecordLength } from "./body-record.ts";
import { COMMAND, COMMAND_HEADER_BYTES, type CommandKind, isJobCommand } from "./command.ts";
import { validateCommand, walkRequestId } from "./command-validation.ts";
import { ENTRY_HEADER_BYTES, readEntryHeader } from "./entry.ts";
import { walkJobCommand } from "./job-command-fields.ts";
import { readDeliver } from "./transfer-commands.ts";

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
    addRecords(entry, at, command, records);
    at += command.length;
  }
  return records;
}

/** Whether a valid command of this kind carries a message body. */
export function carriesBodies(command: Uint8Array, kind: CommandKind): boolean {
  const records: number[] = [];
  addRecords(command, 0, { kind, length: command.length }, records);
  return records.length > 0;
}

/** Returns the CRC-32 stored in the prefix of the record at `at`. */
export function bodyRecordCrc(bytes: Uint8Array, at: number): number {
  return new ByteReader(bytes, at + BODY_RECORD_PREFIX_BYTES - 4).u32();
}

/** Appends the record offsets of the valid command at `start` to `records`. */
function addRecords(
  entry: Uint8Array,
  start: number,
  command: { readonly kind: CommandKind; readonly length: number },
  records: number[],
): void {
  const reader = new ByteReader(entry, start, start + command.length);
  const kind = reader.u8();
  reader.skip(COMMAND_HEADER_BYTES - 1);
  walkRequestId(reader);
  reader.skip(6);
  if (isJobCommand(command.kind)) {
    for (const { offset } of walkJobCommand(command.kind, reader).records) records.push(offset);
    return;
  }
  if (kind === COMMAND.deliver) {
    for (const message of readDeliver(reader).messages) {
      if (message !== undefined) records.push(message.offset);
    }
    return;
  }
  const before = bytesBefore(kind);
  if (before === undefined) return;
  const count = reader.u16();
  for (let i = 0; i < count; i++) {
    reader.skip(before);
    records.push(reader.position);
    reader.skip(bodyRecordLength(entry, reader.position) ?? 0);
  }
}

/** Returns the number of bytes before each record in a send of this kind, or undefined for other commands. */
function bytesBefore(kind: number): number | undefined {
  switch (kind) {
    case COMMAND.send:
      return DELAY_BYTES;
    case COMMAND.sendGrouped:
      return DELAY_BYTES + KEY_BYTES;
    case COMMAND.sendFifo:
      return 2 * KEY_BYTES;
    default:
      return undefined;
  }
}
