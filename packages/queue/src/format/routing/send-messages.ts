/** Decodes the messages of any kind of send, for the code that decides on each message of a batch separately. */

import type { ByteReader } from "@kqueuey/base";
import { type CommandKind, QUEUE_DEFAULT } from "../commands/command.ts";
import { readSendJobs } from "../commands/job-commands.ts";
import { durationMs } from "../duration.ts";
import { KEY_BYTES } from "../keys.ts";
import { bodyRecordLength } from "../messages/body-record.ts";
import type { MessageOptions } from "../messages/message-options.ts";
import { readPublish } from "../topics/publish-commands.ts";

/** Reads the fields of a valid send. `data` is what the reader reads, and the keys share memory with it. */
export function readSendMessages(
  kind: CommandKind,
  data: Uint8Array,
  reader: ByteReader,
): ReturnType<typeof readSendJobs> {
  if (kind === "sendJobs" || kind === "sendFifoJobs")
    return readSendJobs(reader, kind === "sendFifoJobs");
  if (kind === "publish" || kind === "publishFifo") return readPublish(reader);
  return Array.from({ length: reader.u16() }, () => {
    const options = readOptions(kind, reader);
    const offset = reader.position;
    const length = bodyRecordLength(data, offset) ?? 0;
    reader.skip(length);
    return { options, offset, length };
  });
}

function readOptions(kind: CommandKind, reader: ByteReader): MessageOptions {
  if (kind === "sendFifo")
    return { groupKey: reader.raw(KEY_BYTES), deduplicationKey: reader.raw(KEY_BYTES) };
  const delay = reader.u32();
  const key = kind === "sendGrouped" ? reader.raw(KEY_BYTES) : undefined;
  return {
    delayMs: delay === QUEUE_DEFAULT ? undefined : durationMs(delay),
    groupKey: key?.some((byte) => byte !== 0) === true ? key : undefined,
  };
}
