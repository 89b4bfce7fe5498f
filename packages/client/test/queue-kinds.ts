/** The fixture of the tests that run on each kind of queue. */
import type { InProcessCluster } from "../src/testing/index.ts";
import { type JobCluster, startJobCluster } from "./job-cluster.ts";

export const QUEUE_KINDS = ["standard", "FIFO", "partitioned"] as const;

interface KindOfQueue extends JobCluster {
  /** Sends a message of the group `g` that keeps its result, and returns its id. */
  readonly send: (body: string) => Promise<string>;
  readonly deadLetters: () => Promise<number>;
}

/** Starts a cluster with a queue that dead-letters a message after `maximumReceives` attempts. */
export async function startKindOfQueue(
  kind: (typeof QUEUE_KINDS)[number],
  maximumReceives: number,
): Promise<KindOfQueue> {
  const { kq, client } = await startJobCluster({}, { nodes: kind === "partitioned" ? 3 : 1 });
  const suffix = kind === "FIFO" ? ".fifo" : "";
  const deadLetter = { queue: `dead${suffix}`, maximumReceives };
  const queue = client.queue(`jobs${suffix}`);
  await client.createQueue(deadLetter.queue);
  await client.createQueue(queue.name, {
    attributes: { deadLetter, ...(kind === "partitioned" && { partitions: 2 }) },
  });
  return {
    kq,
    client,
    queue,
    send: async (body) =>
      (await queue.send({ body, key: body, groupId: "g", keepResultMs: 600_000 })).messageId,
    deadLetters: async () => (await client.describeQueue(deadLetter.queue)).available,
  };
}

/** Waits in the cluster's virtual time. */
export function sleep(kq: InProcessCluster, ms: number): Promise<void> {
  return new Promise((resolve) => kq.transport.timers.schedule(ms, resolve));
}
