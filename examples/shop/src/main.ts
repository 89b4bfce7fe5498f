/** Runs the shop until Ctrl-C. */
import { createClient } from "@kqueuey/client";
import { type Order, takePayments } from "./payments.ts";

const client = createClient();
process.once("SIGINT", () => void client.close());
takePayments(client, console.log);
client.queue("reports").work(({ text }) => console.log(`wrote the ${text} report`));
client.queue<Order>("customs").work(({ data }) => console.log(`cleared ${data.id}`));

const orders: Order[] = [
  { id: "order-4710", country: "FR", euros: 25, card: "valid" },
  { id: "order-4711", country: "CH", euros: 140, card: "slow" },
  { id: "order-4712", country: "FR", euros: 60, card: "expired" },
];
for (const order of orders) await client.topic("orders").publish({ key: order.id, data: order });
