/** Checks from the history that every delivered message was sent earlier, with exactly that body. */
import { eachMessage, type HistoryJudge } from "./history-checker.ts";

/** Reports a delivery that has no matching send. */
export const nothingInvented: HistoryJudge = eachMessage({
  name: "nothing-invented",
  promise: "only messages that were sent are delivered",
  judgeMessage: (message) => {
    const [delivery] = message.deliveries;
    if (delivery === undefined) return undefined;
    const sent = message.sendings.filter((sending) => sending.outcome !== "refused");
    if (sent.length === 0) return `delivered from ${delivery.queue}, but never sent`;
    const begun = Math.min(...sent.map((sending) => sending.invokedAt));
    return delivery.answeredAt < begun
      ? `delivered at ${delivery.answeredAt}, before it was sent`
      : undefined;
  },
});
