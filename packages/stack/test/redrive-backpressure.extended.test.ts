/** Tests that a redrive returns the letters of other sources while one source is full, also across a failover. */
import { must } from "@kqueuey/base";
import type { ClusterClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { simulate } from "../src/cluster/stack-cluster.ts";

const LETTERS = 60;
const GROUPS = 3;
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;
const BODIES = Array.from({ length: LETTERS }, (_, at) => String(at));

/** Acknowledges `count` messages, and returns their bodies in the order of delivery. */
async function consume(client: ClusterClient, name: string, count: number): Promise<string[]> {
  const queue = client.queue(name);
  const bodies: string[] = [];
  while (bodies.length < count) {
    const maxMessages = Math.min(10, count - bodies.length);
    const messages = await queue.receive({ maxMessages, waitMs: 20_000 });
    expect(messages).not.toEqual([]);
    bodies.push(...messages.map(({ text }) => text));
    await Promise.all(messages.map((message) => message.ack()));
  }
  return bodies;
}

function byGroup(bodies: readonly string[]): string[] {
  return bodies.toSorted((a, b) => (Number(a) % GROUPS) - (Number(b) % GROUPS));
}

test.each([
  { nodes: 1, partitions: 1, isFifo: false },
  { nodes: 3, partitions: 2, isFifo: false },
  { nodes: 3, partitions: 2, isFifo: true },
])(
  "a full source holds up no other, and gets each letter once ($nodes nodes, $partitions partitions, FIFO $isFifo)",
  ({ nodes, partitions, isFifo }) =>
    simulate({ nodes }, async (stack) => {
      const client = stack.spawn("app").client();
      const suffix = isFifo ? ".fifo" : "";
      const [store, alpha, beta] = [`store${suffix}`, `alpha${suffix}`, `beta${suffix}`];
      const kind = isFifo ? { fifo: FIFO } : {};
      const source = { ...kind, deadLetter: { queue: store, maximumReceives: 1 } };
      await client.createQueue(store, { attributes: { ...kind, partitions } });
      await client.createQueue(alpha, { attributes: source });
      await client.createQueue(beta, { attributes: { ...source, partitions } });
      const messages = BODIES.map((body, at) => ({
        body,
        ...(isFifo && { groupId: `g${at % GROUPS}` }),
      }));
      for (const name of [alpha, beta]) {
        const queue = client.queue(name);
        await queue.sendBatch(messages);
        const hasFailedAll = await stack.until(async () => {
          const received = await queue.receive({ maxMessages: 10, waitMs: 0 });
          if (received.length > 0) await queue.release(received, { error: "failed" });
          return (await client.describeDeadLetters({ source: name })).count === LETTERS;
        });
        expect(hasFailedAll).toBe(true);
      }
      await client.setQueueAttributes(alpha, { maxMessages: 5 });

      await client.redrive({ store });
      const task = async () => (await client.listRedrives({ store }))[0];
      const returned = [await consume(client, beta, LETTERS)];
      const early = await consume(client, alpha, LETTERS / 3);
      expect(await task()).toMatchObject({ status: "running" });
      if (nodes > 1) {
        const victim = must(stack.leaderOf(store), "a leader");
        stack.inject({ kind: "crash", atMs: 0, victim, power: true, effect: 0, durationMs: 5_000 });
        await stack.sleep(6_000);
      }
      const late = await consume(client, alpha, LETTERS - early.length);
      returned.push([...early, ...late]);

      await stack.until(async () => (await task())?.status !== "running");
      expect(await task()).toMatchObject({ status: "completed", moved: 2 * LETTERS });
      for (const bodies of returned) {
        if (isFifo) expect(byGroup(bodies)).toEqual(byGroup(BODIES));
        else expect(bodies.toSorted()).toEqual(BODIES.toSorted());
      }
      for (const name of [store, alpha, beta])
        expect(await client.describeQueue(name)).toMatchObject({ available: 0, inFlight: 0 });
    }),
);
