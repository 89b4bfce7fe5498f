/** A JetStream producer and worker that use the official client with its default timeouts and prefetch. */
import { type JetStreamClient, jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { subjectOf } from "../drivers/nats-queues.ts";
import { QUEUE } from "../load-protocol.ts";
import type { ClientDeps, Send } from "./failover-clients.ts";

/** Starts the worker on the consumer that the NATS driver has created, and returns the producer's send function. */
export async function connectNats({ addresses, onJob }: ClientDeps): Promise<Send> {
  const open = async (): Promise<JetStreamClient> => {
    const connection = await connect({ servers: [...addresses], noRandomize: true });
    return jetstream(connection);
  };
  const consumer = await (await open()).consumers.get(QUEUE, QUEUE);
  await consumer.consume({
    callback: (message) => {
      onJob(message.data);
      message.ack();
    },
  });
  const producer = await open();
  return (body) => producer.publish(subjectOf(QUEUE, QUEUE), body);
}
