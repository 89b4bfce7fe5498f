/**
 * An SQS queue as the target of a move. The entries of a batch can fail separately, so a batch for a FIFO queue has at
 * most one message of each group. Otherwise a message could overtake a failed one.
 */
import { SendMessageBatchCommand, type SendMessageBatchRequestEntry } from "@aws-sdk/client-sqs";
import { KQueueyError, STRICT_LIMITS } from "@kqueuey/contract";
import { batchesOf, delayOf, type MovedMessage } from "./message.ts";
import type { SideDeps, Target } from "./sides.ts";
import { explainFor, openSqsQueue, type SqsQueue } from "./sqs-queue.ts";
import { sqsContentOf, unsupportedBySqs } from "./sqs-rules.ts";

/** Older servers accept 256 KiB in a batch. The rest is left for trace headers. */
const BATCH_BYTES_MAX = 240_000;

/** Connects to the queue. */
export async function openSqsTarget(url: string, deps: SideDeps): Promise<Target> {
  const queue = await openSqsQueue(url, deps);
  const { identity, traits } = queue;
  const limits = { bytes: BATCH_BYTES_MAX, onePerGroup: traits.isFifo };
  // A standard queue has no keys, so a repeated write must leave out what the queue has confirmed.
  const confirmed = new WeakSet<MovedMessage>();
  return {
    identity,
    traits,
    batchMax: STRICT_LIMITS.batchEntries.max,
    whyUnfit(message, nowMs) {
      const feature = unsupportedBySqs(message, traits, nowMs);
      return feature && `has ${feature}, which SQS does not support`;
    },
    async write(messages) {
      const unsent = messages.filter((message) => !confirmed.has(message));
      for (const batch of batchesOf(unsent, limits)) await send(queue, batch, confirmed);
      return 0;
    },
  };
}

async function send(
  { client, url, traits }: SqsQueue,
  batch: readonly MovedMessage[],
  confirmed: WeakSet<MovedMessage>,
): Promise<void> {
  const Entries = batch.map((message, at) => toEntry(String(at), message, traits.isFifo));
  const command = new SendMessageBatchCommand({ QueueUrl: url, Entries });
  const { Successful = [], Failed = [] } = await client.send(command).catch(explainFor(url));
  for (const [at, message] of batch.entries())
    if (Successful.some(({ Id }) => Id === String(at))) confirmed.add(message);
  const missing = batch.findIndex((message) => !confirmed.has(message));
  if (missing < 0) return;
  const failure = Failed.find(({ Id }) => Id === String(missing));
  const text = `${url} has not stored ${batch[missing]?.label}: ${failure?.Message ?? failure?.Code ?? "it gave no reason"}`;
  throw new KQueueyError(failure?.SenderFault === true ? "INVALID_MESSAGE" : "UNAVAILABLE", text);
}

function toEntry(id: string, message: MovedMessage, isFifo: boolean): SendMessageBatchRequestEntry {
  const { body, attributes, traceHeader, groupId } = sqsContentOf(message.content);
  const values = Object.entries(attributes).map(([name, { type, value }]) => {
    const bytes = Buffer.from(value);
    const field = type.startsWith("Binary")
      ? { BinaryValue: bytes }
      : { StringValue: bytes.toString() };
    return [name, { DataType: type, ...field }] as const;
  });
  return {
    Id: id,
    MessageBody: Buffer.from(body).toString(),
    MessageGroupId: groupId,
    ...(values.length > 0 && { MessageAttributes: Object.fromEntries(values) }),
    ...(traceHeader !== undefined && {
      MessageSystemAttributes: { AWSTraceHeader: { DataType: "String", StringValue: traceHeader } },
    }),
    ...(isFifo
      ? { MessageDeduplicationId: message.key }
      : { DelaySeconds: Math.ceil(delayOf(message, Date.now()) / 1_000) }),
  };
}
