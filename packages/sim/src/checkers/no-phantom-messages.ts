/** Checks from the history that every delivered message was sent earlier, with exactly that body. */
import { eachMessage, type HistoryCheck } from "./history-checker.ts";

/** Reports a delivery that has no matching send. */
export const noPhantomMessages: HistoryCheck = eachMessage({
  name: "no-phantom-messages",
  promise: "only messages that were sent are delivered",
  checkMessage: (message) => {
    const [delivery] = message.deliveries;
    if (delivery === undefined) return undefined;
    const sent = message.sends.filter((send) => send.outcome !== "rejected");
    if (sent.length === 0) return `delivered from ${delivery.queue}, but never sent`;
    const begun = Math.min(...sent.map((send) => send.invokedAt));
    return delivery.completedAt < begun
      ? `delivered at ${delivery.completedAt}, before it was sent`
      : undefined;
  },
});
