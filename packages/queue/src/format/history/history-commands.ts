/**
 * The commands that add details to a history. They need feature level 6.
 *
 *     storeExcerpts  u48 chunk · u16 index of the first record · for each record: u16 length · excerpt
 *     storeTraces    u16 count · for each lease: u48 sequence · u48 token · text stack trace
 */
import { type ByteReader, type ByteWriter, decodeUtf8 } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID, type QueueCommand } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { QueueId } from "../ids.ts";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";
import { EXCERPT_BYTES_MAX, writeExcerpt } from "./excerpt.ts";

/** The maximum size of a stack trace in UTF-8. */
export const STACK_BYTES_MAX = 2_048;

/** Identifies the first record of a chunk that has no excerpt. */
export interface ExcerptTarget {
  readonly queueId: QueueId;
  readonly chunk: number;
  readonly first: number;
}

interface LeaseTrace {
  readonly sequence: number;
  readonly token: number;
  readonly stack: string;
}

/** Appends a `storeExcerpts` for the body records of consecutive history records. */
export function encodeStoreExcerpts(
  writer: ByteWriter,
  target: ExcerptTarget,
  records: readonly Uint8Array[],
  keepsMetadata = false,
): void {
  const start = begin(writer, COMMAND.storeExcerpts, NO_REQUEST_ID, target.queueId);
  writer.u48(target.chunk);
  writer.u16(target.first);
  for (const record of records) {
    const at = writer.length;
    writer.u16(0);
    writeExcerpt(writer, record, keepsMetadata);
    writer.setU16(at, writer.length - at - 2);
  }
  end(writer, start);
}

/** Walks a `storeExcerpts`, and returns the number of its excerpts. */
export function walkStoreExcerpts(reader: ByteReader): number {
  reader.skip(8);
  const count = countExcerpts(reader);
  if (count < 1 || count > COMMAND_OPERATIONS_MAX) reader.fail();
  return count;
}

/** Counts the excerpts up to the end of the reader. An invalid length fails the reader. */
export function countExcerpts(reader: ByteReader): number {
  let count = 0;
  for (; reader.remaining > 0; count++) {
    const length = reader.u16();
    if (length > EXCERPT_BYTES_MAX) reader.fail();
    reader.skip(length);
  }
  return count;
}

/** Appends a `storeTraces`, which stores the stack traces of attempts that are about to be reported as failed. */
export function encodeStoreTraces(
  writer: ByteWriter,
  command: QueueCommand & { readonly leases: readonly LeaseTrace[] },
): void {
  const start = begin(writer, COMMAND.storeTraces, command.requestId, command.queueId);
  writer.u16(command.leases.length);
  for (const { sequence, token, stack } of command.leases) {
    writer.u48(sequence);
    writer.u48(token);
    writer.text(stack);
  }
  end(writer, start);
}

/** Reads the fields of a `storeTraces`. Invalid fields fail the reader. */
export function readStoreTraces(reader: ByteReader): LeaseTrace[] {
  const count = reader.u16();
  if (count < 1 || count > COMMAND_OPERATIONS_MAX) reader.fail();
  return Array.from({ length: reader.ok ? count : 0 }, () => {
    const [sequence, token, bytes] = [reader.u48(), reader.u48(), reader.blob()];
    const stack = bytes.length <= STACK_BYTES_MAX ? decodeUtf8(bytes) : undefined;
    if (stack === undefined) reader.fail();
    return { sequence, token, stack: stack ?? "" };
  });
}
