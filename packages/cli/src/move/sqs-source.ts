/**
 * An SQS queue as the source of a move. SQS can only be read with receives, so a delayed message moves when it is due,
 * and the messages of a mover that has crashed return after their visibility timeout.
 *
 * A receive returns at most ten messages, so one read from a standard queue combines many concurrent receives. A read
 * from a FIFO queue is a single receive, whose order is certain.
 */
import {
  ChangeMessageVisibilityBatchCommand,
  DeleteMessageBatchCommand,
  type Message,
  ReceiveMessageCommand,
} from "@aws-sdk/client-sqs";
import { KQueueyError, STRICT_LIMITS } from "@kqueuey/contract";
import { UsageError } from "../args/usage-error.ts";
import type { CliContext } from "../environment.ts";
import { keyOf, type MovedMessage, sizeOf } from "./message.ts";
import type { QueueTraits, ReadOptions, Remainder, SideDeps, Source } from "./sides.ts";
import { callConcurrently, retryEntries, splitIntoCalls } from "./sqs-batches.ts";
import {
  countsOf,
  explainFor,
  isServedByKQueuey,
  openSqsQueue,
  readAttributes,
  type SqsQueue,
} from "./sqs-queue.ts";
import { describeRedrive } from "./sqs-redrive.ts";

interface SqsSourceDeps extends SideDeps {
  readonly context: Pick<CliContext, "nowMs">;
}

/** The timeout leaves time for renewals, and ends long before a FIFO target forgets the keys of a crashed mover. */
const VISIBILITY_SECONDS = { min: 3, max: 30 };

/** The counts of Amazon SQS can lag by a minute, so a move ends only after the queue has looked empty that long. */
const EMPTY_MS_MIN = 60_000;

/** A read starts no further receive once it holds this many bytes. Each running receive can still add ten messages. */
const READ_BYTES_MAX = 16 * 1_048_576;
const CONCURRENT_RECEIVES_MAX = 20;
const RECEIVE_MESSAGES_MAX = STRICT_LIMITS.receiveMessages.max;

/** Takes the messages of an SQS queue. */
export class SqsSource implements Source {
  readonly identity: string;
  readonly traits: QueueTraits;
  readonly #queue: SqsQueue;
  readonly #deps: SqsSourceDeps;
  readonly #visibilitySeconds: number;
  /** The messages that the move has in flight, by key. A message that arrives twice keeps its latest receipt. */
  readonly #held = new Map<string, MovedMessage>();
  #renewalTimer: NodeJS.Timeout | undefined;
  #renewal: Promise<void> | undefined;
  /** The monotonic time since which every count has been 0 and no read has returned a message. */
  #emptySinceMs: number | undefined;

  private constructor(queue: SqsQueue, deps: SqsSourceDeps) {
    this.#deps = deps;
    this.identity = queue.identity;
    this.traits = queue.traits;
    this.#queue = queue;
    const { min, max } = VISIBILITY_SECONDS;
    this.#visibilitySeconds = Math.min(max, Math.max(min, queue.visibilitySeconds));
  }

  /** Refuses a queue of KQueuey, whose messages would lose their priorities, slots, times to live and parents. */
  static async open(url: string, deps: SqsSourceDeps): Promise<SqsSource> {
    const queue = await openSqsQueue(url, deps);
    if (await isServedByKQueuey(queue)) {
      const endpoint = url.replace(/(?<=[^/])(\/[^/]+){1,2}\/?$/, "");
      throw new UsageError(
        `${url} is a KQueuey queue, whose job options the SQS API does not show: ` +
          `name the source as ${queue.name} with --endpoint ${endpoint}, or as CONTEXT:${queue.name} after kqueuey context add`,
      );
    }
    return new SqsSource(queue, deps);
  }

  async remainder(): Promise<Remainder> {
    const attributes = await readAttributes(this.#queue);
    const nowMs = this.#deps.context.nowMs();
    const { messages, parts } = countsOf(attributes);
    this.#emptySinceMs = messages > 0 ? undefined : (this.#emptySinceMs ?? nowMs);
    const isFinal = nowMs - (this.#emptySinceMs ?? nowMs) >= EMPTY_MS_MIN;
    const warning = await describeRedrive(this.#queue, attributes);
    return { messages, parts, isFinal, isApproximate: true, warning };
  }

  async start(): Promise<void> {
    // The minute starts with the reads, and a move with --follow reads no counts until it is stopped.
    this.#emptySinceMs = undefined;
    const seconds = this.#visibilitySeconds;
    const renew = (): void => {
      this.#renewal ??= this.#hideFor(seconds).finally(() => {
        this.#renewal = undefined;
      });
    };
    this.#renewalTimer = setInterval(renew, (seconds * 1_000) / 3);
  }

  async read({ limit }: ReadOptions): Promise<readonly MovedMessage[]> {
    // A receive that does not wait asks only some of the servers of SQS, so it cannot show that the queue is empty.
    const first = await this.#receive(Math.min(limit, RECEIVE_MESSAGES_MAX), 1);
    this.#renewalTimer?.refresh();
    if (first.length > 0) this.#emptySinceMs = undefined;
    if (!this.traits.isFifo && first.length === RECEIVE_MESSAGES_MAX)
      await this.#receiveMore(limit - first.length, bytesOf(first));
    return [...this.#held.values()];
  }

  remove(): Promise<void> {
    return this.removeSome([...this.#held.values()]);
  }

  removeSome(stored: readonly MovedMessage[]): Promise<void> {
    return callConcurrently(splitIntoCalls(stored), (batch) => this.#delete(batch));
  }

  async stop(isSettled: boolean): Promise<void> {
    clearInterval(this.#renewalTimer);
    if (!isSettled) {
      this.#deps.notify(
        "both sides may have the last batch: repeat the move before a consumer reads the source",
      );
      return;
    }
    if (this.#held.size === 0) return;
    // A renewal that ended after the release would hide the messages again.
    await this.#renewal;
    await this.#hideFor(0);
  }

  /** Receives up to `limit` further messages. These receives do not wait, because the held messages would wait too. */
  async #receiveMore(limit: number, firstBytes: number): Promise<void> {
    const counts = Array.from({ length: Math.ceil(limit / RECEIVE_MESSAGES_MAX) }, (_, at) =>
      Math.min(RECEIVE_MESSAGES_MAX, limit - at * RECEIVE_MESSAGES_MAX),
    );
    let bytes = firstBytes;
    let isDrained = false;
    const receive = async (count: number): Promise<void> => {
      if (isDrained || bytes >= READ_BYTES_MAX) return;
      const messages = await this.#receive(count, 0);
      bytes += bytesOf(messages);
      isDrained ||= messages.length === 0;
    };
    const concurrency = Math.min(CONCURRENT_RECEIVES_MAX, Math.floor(READ_BYTES_MAX / firstBytes));
    try {
      await callConcurrently(counts, receive, concurrency);
    } catch (error) {
      // The held messages can still be moved. If the outage lasts, the next call reports it.
      if (!KQueueyError.is(error) || error.code !== "UNAVAILABLE") throw error;
    }
  }

  async #receive(count: number, waitSeconds: number): Promise<MovedMessage[]> {
    const { client, url } = this.#queue;
    const command = new ReceiveMessageCommand({
      QueueUrl: url,
      MaxNumberOfMessages: count,
      VisibilityTimeout: this.#visibilitySeconds,
      WaitTimeSeconds: waitSeconds,
      MessageAttributeNames: ["All"],
      MessageSystemAttributeNames: ["All"],
      // Some SQS-compatible servers know only this name of the parameter.
      AttributeNames: ["All"],
    });
    const { Messages = [] } = await client.send(command).catch(explainFor(url));
    const messages = Messages.map((message) => this.#convert(message));
    for (const message of messages) this.#held.set(message.key, message);
    return messages;
  }

  async #delete(batch: readonly MovedMessage[]): Promise<void> {
    const { client, url } = this.#queue;
    const failures = await retryEntries(batch, (messages) => {
      const command = new DeleteMessageBatchCommand({
        QueueUrl: url,
        Entries: entriesOf(messages),
      });
      return client.send(command).catch(explainFor(url));
    });
    // A message whose receipt has expired is received again, and the target then recognises its key.
    const failure = failures.find(
      ({ code }) => !/ReceiptHandleIsInvalid|InvalidParameterValue/.test(code),
    );
    if (failure !== undefined) {
      const text = `${url} has not deleted a moved message: ${failure.reason}`;
      throw new KQueueyError(failure.isTransient ? "UNAVAILABLE" : "INVALID_ARGUMENT", text);
    }
    for (const { key } of batch) this.#held.delete(key);
  }

  /** A failure is ignored, because the messages then return when their current timeout ends. */
  async #hideFor(seconds: number): Promise<void> {
    const { client, url } = this.#queue;
    await callConcurrently(splitIntoCalls([...this.#held.values()]), (batch) => {
      const Entries = entriesOf(batch).map((entry) => ({ VisibilityTimeout: seconds, ...entry }));
      return client.send(new ChangeMessageVisibilityBatchCommand({ QueueUrl: url, Entries }));
    }).catch(() => undefined);
  }

  #convert(message: Message): MovedMessage {
    const { MessageId: id, ReceiptHandle: handle, Body: body, Attributes: system } = message;
    const { url } = this.#queue;
    if (id === undefined || handle === undefined || body === undefined)
      throw new KQueueyError("INVALID_MESSAGE", `${url} has returned an incomplete message`);
    const attributes = Object.entries(message.MessageAttributes ?? {}).map(
      ([name, { DataType: type = "String", BinaryValue, StringValue = "" }]) =>
        [name, { type, value: BinaryValue ?? StringValue }] as const,
    );
    return {
      label: `message ${id}`,
      key: keyOf(id, this.#queue.name),
      originalKey: system?.MessageDeduplicationId,
      handle,
      isFifo: this.traits.isFifo,
      dueAtMs: undefined,
      expiresAtMs: undefined,
      content: {
        body: Buffer.from(body),
        attributes: Object.fromEntries(attributes),
        traceHeader: system?.AWSTraceHeader,
        groupId: system?.MessageGroupId,
      },
    };
  }
}

function bytesOf(messages: readonly MovedMessage[]): number {
  return messages.reduce((sum, { content }) => sum + sizeOf(content), 0);
}

function entriesOf(messages: readonly MovedMessage[]): { Id: string; ReceiptHandle: string }[] {
  return messages.map(({ handle }, at) => ({ Id: String(at), ReceiptHandle: handle }));
}
