/** A JetStream producer and worker that use the official client with its default timeouts and prefetch. */
import { type JetStreamClient, jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import type { PeerClientDeps } from "./peers.ts";
import { type Application, QUEUE } from "./subject.ts";

/** Starts the worker on the consumer that the NATS driver has created, and returns the producer's send function. */
export async function connectNats({
  addresses,
  onJob,
  defer,
}: PeerClientDeps): Promise<Application["send"]> {
  const open = async (): Promise<JetStreamClient> => {
    const connection = await connect({ servers: [...addresses], noRandomize: true });
    defer(() => connection.close());
    return jetstream(connection);
  };
  const consumer = await (await open()).consumers.get(QUEUE, "workers");
  const messages = await consumer.consume({
    callback: (message) => {
      onJob();
      message.ack();
    },
  });
  defer(() => messages.stop());
  const producer = await open();
  return (body) => producer.publish(QUEUE, body);
}
