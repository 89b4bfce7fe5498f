/** Locates the body records within a log entry, so that storage can check each of them for corruption. */

import { ByteReader } from "@kqueuey/base";
import { COMMAND, type CommandKind, fieldsOffset } from "../commands/command.ts";
import { batchRowCount } from "../messages/batch-record.ts";
import { BODY_RECORD_PREFIX_BYTES } from "../messages/body-record.ts";
import { commandSpec } from "./command-spec.ts";
import { validateCommand } from "./command-validation.ts";
import { ENTRY_HEADER_BYTES, readEntryHeader } from "./entry.ts";

/** The frequent commands that hold no contents of messages outside body records. */
const PLAIN_COMMANDS: ReadonlySet<CommandKind> = new Set([
  "send",
  "sendBatch",
  "receive",
  "extend",
  "release",
  "tombstone",
  "tombstoneRanges",
]);

/** The sends whose messages can have a message group, a priority or both. */
const UNORDERED_SENDS: ReadonlySet<number> = new Set([
  COMMAND.sendGrouped,
  COMMAND.sendFifo,
  COMMAND.sendJobs,
  COMMAND.sendFifoJobs,
  COMMAND.sendKeyed,
]);

/**
 * Returns the offsets of the entry's body records in ascending order, or undefined if the entry is malformed. The
 * contents of the records are not read, so corruption inside them does not affect the result.
 */
export function bodyRecordsOf(entry: Uint8Array): readonly number[] | undefined {
  return locateRecords(entry, undefined);
}

/** Counts the messages in an intact entry. Returns undefined if it may also hold results, excerpts or the like. */
export function countBodies(entry: Uint8Array): number | undefined {
  return locateRecords(entry, PLAIN_COMMANDS)?.reduce(
    (sum, at) => sum + Math.max(1, batchRowCount(entry, at)),
    0,
  );
}

/** Whether the entry has a send whose messages are often delivered out of the order of the log. */
export function hasUnorderedSend(entry: Uint8Array): boolean {
  const reader = new ByteReader(entry);
  reader.skip(ENTRY_HEADER_BYTES);
  for (let left = readEntryHeader(entry)?.commands ?? 0; left > 0 && reader.ok; left--) {
    if (UNORDERED_SENDS.has(reader.u8())) return true;
    reader.skip(reader.u32());
  }
  return false;
}

function locateRecords(
  entry: Uint8Array,
  allowed: ReadonlySet<CommandKind> | undefined,
): readonly number[] | undefined {
  const header = readEntryHeader(entry);
  if (header === undefined) return undefined;
  const records: number[] = [];
  let at = ENTRY_HEADER_BYTES;
  for (let i = 0; i < header.commands; i++) {
    const command = validateCommand(entry, at);
    if (!command.ok || allowed?.has(command.kind) === false) return undefined;
    const { bodies } = commandSpec(entry, at);
    if (bodies !== "none") {
      const fields = new ByteReader(entry, fieldsOffset(entry, at), at + command.length);
      records.push(...bodies.locate(fields));
    }
    at += command.length;
  }
  return records;
}

/** Returns the CRC-32 stored in the prefix of the record at `at`. */
export function bodyRecordCrc(bytes: Uint8Array, at: number): number {
  return new ByteReader(bytes, at + BODY_RECORD_PREFIX_BYTES - 4).u32();
}
