/** Encodes the sends of simulated clients as stored batches. */
import { ByteWriter, must } from "@kqueuey/base";
import { type BodyRecord, encodeSendBatch, type QueueId, type RequestId } from "@kqueuey/queue";
import { crc32 } from "../digests.ts";
import type { NewMessage } from "../history/event.ts";
import { commandOf, type KnownQueue, type Request, recordOf, sendRequest } from "./commands.ts";
import type { WorkloadContext } from "./context.ts";
import type { NamedRequestId } from "./request-ids.ts";

const HAS_TRACE = 1;

/**
 * Builds a send to a standard queue. Like the broker, it uses a stored batch unless a message has a delay or a group.
 * Sends of 1, 5 or 9 messages keep ordinary records, so that entries contain both.
 */
export function standardSendRequest(
  { writesOldData }: WorkloadContext,
  queue: KnownQueue,
  messages: readonly (NewMessage & { readonly bytes: number })[],
  id: NamedRequestId,
): Request {
  const ordinary = sendRequest(queue, messages, id);
  const isBatch =
    messages.length % 4 !== 1 &&
    messages.every(({ delayMs, group }) => delayMs === undefined && group === undefined) &&
    !writesOldData;
  if (!isBatch) return ordinary;
  // Some messages repeat their text in the trace header, which lets the receiver check that it got the right metadata.
  const records = messages.map((message) => ({
    ...recordOf(message),
    traceHeader: message.bytes % 4 === 1 ? message.body : undefined,
  }));
  const send = { requestId: id.id, queueId: queue.id, messages: records };
  return { ...ordinary, request: commandOf((writer) => encodeAsBatch(writer, send)) };
}

/** Appends a `sendBatch` with the bodies and trace headers of the messages. The first message supplies the rest. */
export function encodeAsBatch(
  writer: ByteWriter,
  send: {
    readonly requestId: RequestId;
    readonly queueId: QueueId;
    readonly messages: readonly BodyRecord[];
  },
): void {
  const { requestId, queueId, messages } = send;
  const { sentAtMs, sender } = must(messages[0], "a message");
  const { bytes: bodies, lengths } = columnOf(messages.map(({ body }) => body));
  const metadata = columnOf(messages.map(metadataOf));
  encodeSendBatch(
    writer,
    { requestId, queueId, sentAtMs, sender, bodies, lengths, metadata },
    crc32,
  );
}

function columnOf(items: readonly Uint8Array[]): { bytes: Uint8Array; lengths: Uint32Array } {
  const writer = new ByteWriter();
  for (const item of items) writer.raw(item);
  return { bytes: writer.take(), lengths: Uint32Array.from(items, ({ length }) => length) };
}

function metadataOf({ traceHeader }: BodyRecord): Uint8Array {
  if (traceHeader === undefined) return new Uint8Array(0);
  const writer = new ByteWriter(64);
  writer.u8(HAS_TRACE);
  writer.text(traceHeader);
  writer.varint(0);
  return writer.take();
}
