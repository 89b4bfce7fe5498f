/** KQueuey's clients in a fleet. Each knows all nodes, and finds the leader of its queue by itself. */
import { createClient } from "@kqueuey/client";
import { ensureDefaultQueue } from "../../default-queue.ts";
import { connectKqueuey } from "../../drivers/kqueuey.ts";
import type { Target } from "../../load-protocol.ts";
import type { JobData } from "../application.ts";
import type { FleetClients } from "./fleet-clients.ts";

/** Returns KQueuey's clients. `onError` receives the errors that workers report. */
export function kqueueyClients(target: Target, onError: (error: unknown) => void): FleetClients {
  const options = { endpoints: target.addresses, onWaiting: () => undefined };
  return {
    createQueues: async (names) => {
      const client = connectKqueuey(target);
      for (const name of names) await ensureDefaultQueue(client, name);
      await client.close();
    },
    producer: (name) => {
      const client = createClient(options);
      const queue = client.queue<JobData>(name);
      return Promise.resolve({
        send: (data) => queue.send({ data }),
        sendBatch: (jobs) => queue.sendBatch(jobs.map((data) => ({ data }))),
        close: () => client.close(),
      });
    },
    worker: (name, { concurrency, hasRenewalThreads }, handle) => {
      const client = createClient(options);
      const worker = client.queue<JobData>(name).work(({ data }) => handle(data), {
        concurrency,
        onError,
        ...(!hasRenewalThreads && { blockedMaxMs: 0 }),
      });
      return Promise.resolve({ close: () => worker.stop().then(() => client.close()) });
    },
  };
}
