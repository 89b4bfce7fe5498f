/** Tests `kqueuey dlq list` and `kqueuey dlq redrive`. */
import type { Client } from "@kqueuey/client";
import { expect, test } from "vitest";
import { type CommandLine, setUp } from "../../testing/command-line.ts";

/** Creates the queue `orders` with the dead-letter queue `failed`, and any other named queues. */
async function createOrders(t: CommandLine, ...others: string[]): Promise<Client> {
  const client = await t.client("failed", ...others);
  const deadLetter = { queue: "failed", maximumReceives: 3 };
  await client.createQueue("orders", { attributes: { deadLetter } });
  return client;
}

test("dlq list shows each dead-letter queue with its message count and oldest message", async () => {
  const t = setUp({}, { now: new Date(1_700_000_000_000) });
  const client = await createOrders(t);
  await client.queue("failed").sendBatch(["a", "b", { body: "c", delayMs: 600_000 }]);
  await (await t.cluster()).advance("1m");
  expect((await t.run("dlq", "list")).out).toBe(
    "QUEUE   DEAD-LETTER QUEUE  MESSAGES  OLDEST\norders  failed                    3   1m 1s\n",
  );
});

test("dlq list of a queue shows the total, and says that the tables cover one page", async () => {
  const t = setUp();
  await (await createOrders(t)).queue("failed").sendBatch(["a", "b", "c"]);
  const { out } = await t.run("dlq", "list", "orders", "--limit", "2");
  expect(out).toMatch(/^3 messages in failed, none consumed\nboth tables cover only the first 2;/);
  expect((await t.run("dlq", "list", "orders")).out).not.toContain("only the first");
});

test("dlq redrive --to moves from a dead-letter queue, and never from an ordinary queue", async () => {
  const t = setUp();
  await createOrders(t, "mails", "late");
  for (const name of ["orders", "failed"]) {
    expect(await t.run("dlq", "redrive", name, "--to", "late")).toMatchObject({ code: 0 });
    await (await t.cluster()).advance("2s");
  }
  expect(await t.run("dlq", "redrive", "mails", "--to", "late")).toMatchObject({
    code: 2,
    err: expect.stringContaining("`kqueuey queue redrive mails --to late`"),
  });
  expect(t.spy.calls.filter(([method]) => method === "startMoveTask")).toEqual([
    ["startMoveTask", "orders", { deadLetters: true, destination: "late" }],
    ["startMoveTask", "failed", { destination: "late" }],
  ]);
});
