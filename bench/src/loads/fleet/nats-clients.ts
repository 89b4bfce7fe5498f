/**
 * The clients of NATS JetStream in a fleet. They use the official library, and a worker pulls as many messages at a
 * time as it has handlers. The library stays at the server to which it connects, so a producer connects to the
 * leader of its stream, and a worker to that of its consumer.
 */
import type { JsMsg } from "@nats-io/jetstream";
import { createNatsQueue, type NatsQueue, openSession } from "../../drivers/nats-queues.ts";
import type { FleetSpec, Target } from "../../load-protocol.ts";
import type { JobData } from "../application.ts";
import type { FleetClient, FleetClients, Handler, Producer } from "./fleet-clients.ts";

const STREAM = "fleet";
/** A job is redelivered after 30 s, unless its worker reports progress. BullMQ renews at the same interval. */
const PROGRESS_INTERVAL_MS = 15_000;

/** Creates JetStream queues and their clients. */
export class NatsClients implements FleetClients {
  readonly #target: Target;
  readonly #queues = new Map<string, NatsQueue>();

  constructor(target: Target) {
    this.#target = target;
  }

  async createQueues(names: readonly string[]): Promise<void> {
    for (const name of names.filter((each) => !this.#queues.has(each)))
      this.#queues.set(name, await createNatsQueue(this.#target, STREAM, name));
  }

  async producer(queue: string): Promise<Producer> {
    const { subject, streamLeader } = this.#find(queue);
    const { connection, client } = await openSession(streamLeader);
    const send = (data: JobData): Promise<unknown> => client.publish(subject, JSON.stringify(data));
    return {
      send,
      sendBatch: (jobs) => Promise.all(jobs.map(send)),
      close: () => connection.close(),
    };
  }

  async worker(queue: string, spec: FleetSpec, handle: Handler): Promise<FleetClient> {
    const { stream, consumerLeader } = this.#find(queue);
    const { connection, client } = await openSession(consumerLeader);
    const running = new Map<JsMsg, Promise<void>>();
    const consumer = await client.consumers.get(stream, queue);
    const messages = await consumer.consume({
      max_messages: spec.concurrency,
      callback: (message) => {
        const job = handle(message.json()).then(() => {
          running.delete(message);
          message.ack();
        });
        running.set(message, job);
      },
    });
    const progress = setInterval(() => {
      for (const message of running.keys()) message.working();
    }, PROGRESS_INTERVAL_MS);
    return {
      close: async () => {
        await messages.close();
        await Promise.all(running.values());
        clearInterval(progress);
        await connection.drain();
      },
    };
  }

  #find(name: string): NatsQueue {
    const queue = this.#queues.get(name);
    if (queue === undefined) throw new Error(`this process has not created queue ${name}`);
    return queue;
  }
}
