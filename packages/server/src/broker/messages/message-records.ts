/** Builds the stored record of a message, and the send command for a batch of messages. */
import { ByteWriter, type Crc32, must, type WallTimeMs } from "@kqueuey/base";
import type { QueueId, RequestId, SendMessage } from "@kqueuey/queue";
import { encodeSend, encodeSendFifo, encodeSendGrouped, encodeSendJobs } from "@kqueuey/queue";
import type { NewMessage } from "../broker.ts";
import { visibleKey } from "./child-keys.ts";
import { fifoMessage, groupedMessage } from "./fifo-messages.ts";
import { hasJobOptions, withJobOptions } from "./job-options.ts";

/** A placeholder for APIs that do not compute an MD5 at send time. The digest is then computed on demand. */
const NO_MD5 = new Uint8Array(16);

/** The fields of a send command other than its messages. */
export interface SendHeader {
  readonly requestId: RequestId;
  readonly queueId: QueueId;
  readonly isFifo: boolean;
  readonly sentAtMs: WallTimeMs;
  readonly sender: string;
  /** The owner of the results that the messages keep. */
  readonly owner?: string | undefined;
}

/** Encodes the cheapest command that can carry the messages. */
export function sendCommandOf(
  messages: readonly NewMessage[],
  { requestId, queueId, isFifo, sentAtMs, sender, owner }: SendHeader,
  crc32: Crc32,
): Uint8Array {
  const records = messages.map((message) => recordOf(message, sentAtMs, sender));
  const writer = new ByteWriter(64 + sizeOf(records));
  if (messages.some((each) => hasJobOptions(each) || (each.retainsFromDue === true && !isFifo))) {
    const jobs = records.map((record, at) => {
      const message = must(messages[at], "a message for each record");
      const keyed = isFifo ? fifoMessage(record, message.deduplicationId) : groupedMessage(record);
      return Object.assign(withJobOptions(keyed, message), { owner });
    });
    encodeSendJobs(writer, { requestId, queueId, isFifo, messages: jobs }, crc32);
  } else if (isFifo) {
    const grouped = records.map((message) => fifoMessage(message));
    encodeSendFifo(writer, { requestId, queueId, messages: grouped }, crc32);
  } else if (records.some(({ groupId }) => groupId !== undefined)) {
    const grouped = records.map((message) => groupedMessage(message));
    encodeSendGrouped(writer, { requestId, queueId, messages: grouped }, crc32);
  } else {
    encodeSend(writer, { requestId, queueId, messages: records }, crc32);
  }
  return writer.view();
}

/** Returns the fields of a message that its body record stores, and its delay. */
export function recordOf(message: NewMessage, sentAtMs: WallTimeMs, sender: string): SendMessage {
  return {
    sentAtMs,
    bodyMd5: message.bodyMd5 ?? NO_MD5,
    sender,
    traceHeader: message.traceHeader,
    groupId: message.groupId,
    deduplicationId: visibleKey(message.deduplicationId),
    attributes: message.attributes,
    body: message.body,
    delayMs: message.delayMs,
  };
}

function sizeOf(messages: readonly SendMessage[]): number {
  let bytes = 0;
  for (const message of messages) bytes += message.body.length + 64;
  return bytes;
}
