/** Tests the shop on an in-process cluster that has the queues of queues.yaml and a virtual clock. */
import { startTestCluster } from "@kqueuey/client/testing";
import { expect, onTestFinished, test } from "vitest";
import { placeOrder, startWorkers } from "./shop.ts";

async function openShop() {
  const kq = await startTestCluster({
    declare: new URL("../queues.yaml", import.meta.url),
    now: new Date("2031-01-06T12:00:00Z"),
  });
  onTestFinished(() => kq.stop());
  const client = kq.client();
  const printed: string[] = [];
  startWorkers(client, (line) => printed.push(line));
  return { kq, client, printed };
}

test("an export order clears customs, and gets one invoice after its payment is retried", async () => {
  const { kq, client, printed } = await openShop();
  await placeOrder(client, { id: "order-1", country: "US", euros: 30, card: "slow" });
  await kq.advance("5s");
  expect(printed).toContain("cleared order-1 for US");
  const invoices = await client.queue("invoices").receive({ maxMessages: 10 });
  expect(invoices.map(({ data }) => data)).toEqual([{ id: "order-1", euros: 30 }]);
});

test("an order with an expired card becomes a dead letter, and gets no invoice", async () => {
  const { kq, client } = await openShop();
  await placeOrder(client, { id: "order-2", country: "FR", euros: 30, card: "expired" });
  await kq.advance("5s");
  expect((await client.peekMessages("payments", { state: "dead" })).messages).toHaveLength(1);
  expect(await client.queue("invoices").receive()).toEqual([]);
});

test("the sales report is written once a day", async () => {
  const { kq, printed } = await openShop();
  await kq.advance("7d");
  expect(printed).toEqual(Array(7).fill("wrote the sales report"));
});
