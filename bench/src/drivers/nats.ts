/**
 * The NATS JetStream driver, which uses the official Node client. Senders connect to the leader of the stream, and
 * receivers to the leader of the pull consumer, which has a large prefetch.
 */
import type { JsMsg } from "@nats-io/jetstream";
import type { Target } from "../load-protocol.ts";
import { DeliveryBuffer } from "./delivery-buffer.ts";
import type { Batch, Driver } from "./driver.ts";
import { NO_MESSAGES } from "./driver.ts";
import { createNatsQueue, type NatsSession, openSession } from "./nats-queues.ts";

const PREFETCH = 5_000;

/** A `Driver` for one queue in a stream of the same name. */
export class NatsDriver implements Driver {
  readonly #target: Target;
  readonly #deliveries = new DeliveryBuffer<JsMsg>();
  #sending: NatsSession | undefined;
  #receiving: NatsSession | undefined;
  #consuming: Promise<void> | undefined;
  #queue = "";
  #subject = "";

  constructor(target: Target) {
    this.#target = target;
  }

  async open(queue: string): Promise<void> {
    const created = await createNatsQueue(this.#target, queue, queue);
    this.#queue = queue;
    this.#subject = created.subject;
    this.#sending = await openSession(created.streamLeader);
    this.#receiving = await openSession(created.consumerLeader);
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    const client = this.#sending?.client;
    if (client === undefined)
      throw new Error("the NATS driver is not open: call open() before send()");
    await Promise.all(bodies.map((body) => client.publish(this.#subject, body)));
  }

  async receive(max: number, waitMs: number): Promise<Batch> {
    this.#consuming ??= this.#consume();
    await this.#consuming;
    const messages = await this.#deliveries.take(max, waitMs);
    if (messages.length === 0) return NO_MESSAGES;
    return {
      bodies: messages.map((message) => message.data),
      acknowledge: () => {
        for (const message of messages) message.ack();
        return Promise.resolve();
      },
    };
  }

  async close(): Promise<void> {
    await this.#receiving?.connection.close();
    await this.#sending?.connection.close();
  }

  async #consume(): Promise<void> {
    const consumer = await this.#receiving?.client.consumers.get(this.#queue, this.#queue);
    await consumer?.consume({
      max_messages: PREFETCH,
      callback: (message) => this.#deliveries.push(message),
    });
  }
}
