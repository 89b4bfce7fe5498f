/** The operations on RabbitMQ's quorum queues that all of its clients in the benchmarks share. */
import { type Channel, type ChannelModel, type ConfirmChannel, connect } from "amqplib";

/** Connects without Nagle's algorithm. amqplib enables it by default, which delays small messages. */
export function openConnection(url: string): Promise<ChannelModel> {
  return connect(url, { noDelay: true });
}

/** Declares a quorum queue, whose leader is the node of the channel. */
export async function declareQuorumQueue(
  channel: Channel,
  queue: string,
  replicas: number,
): Promise<void> {
  await channel.assertQueue(queue, {
    durable: true,
    arguments: {
      "x-queue-type": "quorum",
      "x-quorum-initial-group-size": replicas,
      "x-queue-leader-locator": "client-local",
    },
  });
}

/** Sends a persistent message, and resolves when the queue has confirmed it. */
export function publish(channel: ConfirmChannel, queue: string, body: Uint8Array): Promise<void> {
  const content = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  return new Promise((resolve, reject) => {
    channel.sendToQueue(queue, content, { persistent: true }, (cause: unknown) => {
      if (cause === null || cause === undefined) resolve();
      else reject(new Error("RabbitMQ did not confirm a published message", { cause }));
    });
  });
}
