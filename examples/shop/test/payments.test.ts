/** Tests the payments without a server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestCluster } from "@kqueuey/client/testing";
import { takePayments } from "../src/payments.ts";

await test("a retried payment gets one invoice", async (t) => {
  const cluster = await startTestCluster({ declare: new URL("../queues.yaml", import.meta.url) });
  t.after(() => cluster.stop());
  const client = cluster.client();
  takePayments(client, console.log);

  await client.topic("orders").publish({ data: { id: "order-1", euros: 30, card: "slow" } });
  await cluster.advance("1m");

  const invoices = await client.queue("invoices").receive({ maxMessages: 10 });
  assert.equal(invoices.length, 1);
});
