/** The object that `client.topic(name)` returns. All handles of one topic share its producer. */
import type { NewMessage } from "../api/new-message.ts";
import type { SubscribeOptions, TopicHandle } from "../api/topic-types.ts";
import type { CallOptions, SendBatchOptions, SendBatchResult, Sent } from "../api/types.ts";
import type { Producer } from "../producer/producer.ts";
import { serialiseAll, serialiseMessage } from "../producer/typed-messages.ts";
import { checkMessageCollection } from "../validation/arguments.ts";
import type { DataSchema } from "../validation/data-schema.ts";
import { withoutIndex } from "../validation/unknown-options.ts";
import type { TopicAdmin } from "./topic-admin.ts";

type QueueOrName = string | { readonly name: string };

/** The implementation of `TopicHandle`, with or without a schema. */
export class ClientTopic implements TopicHandle {
  readonly name: string;
  readonly #producer: Producer;
  readonly #admin: TopicAdmin;
  readonly #schema: DataSchema | undefined;

  constructor(name: string, producer: Producer, admin: TopicAdmin, schema?: DataSchema) {
    this.name = name;
    this.#producer = producer;
    this.#admin = admin;
    this.#schema = schema;
  }

  publish(message: NewMessage, given?: CallOptions, list?: unknown): Promise<Sent> {
    const options = withoutIndex(given, list);
    if (this.#schema === undefined) return this.#producer.send(message, options);
    return this.#producer.sendTyped(this.#schema, message, options);
  }

  async publishBatch(
    messages: Iterable<NewMessage> | AsyncIterable<NewMessage>,
    options: SendBatchOptions = {},
  ): Promise<SendBatchResult> {
    if (this.#schema === undefined) return this.#producer.sendBatch(messages, options);
    checkMessageCollection(messages, "publish");
    return this.#producer.sendBatch(serialiseAll(this.name, this.#schema, messages), options);
  }

  subscribe(
    queue: QueueOrName,
    options: SubscribeOptions = {},
  ): ReturnType<TopicHandle["subscribe"]> {
    return this.#admin.subscribe(this.name, queue, options);
  }

  unsubscribe(queue: QueueOrName, options: CallOptions = {}): Promise<{ changed: boolean }> {
    return this.#admin.unsubscribe(this.name, queue, options);
  }

  discardBacklog(queue: QueueOrName, options: CallOptions = {}): Promise<{ discarded: number }> {
    return this.#admin.discardBacklog(this.name, queue, options);
  }

  /** Applies the handle's schema to a follow-up message. Throws, or rejects with, INVALID_MESSAGE. */
  serialise(message: NewMessage): NewMessage | Promise<NewMessage> {
    return this.#schema === undefined
      ? message
      : serialiseMessage(this.name, this.#schema, message);
  }
}
