/** Places three orders, and runs the shop's workers until Ctrl-C. */
import { createClient } from "@kqueuey/client";
import { placeOrder, startWorkers } from "./shop.ts";

const client = createClient();
process.once("SIGINT", () => void client.close());
startWorkers(client, console.log);

await placeOrder(client, { id: "order-4710", country: "FR", euros: 25, card: "valid" });
await placeOrder(client, { id: "order-4711", country: "CH", euros: 140, card: "slow" });
await placeOrder(client, { id: "order-4712", country: "FR", euros: 60, card: "expired" });
