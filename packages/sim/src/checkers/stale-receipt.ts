/**
 * Checks fencing: the tokens of a message only increase, a receipt is invalid once a later one has been issued, and a
 * forged receipt is never valid.
 */
import type { MessageHistory } from "../history/messages.ts";
import { eachMessage, type HistoryJudge } from "./history-checker.ts";

/** Reports accepted stale or forged receipts, and decreasing tokens. */
export const staleReceipt: HistoryJudge = eachMessage({
  name: "stale-receipt",
  promise: "a stale receipt changes nothing, and fencing tokens only increase",
  judgeMessage: (message) => findForged(message) ?? findDecreasing(message) ?? findStale(message),
});

/** Forged receipts belong to no message and are recorded under the empty body. */
function findForged(message: MessageHistory): string | undefined {
  if (message.body !== "") return undefined;
  const worked = message.showings.find((shown) => shown.result === "ok");
  return worked === undefined ? undefined : `${worked.action} succeeded with a forged receipt`;
}

function findDecreasing(message: MessageHistory): string | undefined {
  // Deliveries are in completion order. One that completed before another was invoked must have the smaller token.
  const newest = new Map<string, { token: number; answeredAt: number }>();
  for (const delivery of message.deliveries) {
    const before = newest.get(delivery.queue);
    const isOlder = before !== undefined && delivery.token < before.token;
    if (isOlder && delivery.invokedAt > before.answeredAt) {
      return `token ${delivery.token} was granted after token ${before.token}`;
    }
    if (before === undefined || delivery.token > before.token) {
      newest.set(delivery.queue, { token: delivery.token, answeredAt: delivery.answeredAt });
    }
  }
  return undefined;
}

function findStale(message: MessageHistory): string | undefined {
  for (const shown of message.showings) {
    if (shown.result !== "ok") continue;
    const newer = message.deliveries.find(
      (delivery) =>
        delivery.queue === shown.queue &&
        delivery.token > shown.token &&
        delivery.answeredAt < shown.invokedAt,
    );
    if (newer !== undefined) {
      return `${shown.action} succeeded with token ${shown.token} after token ${newer.token} was delivered`;
    }
  }
  return undefined;
}
