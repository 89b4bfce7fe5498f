/**
 * The commands that store a batch with deduplication keys in a standard queue or topic. They need feature level 8.
 *
 *     sendKeyed, publishKeyed  16 bytes marker · u48 `newFrom`, or 0 · parts until the end of the command
 *
 * A *part* is a complete send or publish for the same queue. Each has its own request id and retry record, so it makes
 * no difference to a retry or a duplicate whether a part was first stored here or as a command of its own.
 *
 * The *marker* is a hash that is equal for all attempts of the call. Its retry record holds `newFrom`, the queue's next
 * sequence number at the first attempt. A key whose message has a lower number belongs to another call.
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import type { QueueId } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { COMMAND_OPERATIONS_MAX, ENTRY_OPERATIONS_MAX } from "../limits.ts";
import {
  COMMAND,
  COMMAND_HEADER_BYTES,
  fieldsOffset,
  NO_REQUEST_ID,
  REQUEST_HASH,
} from "./command.ts";
import { begin, end } from "./command-encoders.ts";

/** The fields of a `sendKeyed` or a `publishKeyed`. */
export interface KeyedBatchCommand {
  readonly queueId: QueueId;
  readonly isPublish: boolean;
  readonly marker: Uint8Array;
  /** The leader sets this for a retry, because the marker may have left the replicated state. */
  readonly newFrom?: number | undefined;
  readonly parts: readonly Uint8Array[];
}

const ID_BYTES = 6;
/** The size of the fields that precede the parts. */
const HEAD_BYTES = KEY_BYTES + ID_BYTES;

/** Whether a command is a `sendKeyed` or a `publishKeyed`. */
export function isKeyedBatch(command: Uint8Array): boolean {
  return command[0] === COMMAND.sendKeyed || command[0] === COMMAND.publishKeyed;
}

/** Encodes a `sendKeyed` or a `publishKeyed`. */
export function encodeKeyedBatch(batch: KeyedBatchCommand): Uint8Array {
  const writer = new ByteWriter(batch.parts.reduce((sum, { length }) => sum + length, 64));
  const kind = batch.isPublish ? COMMAND.publishKeyed : COMMAND.sendKeyed;
  const start = begin(writer, kind, NO_REQUEST_ID, batch.queueId);
  writer.raw(batch.marker);
  writer.u48(batch.newFrom ?? 0);
  for (const part of batch.parts) writer.raw(part);
  end(writer, start);
  return writer.view();
}

/** Decodes a valid keyed batch, apart from `newFrom`. The result shares memory with the command. */
export function decodeKeyedBatch(command: Uint8Array): KeyedBatchCommand {
  const reader = new ByteReader(command, fieldsOffset(command) - ID_BYTES);
  const queueId = reader.u48() as QueueId;
  const marker = reader.raw(KEY_BYTES);
  reader.skip(ID_BYTES);
  const parts: Uint8Array[] = [];
  while (reader.remaining > 0) parts.push(command.subarray(skipPart(reader), reader.position));
  return { queueId, isPublish: command[0] === COMMAND.publishKeyed, marker, parts };
}

/** Returns the parts of a valid keyed batch. Any other command is its own only part. */
export function partsOf(command: Uint8Array): readonly Uint8Array[] {
  return isKeyedBatch(command) ? decodeKeyedBatch(command).parts : [command];
}

/** Advances past a part, and returns the offset at which it starts. */
export function skipPart(reader: ByteReader): number {
  const start = reader.position;
  reader.skip(1);
  reader.skip(reader.u32());
  return start;
}

/** Returns the number of messages of the valid part at `start`. */
export function countInPart(bytes: Uint8Array, start = 0): number {
  const at = fieldsOffset(bytes, start);
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
}

/**
 * Validates the fields of a keyed batch and returns its operations. `walkPart` does the same for the fields of one
 * part, and must fail their reader if the batch cannot have a part of that kind.
 */
export function walkKeyedBatch(
  reader: ByteReader,
  walkPart: (kindByte: number, fields: ByteReader) => number,
): number {
  const { bytes } = reader;
  const queueId = new ByteReader(bytes, reader.position - ID_BYTES).u48();
  reader.skip(HEAD_BYTES);
  let [messages, operations] = [0, 1];
  while (reader.ok && reader.remaining > 0) {
    const start = skipPart(reader);
    if (!reader.ok) break;
    const part = new ByteReader(bytes, start + COMMAND_HEADER_BYTES, reader.position);
    if (part.u8() !== REQUEST_HASH) part.fail();
    part.skip(KEY_BYTES);
    if (part.u48() !== queueId) part.fail();
    operations += walkPart(bytes[start] ?? 0, part);
    messages += countInPart(bytes, start);
    if (!part.ok || part.remaining > 0 || messages > COMMAND_OPERATIONS_MAX) reader.fail();
  }
  return Math.min(operations, ENTRY_OPERATIONS_MAX);
}
