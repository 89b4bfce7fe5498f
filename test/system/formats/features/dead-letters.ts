/** Defines the state of dead letters and redrives that the fixtures hold from feature level 11. */
import assert from "node:assert/strict";
import type { ClusterClient } from "@kqueuey/client";
import { until } from "../../harness/until.ts";
import { DAY_MS, drain, type Feature, takeOne, textsOf } from "./feature.ts";

const REASONS = ["the provider refused order 1", "the provider refused order 2"];

/** A dead letter with two failed attempts, in a managed queue whose inherited retention period was then shortened. */
export const INHERITED_RETENTION: Feature = {
  async write({ client, name }) {
    await client.createQueue(name, { attributes: { attempts: 2, retentionMs: 30 * DAY_MS } });
    const { messageId } = await client.queue(name).send("letter");
    for (const error of REASONS)
      await (await takeOne(client.queue(name))).release({ error, delayMs: 0 });
    await untilStored(client, `${name}.dead`, 1);
    await client.setQueueAttributes(name, { retentionMs: 20 * DAY_MS });
    return [messageId];
  },

  async check({ client, name, notes: [messageId = ""] }) {
    const { job } = await client.explainMessage(name, messageId);
    assert.deepEqual(
      job?.attempts.map(({ error }) => error),
      REASONS,
    );
    const retentionMs = async (): Promise<number | undefined> =>
      (await client.describeQueue(`${name}.dead`)).attributes.retentionMs;
    assert.equal(await retentionMs(), 20 * DAY_MS);
    await client.setQueueAttributes(name, { retentionMs: 40 * DAY_MS });
    assert.equal(await retentionMs(), 40 * DAY_MS);
  },
};

/** A completed redrive that has left the letter of a deleted source, and a running one that waits for a full source. */
export const REDRIVE_PLANS: Feature = {
  async write({ client, name: store }) {
    const [deleted, full] = [`${store}-deleted`, `${store}-full`];
    await client.createQueue(store, { attributes: { attempts: 0 } });
    const failIn = async (name: string, stored: number): Promise<void> => {
      const attributes = { attempts: 1, deadLetter: { queue: store }, maxMessages: 1 };
      await client.createQueue(name, { attributes });
      await client.queue(name).send("letter");
      await (await takeOne(client.queue(name))).release({ error: "failed" });
      await untilStored(client, store, stored);
    };
    await failIn(deleted, 1);
    await client.deleteQueue(deleted);
    await client.redrive({ store });
    await untilRedriven(client, store);
    await failIn(full, 2);
    await client.queue(full).send("filler");
    await client.redrive({ store });
    return [];
  },

  async check({ client, name: store }) {
    const full = `${store}-full`;
    const [waiting] = await client.listRedrives({ store });
    assert.equal(waiting?.status, "running");
    await client.setQueueAttributes(full, { maxMessages: null });
    assert.deepEqual(textsOf(await drain(client.queue(full), 2)), ["filler", "letter"]);
    await untilRedriven(client, store);
    const tasks = await client.listRedrives({ store });
    assert.deepEqual(
      tasks.map(({ moved, left }) => ({ moved, left })),
      [1, 0].map((moved) => ({ moved, left: [{ reason: "source_deleted", count: 1 }] })),
    );
    await untilStored(client, store, 1);
  },
};

async function untilRedriven(client: ClusterClient, store: string): Promise<void> {
  await until(async () => (await client.listRedrives({ store }))[0]?.status === "completed", {
    what: `the redrive of ${store} to complete`,
  });
}

async function untilStored(client: ClusterClient, store: string, count: number): Promise<void> {
  await until(async () => (await client.describeDeadLetters({ store })).count === count, {
    what: `${count} dead letters in ${store}`,
  });
}
