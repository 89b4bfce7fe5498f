/**
 * RabbitMQ's clients in a fleet. They use amqplib with publisher confirms, and a worker's prefetch equals its
 * concurrency. The library stays at the node to which it connects, so each client connects to its queue's leader.
 */
import type { ChannelModel } from "amqplib";
import { declareQuorumQueue, openConnection, publish } from "../../drivers/rabbitmq-queues.ts";
import type { FleetSpec, Target } from "../../load-protocol.ts";
import type { JobData } from "../application.ts";
import type { FleetClient, FleetClients, Handler, Producer } from "./fleet-clients.ts";

/** Creates quorum queues and their clients. */
export class RabbitmqClients implements FleetClients {
  readonly #target: Target;
  readonly #onError: (error: unknown) => void;
  /** For each queue, the position of its leader in the addresses. */
  readonly #leaders = new Map<string, number>();

  constructor(target: Target, onError: (error: unknown) => void) {
    this.#target = target;
    this.#onError = onError;
  }

  /** A queue is led by the node through which it was declared, so the leaders are spread evenly. */
  async createQueues(names: readonly string[]): Promise<void> {
    for (const [index, name] of names.entries()) {
      if (this.#leaders.has(name)) continue;
      const connection = await this.#connect(index);
      await declareQuorumQueue(await connection.createChannel(), name, this.#target.replicas);
      await connection.close();
      this.#leaders.set(name, index);
    }
  }

  async producer(queue: string): Promise<Producer> {
    const connection = await this.#connect(this.#leaders.get(queue) ?? 0);
    const channel = await connection.createConfirmChannel();
    const send = (data: JobData): Promise<void> =>
      publish(channel, queue, Buffer.from(JSON.stringify(data)));
    return {
      send,
      sendBatch: (jobs) => Promise.all(jobs.map(send)),
      close: () => connection.close(),
    };
  }

  async worker(queue: string, spec: FleetSpec, handle: Handler): Promise<FleetClient> {
    const connection = await this.#connect(this.#leaders.get(queue) ?? 0);
    const channel = await connection.createChannel();
    const running = new Set<Promise<void>>();
    await channel.prefetch(spec.concurrency);
    const { consumerTag } = await channel.consume(queue, (message) => {
      if (message === null) return this.#onError(new Error(`queue ${queue} cancelled a consumer`));
      const job = handle(JSON.parse(message.content.toString())).then(() => {
        running.delete(job);
        channel.ack(message);
      });
      running.add(job);
    });
    return {
      close: async () => {
        await Promise.all(running);
        // A busy channel holds back acknowledgements, and would lose them if it closed without this cancellation.
        await channel.cancel(consumerTag);
        await connection.close();
      },
    };
  }

  async #connect(node: number): Promise<ChannelModel> {
    const { addresses } = this.#target;
    const connection = await openConnection(addresses[node % addresses.length] ?? "");
    return connection.on("error", this.#onError);
  }
}
