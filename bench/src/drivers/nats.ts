/**
 * The NATS JetStream driver that uses the official Node client. The stream has work-queue retention, three replicas and
 * file storage. All publishes of a batch are in flight together, and one pull consumer with a large prefetch
 * acknowledges explicitly.
 */
import {
  AckPolicy,
  type ConsumerMessages,
  type JetStreamClient,
  type JsMsg,
  jetstream,
  jetstreamManager,
  RetentionPolicy,
  StorageType,
} from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { DeliveryBuffer } from "./delivery-buffer.ts";
import type { Batch, Driver } from "./driver.ts";
import { NO_MESSAGES } from "./driver.ts";

const CONSUMER = "workers";
const PREFETCH = 5_000;

/** A `Driver` for one JetStream stream. */
export class NatsDriver implements Driver {
  readonly #servers: readonly string[];
  readonly #replicas: number;
  readonly #deliveries = new DeliveryBuffer<JsMsg>();
  #connection: NatsConnection | undefined;
  #stream: JetStreamClient | undefined;
  #messages: ConsumerMessages | undefined;
  #consuming: Promise<void> | undefined;
  #queue = "";

  constructor(servers: readonly string[], replicas: number) {
    this.#servers = servers;
    this.#replicas = replicas;
  }

  async open(queue: string): Promise<void> {
    this.#queue = queue;
    // With `noRandomize`, the client tries the servers in the given order.
    const servers = [...this.#servers];
    const connection = await connect({ servers, noRandomize: true, maxReconnectAttempts: -1 });
    this.#connection = connection;
    const manager = await jetstreamManager(connection, { timeout: 20_000 });
    this.#stream = jetstream(connection, { timeout: 20_000 });
    await manager.streams.add({
      name: queue,
      subjects: [queue],
      num_replicas: this.#replicas,
      retention: RetentionPolicy.Workqueue,
      storage: StorageType.File,
    });
    await manager.consumers.add(queue, {
      durable_name: CONSUMER,
      ack_policy: AckPolicy.Explicit,
      max_ack_pending: 50_000,
    });
  }

  async #consume(): Promise<void> {
    const consumer = await this.#stream?.consumers.get(this.#queue, CONSUMER);
    this.#messages = await consumer?.consume({
      max_messages: PREFETCH,
      callback: (message) => this.#deliveries.push(message),
    });
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined)
      throw new Error("the NATS driver is not open: call open() before send()");
    await Promise.all(bodies.map((body) => stream.publish(this.#queue, body)));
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
    await this.#messages?.close();
    await this.#connection?.close();
  }
}
