/**
 * An SQS queue as the target of a move. The entries of a batch can fail separately, so a batch for a FIFO queue has at
 * most one message of each group. Otherwise a message could overtake a failed one. A standard queue keeps no order, so
 * it gets its batches concurrently.
 */
import { createHash } from "node:crypto";
import {
  SendMessageBatchCommand,
  type SendMessageBatchRequestEntry,
  type SendMessageBatchResult,
} from "@aws-sdk/client-sqs";
import { KQueueyError, STRICT_LIMITS } from "@kqueuey/contract";
import { batchesOf, delayOf, keyOf, type MovedMessage } from "./message.ts";
import type { QueueTraits, SideDeps, Target } from "./sides.ts";
import { callConcurrently, retryEntries, splitIntoCalls } from "./sqs-batches.ts";
import { CALLS_MAX, explainFor, openSqsQueue, type SqsQueue } from "./sqs-queue.ts";
import { sqsContentOf, unsupportedBySqs } from "./sqs-rules.ts";

/** Some SQS-compatible servers accept only 256 KiB in a batch. The rest is left for trace headers. */
const BATCH_BYTES_MAX = 240_000;

/** The number of sent messages that the target remembers in order to detect a loop. */
const REMEMBERED_COPIES_MAX = 1_000;

/** Connects to the queue. */
export async function openSqsTarget(url: string, deps: SideDeps): Promise<Target> {
  return new SqsTarget(await openSqsQueue(url, deps));
}

class SqsTarget implements Target {
  readonly identity: string;
  readonly traits: QueueTraits;
  readonly batchMax: number;
  readonly #queue: SqsQueue;
  readonly #concurrency: number;
  /** A standard queue has no keys, so a repeated write must leave out what the queue has confirmed. */
  readonly #confirmed = new WeakSet<MovedMessage>();
  /**
   * The digests of the first sent bodies, by the key that a source would give to their copies in this queue. A queue
   * can have several URLs, and only the return of such a copy proves that the source is the same queue.
   */
  readonly #copies = new Map<string, string>();

  constructor(queue: SqsQueue) {
    this.identity = queue.identity;
    this.traits = queue.traits;
    this.#queue = queue;
    this.#concurrency = queue.traits.isFifo ? 1 : CALLS_MAX;
    this.batchMax = this.#concurrency * STRICT_LIMITS.batchEntries.max;
  }

  whyUnfit(message: MovedMessage, nowMs: number): string | undefined {
    const feature = unsupportedBySqs(message, this.traits, nowMs);
    return feature && `has ${feature}, which SQS does not support`;
  }

  hasCreated(message: MovedMessage): boolean {
    // Two clusters that were restored from one backup can give the same id to different messages.
    return this.#copies.has(message.key) && this.#copies.get(message.key) === digestOf(message);
  }

  hasStored(message: MovedMessage): boolean {
    return this.#confirmed.has(message);
  }

  async write(messages: readonly MovedMessage[]): Promise<number> {
    const unsent = messages.filter((message) => !this.hasStored(message));
    const limits = { bytes: BATCH_BYTES_MAX, onePerGroup: this.traits.isFifo };
    const batches = [...batchesOf(unsent, limits)].flatMap(splitIntoCalls);
    await callConcurrently(batches, (batch) => this.#store(batch), this.#concurrency);
    return 0;
  }

  async #store(batch: readonly MovedMessage[]): Promise<void> {
    const [failure] = await retryEntries(batch, (messages) => this.#send(messages));
    if (failure === undefined) return;
    const text = `${this.#queue.url} has not stored ${failure.item.label}: ${failure.reason}`;
    throw new KQueueyError(failure.isTransient ? "UNAVAILABLE" : "INVALID_MESSAGE", text);
  }

  async #send(messages: readonly MovedMessage[]): Promise<SendMessageBatchResult> {
    const { client, url, name, traits } = this.#queue;
    const Entries = messages.map((message, at) => toEntry(String(at), message, traits.isFifo));
    const command = new SendMessageBatchCommand({ QueueUrl: url, Entries });
    const response = await client.send(command).catch(explainFor(url));
    for (const { Id, MessageId = "" } of response.Successful ?? []) {
      const message = messages[Number(Id)];
      if (message === undefined) continue;
      this.#confirmed.add(message);
      if (this.#copies.size < REMEMBERED_COPIES_MAX)
        this.#copies.set(keyOf(MessageId, name), digestOf(message));
    }
    return response;
  }
}

function digestOf({ content }: MovedMessage): string {
  return createHash("sha256").update(content.body).digest("base64");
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
