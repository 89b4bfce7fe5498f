/** Checks from the history that a message is never delivered again after a successful tombstone. */
import { eachMessage, type HistoryJudge } from "./history-checker.ts";

/** Reports a grant that follows a successful tombstone. */
export const tombstoneFinal: HistoryJudge = eachMessage({
  name: "tombstone-final",
  promise: "a successful tombstone is final",
  judgeMessage: (message) => {
    for (const shown of message.showings) {
      if (shown.action !== "tombstone" || shown.result !== "ok") continue;
      for (const delivery of message.deliveries) {
        const isLater = delivery.queue === shown.queue && delivery.token > shown.token;
        if (isLater)
          return `tombstoned with token ${shown.token}, but granted again with token ${delivery.token}`;
        if (delivery.invokedAt > shown.answeredAt) {
          return `tombstoned by ${shown.answeredAt}, but delivered to a receive invoked at ${delivery.invokedAt}`;
        }
      }
    }
    return undefined;
  },
});
