/** Checks from the history that a send is stored at most once, despite retries and lost responses. */
import { eachMessage, type HistoryCheck } from "./history-checker.ts";

/** Reports a body that was observed under more than one message id. */
export const sentAtMostOnce: HistoryCheck = eachMessage({
  name: "sent-at-most-once",
  promise: "a send is stored at most once, however often it is retried",
  checkMessage: (message) => {
    const ids = new Set([
      ...message.deliveries.map((delivery) => delivery.messageId),
      ...message.sends.flatMap(({ messageId }) => (messageId === undefined ? [] : [messageId])),
    ]);
    return ids.size > 1 ? `stored as ${[...ids].join(", ")}` : undefined;
  },
});
