/** The fixture of the job control tests: a test cluster with one queue. */
import { expect, onTestFinished } from "vitest";
import type {
  ClusterClient,
  NewQueueAttributes,
  QueueHandle,
  StandardSchema,
} from "../src/index.ts";
import {
  type InProcessCluster,
  type StartTestClusterOptions,
  startTestCluster,
} from "../src/testing/index.ts";

/** A running cluster with the queue `q` and the empty queue `other`. */
export interface JobCluster {
  readonly kq: InProcessCluster;
  readonly client: ClusterClient;
  readonly queue: QueueHandle;
}

/** An asynchronous schema that accepts positive numbers. */
export const POSITIVE: StandardSchema<number> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: async (value) =>
      typeof value === "number" && value > 0
        ? { value }
        : { issues: [{ message: "expected a positive number" }] },
  },
};

/** Starts a cluster that stops when the test ends. */
export async function startJobCluster(
  attributes: NewQueueAttributes = {},
  options: StartTestClusterOptions = {},
): Promise<JobCluster> {
  const kq = await startTestCluster(options);
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.createQueue("other");
  await client.createQueue("q", { attributes });
  return { kq, client, queue: client.queue("q") };
}

/** Sends messages to an empty queue that allows one attempt, and lets them fail. Returns their ids. */
export async function deadLetter(
  { kq, client }: JobCluster,
  name: string,
  bodies: string[],
): Promise<string[]> {
  const queue = client.queue(name);
  await queue.sendBatch(bodies);
  const messages = await queue.receive({ maxMessages: bodies.length });
  await queue.release(messages);
  await queue.receive();
  await kq.advance("2s");
  expect(await textsIn(client, name)).toEqual([]);
  return messages.map(({ id }) => id);
}

/** Returns the bodies of all messages in a queue, oldest first. */
export async function textsIn(
  client: ClusterClient,
  name: string,
): Promise<(string | undefined)[]> {
  const { messages } = await client.peekMessages(name, { state: "all", limit: 100 });
  return messages.map(({ text }) => text);
}
