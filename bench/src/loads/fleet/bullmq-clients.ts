/** BullMQ's clients in a fleet. They remove completed jobs. */
import { Queue, Worker } from "bullmq";
import type { Target } from "../../load-protocol.ts";
import type { JobData } from "../application.ts";
import type { FleetClients } from "./fleet-clients.ts";

/** Returns BullMQ's clients. `onError` receives the errors that workers report. */
export function bullmqClients(target: Target, onError: (error: unknown) => void): FleetClients {
  const { hostname, port } = new URL(target.addresses[0] ?? "");
  const connection = { host: hostname, port: Number(port) };
  return {
    createQueues: () => Promise.resolve(),
    producer: (name) => {
      const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
      return Promise.resolve({
        send: (data) => queue.add("job", data),
        sendBatch: (jobs) => queue.addBulk(jobs.map((data) => ({ name: "job", data }))),
        close: () => queue.close(),
      });
    },
    worker: (name, { concurrency }, handle) => {
      const options = { connection, concurrency };
      const worker = new Worker<JobData>(name, ({ data }) => handle(data), options);
      return Promise.resolve(worker.on("error", onError));
    },
  };
}
