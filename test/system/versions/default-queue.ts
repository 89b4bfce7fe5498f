/**
 * Checks a queue that the current version creates without any option while the cluster can still roll back. Both
 * releases must keep its jobs, and the previous release's client and command line must work with it.
 */
import { type ClusterClient, DeadLetter } from "@kqueuey/client";
import { expect } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import type { BuiltRelease } from "./earlier-program.ts";

const QUEUE = "default";
const DEAD_LETTERS = `${QUEUE}.dead`;
const DEFAULTS = { retentionMs: 0, attempts: 25 };

/** Creates the queue, and leaves a dead letter and a waiting job in it. */
export async function storeDefaultQueue(client: ClusterClient): Promise<void> {
  await client.createQueue(QUEUE);
  const queue = client.queue(QUEUE);
  await queue.send("dead");
  const worker = queue.work(() => Promise.reject(new DeadLetter("on purpose")), {
    onError: () => undefined,
  });
  await expect.poll(async () => (await client.describeQueue(DEAD_LETTERS)).available).toBe(1);
  await worker.stop();
  await queue.send("waiting");
}

/** Expects that the previous release's client and command line find the queue's jobs, and run a job beside them. */
export async function expectEarlierCallers(cluster: Cluster, earlier: BuiltRelease): Promise<void> {
  const library = await earlier.loadClient();
  await using client = library.createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  await client.ensureQueue(QUEUE);
  expect(await client.describeQueue(QUEUE)).toMatchObject({
    available: 1,
    attributes: { attempts: DEFAULTS.attempts },
  });
  await client.ensureQueue("calls");
  const calls = client.queue("calls");
  const worker = calls.work(({ text }) => text.toUpperCase());
  expect((await calls.call("text")).data).toBe("TEXT");
  await worker.stop();

  const kqueuey = async (line: string): Promise<string> =>
    (await earlier.run([...line.split(" "), "--endpoint", cluster.url(1)])).stdout;
  expect(await kqueuey(`message peek ${QUEUE}`)).toContain("waiting");
  expect(await kqueuey(`dlq list ${QUEUE}`)).toContain("on purpose");
}

/** Expects that the queue and its dead-letter queue still have the defaults and their messages, and drains them. */
export async function expectDefaultQueueKept(client: ClusterClient): Promise<void> {
  expect((await client.describeQueue(QUEUE)).attributes).toMatchObject(DEFAULTS);
  expect((await client.describeQueue(DEAD_LETTERS)).attributes.retentionMs).toBe(
    DEFAULTS.retentionMs,
  );
  for (const [name, text] of Object.entries({ [QUEUE]: "waiting", [DEAD_LETTERS]: "dead" })) {
    const messages = await client.queue(name).receive({ maxMessages: 10, waitMs: 20_000 });
    expect(messages).toMatchObject([{ text }]);
    await client.queue(name).tombstone(messages);
  }
}
