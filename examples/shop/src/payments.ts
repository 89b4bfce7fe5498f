/** Takes the payment for each order. */
import { type ClusterClient, DeadLetter } from "@kqueuey/client";

/** An order. Its `card` decides how the simulated bank responds. */
export interface Order {
  readonly id: string;
  readonly euros: number;
  readonly card: "valid" | "slow" | "expired";
  readonly country?: string;
}

/** Starts a worker that runs until the client closes. */
export function takePayments(client: ClusterClient, print: (line: string) => void): void {
  client.queue<Order>("payments").work(
    ({ data: { id, euros, card }, attempt }, context) => {
      if (card === "slow" && attempt === 1) throw new Error("the bank did not respond");
      if (card === "expired") throw new DeadLetter("the card has expired");
      print(`charged ${euros} EUR for ${id}`);
      context.send("invoices", { data: { id, euros } });
    },
    { onError: (error) => print(`a payment failed: ${String(error)}`) },
  );
}
