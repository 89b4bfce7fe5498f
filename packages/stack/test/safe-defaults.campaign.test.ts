/** Checks that a queue which was created without any option keeps its jobs, over a year of virtual time. */
import { DeadLetter, type NewQueueAttributes } from "@kqueuey/client";
import { startTestCluster } from "@kqueuey/client/testing";
import { expect, onTestFinished, test, vi } from "vitest";

const DAY_MS = 86_400_000;
const QUIET = { onError: () => undefined };

async function start() {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const client = kq.client();
  const countOf = async (queue: string): Promise<number> => {
    const { available, inFlight, delayed } = await client.describeQueue(queue);
    return available + inFlight + delayed;
  };
  return { kq, client, countOf };
}

/** Stores a dead letter and two waiting jobs, and returns what is left of them after a year without workers. */
async function survivorsOfAYear(
  attributes: NewQueueAttributes = {},
): Promise<Record<string, readonly string[]>> {
  const { kq, client } = await start();
  await client.createQueue("emails", { attributes });
  const emails = client.queue("emails");
  await emails.send("undeliverable");
  const worker = emails.work(() => Promise.reject(new DeadLetter("no such address")), QUIET);
  await kq.advance("1m");
  await worker.stop();
  await emails.sendBatch(["first", "second"]);
  await kq.advance(366 * DAY_MS);
  const textsIn = async (state: "all" | "dead"): Promise<readonly string[]> => {
    const { messages } = await client.peekMessages("emails", { state });
    return messages.map(({ text = "" }) => text);
  };
  return { waiting: await textsIn("all"), dead: await textsIn("dead") };
}

test("a queue without options still has its waiting jobs and dead letters after a year", async () => {
  expect(await survivorsOfAYear()).toEqual({
    waiting: ["first", "second"],
    dead: ["undeliverable"],
  });
});

test("a queue with a retention of four days loses all of them", async () => {
  expect(await survivorsOfAYear({ retentionMs: 4 * DAY_MS })).toEqual({ waiting: [], dead: [] });
});

test("a job that always fails outlasts a night, and is a dead letter after 25 attempts", async () => {
  const { kq, client, countOf } = await start();
  await client.ensureQueue("hooks");
  await client.queue("hooks").send("job");
  const handler = vi.fn(() => Promise.reject(new Error("HTTP 500")));
  client.queue("hooks").work(handler, QUIET);
  await kq.advance("12h");
  expect([await countOf("hooks"), await countOf("hooks.dead")]).toEqual([1, 0]);
  await kq.advance("2h");
  expect([await countOf("hooks"), await countOf("hooks.dead")]).toEqual([0, 1]);
  expect(handler).toHaveBeenCalledTimes(25);
});

test.each([1, 3])(
  "an old job gets the whole retention of a named dead-letter queue, with %i partitions",
  async (partitions) => {
    const { kq, client, countOf } = await start();
    await client.createQueue("failed", { attributes: { retentionMs: DAY_MS, partitions } });
    const attributes = { attempts: 1, deadLetter: { queue: "failed" } };
    await client.createQueue("emails", { attributes });
    await client.queue("emails").send("job");
    await kq.advance("5d");
    client.queue("emails").work(() => Promise.reject(new Error("HTTP 500")), QUIET);
    await kq.advance("23h");
    expect(await countOf("failed")).toBe(1);
    await kq.advance("2h");
    expect(await countOf("failed")).toBe(0);
  },
);

test("the defaults apply only to a new queue, and can be turned off at its creation", async () => {
  const { client } = await start();
  const settingsOf = async (queue: string): Promise<readonly unknown[]> => {
    const { retentionMs, attempts } = (await client.describeQueue(queue)).attributes;
    return [retentionMs, attempts];
  };
  await client.createQueue("plain");
  await client.createQueue("ordered.fifo");
  await client.ensureQueue("endless", { attributes: { deadLetter: null } });
  await client.ensureQueue("old", { attributes: { retentionMs: 4 * DAY_MS, attempts: null } });
  expect(await client.createQueue("old")).toEqual({ created: false });
  expect(await client.ensureQueue("old")).toEqual({ created: false, changed: [] });
  const names = ["plain", "plain.dead", "ordered.fifo", "endless", "old"];
  expect(await Promise.all(names.map(settingsOf))).toEqual([
    [0, 25],
    [0, undefined],
    [0, undefined],
    [0, undefined],
    [4 * DAY_MS, undefined],
  ]);
  await expect(client.createQueue("plain", { attributes: { attempts: 0 } })).rejects.toMatchObject({
    code: "QUEUE_EXISTS",
  });
});

test("a managed queue follows its owner's retention, unless a user has chosen its period", async () => {
  const { client } = await start();
  const daysOf = async (queue: string): Promise<number> =>
    (await client.describeQueue(`${queue}.dead`)).attributes.retentionMs / DAY_MS;
  const names = ["short", "long", "chosen"];
  for (const [index, days] of [4, 30, 4].entries())
    await client.createQueue(names[index] ?? "", { attributes: { retentionMs: days * DAY_MS } });
  await client.setQueueAttributes("chosen.dead", { retentionMs: 7 * DAY_MS });
  expect(await Promise.all(names.map(daysOf))).toEqual([14, 30, 7]);
  for (const name of names) await client.ensureQueue(name, { attributes: { retentionMs: null } });
  expect(await Promise.all(names.map(daysOf))).toEqual([0, 0, 7]);
  expect(await client.listQueues({ retentionMs: 7 * DAY_MS })).toEqual({ queues: ["chosen.dead"] });
});
