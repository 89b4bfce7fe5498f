/**
 * The driver for a RabbitMQ quorum queue. It uses amqplib with publisher confirms and a large prefetch. Senders and
 * receivers use separate connections, as the RabbitMQ documentation recommends, and both go to the queue's leader.
 */
import type { ChannelModel, ConfirmChannel, ConsumeMessage } from "amqplib";
import { DeliveryBuffer } from "./delivery-buffer.ts";
import type { Batch, Driver } from "./driver.ts";
import { NO_MESSAGES } from "./driver.ts";
import { declareQuorumQueue, openConnection, publish } from "./rabbitmq-queues.ts";

const PREFETCH = 2_000;

/** A `Driver` for one quorum queue. */
export class RabbitmqDriver implements Driver {
  readonly #url: string;
  readonly #replicas: number;
  readonly #deliveries = new DeliveryBuffer<ConsumeMessage>();
  readonly #connections: ChannelModel[] = [];
  #sending: ConfirmChannel | undefined;
  #receiving: Promise<ConfirmChannel> | undefined;
  #queue = "";

  constructor([url = ""]: readonly string[], replicas: number) {
    this.#url = url;
    this.#replicas = replicas;
  }

  async open(queue: string): Promise<void> {
    this.#queue = queue;
    this.#sending = await this.#connect();
    await declareQuorumQueue(this.#sending, queue, this.#replicas);
  }

  async send(bodies: readonly Uint8Array[]): Promise<void> {
    const channel = this.#sending;
    if (channel === undefined)
      throw new Error("the RabbitMQ driver is not open: call open() before send()");
    await Promise.all(bodies.map((body) => publish(channel, this.#queue, body)));
  }

  async receive(max: number, waitMs: number): Promise<Batch> {
    this.#receiving ??= this.#consume();
    const channel = await this.#receiving;
    const messages = await this.#deliveries.take(max, waitMs);
    if (messages.length === 0) return NO_MESSAGES;
    return {
      bodies: messages.map((message) => message.content),
      acknowledge: () => {
        // Acknowledge each message separately. A cumulative acknowledgement covers all earlier deliveries on the
        // channel, so it would be correct only if batches finished in order.
        for (const message of messages) channel.ack(message);
        return Promise.resolve();
      },
    };
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) await connection.close();
  }

  async #consume(): Promise<ConfirmChannel> {
    const channel = await this.#connect();
    await channel.prefetch(PREFETCH);
    await channel.consume(this.#queue, (message) => {
      if (message !== null) this.#deliveries.push(message);
    });
    return channel;
  }

  async #connect(): Promise<ConfirmChannel> {
    const connection = await openConnection(this.#url);
    this.#connections.push(connection);
    return await connection.createConfirmChannel();
  }
}
