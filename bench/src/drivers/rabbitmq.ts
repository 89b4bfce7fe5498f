/**
 * The driver for RabbitMQ quorum queues. It uses amqplib with publisher confirms and a large prefetch. Senders and
 * receivers use separate connections, as the RabbitMQ documentation recommends.
 */
import { type ChannelModel, type ConfirmChannel, type ConsumeMessage, connect } from "amqplib";
import { DeliveryBuffer } from "./delivery-buffer.ts";
import type { Batch, Driver } from "./driver.ts";
import { NO_MESSAGES } from "./driver.ts";

const PREFETCH = 2_000;

/** A `Driver` for one quorum queue. */
export class RabbitmqDriver implements Driver {
  readonly #urls: readonly string[];
  readonly #replicas: number;
  readonly #deliveries = new DeliveryBuffer<ConsumeMessage>();
  #sending: { readonly connection: ChannelModel; readonly channel: ConfirmChannel } | undefined;
  #receiving: { readonly connection: ChannelModel; readonly channel: ConfirmChannel } | undefined;
  #consuming: Promise<void> | undefined;
  #queue = "";

  constructor(urls: readonly string[], replicas: number) {
    this.#urls = urls;
    this.#replicas = replicas;
  }

  async open(queue: string): Promise<void> {
    this.#queue = queue;
    this.#sending = await this.#channel();
    await this.#sending.channel.assertQueue(queue, {
      durable: true,
      arguments: {
        "x-queue-type": "quorum",
        "x-quorum-initial-group-size": this.#replicas,
      },
    });
  }

  /** Opens a confirm channel on the first node that accepts a connection. */
  async #channel(): Promise<{ connection: ChannelModel; channel: ConfirmChannel }> {
    let lastError: unknown;
    for (const url of this.#urls) {
      try {
        const connection = await connect(url);
        connection.on("error", () => undefined);
        const channel = await connection.createConfirmChannel();
        channel.on("error", () => undefined);
        return { connection, channel };
      } catch (error) {
        lastError = error;
      }
    }
    throw lastError;
  }

  send(bodies: readonly Uint8Array[]): Promise<void> {
    const channel = this.#sending?.channel;
    let left = bodies.length;
    return new Promise((resolve, reject) => {
      for (const body of bodies) {
        const content = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
        channel?.sendToQueue(this.#queue, content, { persistent: true }, (error: unknown) => {
          if (error !== null && error !== undefined)
            reject(new Error("RabbitMQ did not confirm a published message"));
          left -= 1;
          if (left === 0) resolve();
        });
      }
    });
  }

  async receive(max: number, waitMs: number): Promise<Batch> {
    this.#consuming ??= this.#consume();
    await this.#consuming;
    const messages = await this.#deliveries.take(max, waitMs);
    if (messages.length === 0) return NO_MESSAGES;
    return {
      bodies: messages.map((message) => message.content),
      acknowledge: () => {
        // Acknowledge each message separately. A cumulative acknowledgement covers all earlier deliveries on the
        // channel, so it would be correct only if batches finished in order.
        for (const message of messages) this.#receiving?.channel.ack(message);
        return Promise.resolve();
      },
    };
  }

  async #consume(): Promise<void> {
    this.#receiving = await this.#channel();
    const { channel } = this.#receiving;
    await channel.prefetch(PREFETCH);
    await channel.consume(this.#queue, (message) => {
      if (message !== null) this.#deliveries.push(message);
    });
  }

  async close(): Promise<void> {
    for (const each of [this.#receiving, this.#sending]) {
      await each?.connection.close().catch(() => undefined);
    }
  }
}
