/** Tests the shop on an in-process cluster that has the queues of queues.yaml and a virtual clock. */
import { startTestCluster } from "@kqueuey/client/testing";
import { expect, onTestFinished, test } from "vitest";
import { type Order, takePayments } from "./payments.ts";

async function openShop() {
  const kq = await startTestCluster({
    declare: new URL("../queues.yaml", import.meta.url),
    now: new Date("2031-01-06T12:00:00Z"),
  });
  onTestFinished(() => kq.stop());
  const client = kq.client();
  takePayments(client, () => undefined);
  const placeOrder = (data: Order) => client.topic("orders").publish({ data });
  return { kq, client, placeOrder };
}

test("an export order reaches customs, and gets one invoice after its payment is retried", async () => {
  const { kq, client, placeOrder } = await openShop();
  await placeOrder({ id: "order-1", country: "US", euros: 30, card: "slow" });
  await kq.advance("5s");
  const exported = await client.queue("customs").receive({ maxMessages: 10 });
  expect(exported.map(({ data }) => data)).toMatchObject([{ id: "order-1", country: "US" }]);
  const invoices = await client.queue("invoices").receive({ maxMessages: 10 });
  expect(invoices.map(({ data }) => data)).toEqual([{ id: "order-1", euros: 30 }]);
});

test("an order with an expired card becomes a dead letter, and gets no invoice", async () => {
  const { kq, client, placeOrder } = await openShop();
  await placeOrder({ id: "order-2", country: "FR", euros: 30, card: "expired" });
  await kq.advance("5s");
  expect((await client.peekMessages("payments", { state: "dead" })).messages).toHaveLength(1);
  expect(await client.queue("invoices").receive()).toEqual([]);
});

test("the sales report is requested once a day", async () => {
  const { kq, client } = await openShop();
  const reports: string[] = [];
  client.queue("reports").work(({ text }) => void reports.push(text));
  await kq.advance("7d");
  expect(reports).toEqual(Array(7).fill("sales"));
});
