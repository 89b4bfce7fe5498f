/**
 * An SQS queue as the source of a move. SQS can only be read with receives, so a delayed message moves when it is due,
 * and the messages of a mover that has crashed return after their visibility timeout.
 */
import {
  ChangeMessageVisibilityBatchCommand,
  DeleteMessageBatchCommand,
  type Message,
  ReceiveMessageCommand,
} from "@aws-sdk/client-sqs";
import { KQueueyError, STRICT_LIMITS } from "@kqueuey/contract";
import { keyOf, type MovedMessage } from "./message.ts";
import {
  describeCounts,
  type QueueTraits,
  type ReadOptions,
  type Remainder,
  type SideDeps,
  type Source,
} from "./sides.ts";
import { explainFor, openSqsQueue, readAttributes, type SqsQueue } from "./sqs-queue.ts";

/** The timeout leaves time for renewals, and ends long before a FIFO target forgets the keys of a crashed mover. */
const VISIBILITY_SECONDS = { min: 3, max: 30 };

/** Takes the messages of an SQS queue. */
export class SqsSource implements Source {
  readonly identity: string;
  readonly traits: QueueTraits;
  readonly #queue: SqsQueue;
  readonly #deps: SideDeps;
  readonly #visibilitySeconds: number;
  #held: readonly MovedMessage[] = [];
  #renewals: NodeJS.Timeout | undefined;

  private constructor(queue: SqsQueue, deps: SideDeps) {
    this.#deps = deps;
    this.identity = queue.identity;
    this.traits = queue.traits;
    this.#queue = queue;
    const { min, max } = VISIBILITY_SECONDS;
    this.#visibilitySeconds = Math.min(max, Math.max(min, queue.visibilitySeconds));
  }

  static async open(url: string, deps: SideDeps): Promise<SqsSource> {
    return new SqsSource(await openSqsQueue(url, deps), deps);
  }

  async remainder(): Promise<Remainder> {
    const attributes = await readAttributes(this.#queue);
    const counts = {
      available: Number(attributes.ApproximateNumberOfMessages ?? 0),
      "in flight": Number(attributes.ApproximateNumberOfMessagesNotVisible ?? 0),
      delayed: Number(attributes.ApproximateNumberOfMessagesDelayed ?? 0),
    };
    const messages = Object.values(counts).reduce((sum, count) => sum + count);
    return { messages, isFinal: messages === 0, parts: describeCounts(counts) };
  }

  async start(): Promise<void> {
    const seconds = this.#visibilitySeconds;
    this.#renewals = setInterval(() => void this.#hideFor(seconds), (seconds * 1_000) / 3);
  }

  async read({ limit }: ReadOptions): Promise<readonly MovedMessage[]> {
    const { client, url } = this.#queue;
    const command = new ReceiveMessageCommand({
      QueueUrl: url,
      MaxNumberOfMessages: Math.min(limit, STRICT_LIMITS.receiveMessages.max),
      VisibilityTimeout: this.#visibilitySeconds,
      // A receive that does not wait asks only some of the servers of SQS.
      WaitTimeSeconds: 1,
      MessageAttributeNames: ["All"],
      MessageSystemAttributeNames: ["All"],
      // Older servers know only this name of the parameter.
      AttributeNames: ["All"],
    });
    const { Messages = [] } = await client.send(command).catch(explainFor(url));
    this.#held = Messages.map((message) => this.#convert(message));
    return this.#held;
  }

  async remove(): Promise<void> {
    const { client, url } = this.#queue;
    const command = new DeleteMessageBatchCommand({ QueueUrl: url, Entries: this.#entries() });
    const { Failed = [] } = await client.send(command).catch(explainFor(url));
    // A message whose receipt has expired is received again, and the target then recognises its key.
    const failure = Failed.find(
      ({ Code = "" }) => !/ReceiptHandleIsInvalid|InvalidParameterValue/.test(Code),
    );
    if (failure !== undefined) {
      const text = `${url} has not deleted a moved message: ${failure.Message ?? failure.Code}`;
      throw new KQueueyError(
        failure.SenderFault === true ? "INVALID_ARGUMENT" : "UNAVAILABLE",
        text,
      );
    }
    this.#held = [];
  }

  async stop(isSettled: boolean): Promise<void> {
    clearInterval(this.#renewals);
    if (isSettled) await this.#hideFor(0);
    else
      this.#deps.notify(
        "both sides may have the last batch: repeat the move before a consumer reads the source",
      );
  }

  /** A failure is ignored, because the messages then return when their current timeout ends. */
  async #hideFor(seconds: number): Promise<void> {
    if (this.#held.length === 0) return;
    const Entries = this.#entries().map((entry) => ({ VisibilityTimeout: seconds, ...entry }));
    const command = new ChangeMessageVisibilityBatchCommand({ QueueUrl: this.#queue.url, Entries });
    await this.#queue.client.send(command).catch(() => undefined);
  }

  #entries(): { Id: string; ReceiptHandle: string }[] {
    return this.#held.map(({ handle }, at) => ({ Id: String(at), ReceiptHandle: handle }));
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
      key: keyOf(id, url.slice(url.lastIndexOf("/") + 1)),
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
