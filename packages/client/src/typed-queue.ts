/** A queue handle with a schema, which validates data when it is sent and when it is received. */

import type { NewMessage } from "./api/new-message.ts";
import type { MessageHandler, QueueHandle } from "./api/queue-handle-types.ts";
import type {
  CallOptions,
  ExtendOptions,
  Message,
  MessagesOptions,
  Receipt,
  ReceiptOutcome,
  ReceiveOptions,
  ReleaseOptions,
  SendBatchOptions,
  SendBatchResult,
  Sent,
  WorkerHandle,
  WorkOptions,
} from "./api/types.ts";
import type { DeliveredMessage } from "./consumer/delivered-message.ts";
import { BaseQueue } from "./handles/base-queue.ts";
import { serialiseAll, serialiseMessage } from "./producer/typed-messages.ts";
import type { ClientQueue } from "./queue.ts";
import { checkMessageCollection } from "./validation/arguments.ts";
import type { DataSchema } from "./validation/data-schema.ts";
import { withoutIndex } from "./validation/unknown-options.ts";

/** A thin wrapper that adds a schema to the queue's plain handle and shares everything else with it. */
export class TypedQueue extends BaseQueue implements QueueHandle {
  readonly name: string;
  readonly #queue: ClientQueue;
  readonly #schema: DataSchema;

  constructor(queue: ClientQueue, schema: DataSchema) {
    super(BaseQueue.depsOf(queue));
    this.name = queue.name;
    this.#queue = queue;
    this.#schema = schema;
  }

  send(message: NewMessage, options?: CallOptions, list?: unknown): Promise<Sent> {
    return this.#queue.sendTyped(this.#schema, message, withoutIndex(options, list));
  }

  async sendBatch(
    messages: Iterable<NewMessage> | AsyncIterable<NewMessage>,
    options?: SendBatchOptions,
  ): Promise<SendBatchResult> {
    checkMessageCollection(messages);
    return this.#queue.sendBatch(serialiseAll(this.name, this.#schema, messages), options);
  }

  async receive(options?: ReceiveOptions): Promise<Message[]> {
    return this.#validateReceived(await this.#queue.receive(options));
  }

  tombstone(receipts: readonly Receipt[], options?: CallOptions): Promise<ReceiptOutcome[]> {
    return this.#queue.tombstone(receipts, options);
  }

  extend(
    receipts: readonly Receipt[],
    visibilityTimeoutMs: number,
    options?: ExtendOptions,
  ): Promise<ReceiptOutcome[]> {
    return this.#queue.extend(receipts, visibilityTimeoutMs, options);
  }

  release(receipts: readonly Receipt[], options?: ReleaseOptions): Promise<ReceiptOutcome[]> {
    return this.#queue.release(receipts, options);
  }

  work(handler: MessageHandler, options?: WorkOptions): WorkerHandle {
    return this.#queue.work(handler, options, this.#validateReceived);
  }

  messages(options?: MessagesOptions): AsyncGenerator<Message, void, undefined> {
    return this.#queue.messages(options, this.#validateReceived);
  }

  readonly #validateReceived = async (
    messages: DeliveredMessage[],
  ): Promise<DeliveredMessage[]> => {
    const all = await Promise.all(messages.map((message) => this.#schema.read(message)));
    messages.forEach((message, at) => {
      const parsed = all[at];
      if (parsed !== undefined) message.setData(parsed);
    });
    return messages;
  };

  serialise(message: NewMessage): NewMessage | Promise<NewMessage> {
    return serialiseMessage(this.name, this.#schema, message);
  }
}
