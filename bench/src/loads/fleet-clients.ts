/** The clients of a fleet. Each stands for a small process, so it shares no connection with another. */
import { createClient } from "@kqueuey/client";
import { Queue, Worker } from "bullmq";
import { connectKqueuey } from "../drivers/kqueuey.ts";
import type { FleetSpec, Target } from "../load-protocol.ts";
import type { JobData } from "./application.ts";

/** A producer or a worker. */
export interface FleetClient {
  close(): Promise<unknown>;
}

/** A client that sends to one queue. */
export interface Producer extends FleetClient {
  send(data: JobData): Promise<unknown>;
  sendBatch(jobs: readonly JobData[]): Promise<unknown>;
}

/** Creates the queues and clients of one system. */
export interface FleetClients {
  createQueues(names: readonly string[]): Promise<void>;
  producer(queue: string): Producer;
  worker(queue: string, spec: FleetSpec, handle: (data: JobData) => Promise<void>): FleetClient;
}

/** Returns KQueuey's clients. `onError` receives the errors that workers report. */
export function kqueueyClients(target: Target, onError: (error: unknown) => void): FleetClients {
  const options = { endpoints: target.addresses, onWaiting: () => undefined };
  return {
    createQueues: async (names) => {
      const client = connectKqueuey(target);
      for (const name of names) await client.ensureQueue(name);
      await client.close();
    },
    producer: (name) => {
      const client = createClient(options);
      const queue = client.queue<JobData>(name);
      return {
        send: (data) => queue.send({ data }),
        sendBatch: (jobs) => queue.sendBatch(jobs.map((data) => ({ data }))),
        close: () => client.close(),
      };
    },
    worker: (name, { concurrency, hasRenewalThreads }, handle) => {
      const client = createClient(options);
      const worker = client.queue<JobData>(name).work(({ data }) => handle(data), {
        concurrency,
        onError,
        ...(!hasRenewalThreads && { blockedMaxMs: 0 }),
      });
      return { close: () => worker.stop().then(() => client.close()) };
    },
  };
}

/** Returns BullMQ's clients, which remove completed jobs. */
export function bullmqClients(target: Target, onError: (error: unknown) => void): FleetClients {
  const { hostname, port } = new URL(target.addresses[0] ?? "");
  const connection = { host: hostname, port: Number(port) };
  return {
    createQueues: () => Promise.resolve(),
    producer: (name) => {
      const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
      return {
        send: (data) => queue.add("job", data),
        sendBatch: (jobs) => queue.addBulk(jobs.map((data) => ({ name: "job", data }))),
        close: () => queue.close(),
      };
    },
    worker: (name, { concurrency }, handle) =>
      new Worker<JobData>(name, ({ data }) => handle(data), { connection, concurrency }).on(
        "error",
        onError,
      ),
  };
}
