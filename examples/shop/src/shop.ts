/** The shop's producer and workers. They create no queues, because queues.yaml declares them. */
import { type ClusterClient, DeadLetter } from "@kqueuey/client";

/** An order. Its `card` decides how the simulated bank responds. */
export interface Order {
  readonly id: string;
  readonly country: string;
  readonly euros: number;
  readonly card: "valid" | "slow" | "expired";
}

/** Publishes an order. The key makes a second call for the same order harmless. */
export async function placeOrder(client: ClusterClient, order: Order): Promise<void> {
  await client.topic<Order>("orders").publish({ key: order.id, data: order });
}

/** Starts the workers, which run until the client closes. The queue `invoices` is handled by invoice.py. */
export function startWorkers(client: ClusterClient, print: (line: string) => void): void {
  const invoices = client.queue<Pick<Order, "id" | "euros">>("invoices");

  client.queue<Order>("payments").work(
    ({ data: { id, euros, card }, attempt }, context) => {
      // An ordinary error is retried. A DeadLetter skips the remaining attempts.
      if (card === "slow" && attempt === 1) throw new Error("the bank did not respond");
      if (card === "expired") throw new DeadLetter("the card has expired");
      print(`charged ${euros} EUR for ${id}`);
      // The cluster stores this follow-up message together with the acknowledgement, or not at all.
      context.send(invoices, { data: { id, euros } });
    },
    { onError: (error) => print(`a payment failed: ${String(error)}`) },
  );

  client.queue<Order>("customs").work(({ data: { id, country } }) => {
    print(`cleared ${id} for ${country}`);
  });

  client.queue("reports").work(({ text }) => print(`wrote the ${text} report`));
}
