/**
 * A RabbitMQ producer and worker that use amqplib with the default heartbeat. The library connects to a single address,
 * so this file adds what an application would: when a connection closes, it connects to the next node.
 */
import type { ConfirmChannel } from "amqplib";
import { openConnection, publish } from "../drivers/rabbitmq-queues.ts";
import { QUEUE } from "../load-protocol.ts";
import type { ClientDeps, Send } from "./failover-clients.ts";

const PREFETCH = 100;
/** With RabbitMQ 3.10, a producer that reconnects before the election has ended may get no confirmations. */
const RECONNECT_DELAY_MS = 1_000;

/** Starts the worker, and returns the producer's send function. */
export async function connectRabbitmq(deps: ClientDeps): Promise<Send> {
  await keepConnected(deps, async (channel) => {
    await channel.prefetch(PREFETCH);
    await channel.consume(QUEUE, (message) => {
      if (message === null) return;
      deps.onJob(message.content);
      channel.ack(message);
    });
  });
  let producer: ConfirmChannel | undefined;
  await keepConnected(deps, (channel) => {
    producer = channel;
  });
  return async (body) => {
    if (producer === undefined) throw new Error("the producer has no channel");
    await publish(producer, QUEUE, body);
  };
}

/** Calls `use` with a channel, and with a new one whenever that closes. The connections end when the servers stop. */
async function keepConnected(
  { addresses }: ClientDeps,
  use: (channel: ConfirmChannel) => Promise<void> | void,
): Promise<void> {
  let attempts = 0;
  const open = async (): Promise<void> => {
    const connection = await openConnection(addresses[attempts++ % addresses.length] ?? "");
    connection.on("error", () => undefined);
    const channel = await connection.createConfirmChannel();
    channel.on("error", () => undefined);
    await use(channel);
    channel.once("close", reopen);
  };
  const reopen = (): void => {
    setTimeout(() => {
      open().catch(reopen);
    }, RECONNECT_DELAY_MS);
  };
  await open();
}
