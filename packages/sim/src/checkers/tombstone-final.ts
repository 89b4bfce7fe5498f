/**
 * Checks from the history that a message is never delivered again after a successful tombstone (a consumer's
 * acknowledgement, which deletes the message).
 */
import { eachMessage, type HistoryCheck } from "./history-checker.ts";

/** Reports a grant that follows a successful tombstone. */
export const tombstoneFinal: HistoryCheck = eachMessage({
  name: "tombstone-final",
  promise: "a successful tombstone is final",
  checkMessage: (message) => {
    for (const use of message.receiptUses) {
      if (use.action !== "tombstone" || use.result !== "ok") continue;
      for (const delivery of message.deliveries) {
        const isLater = delivery.queue === use.queue && delivery.token > use.token;
        if (isLater)
          return `tombstoned with token ${use.token}, but granted again with token ${delivery.token}`;
        if (delivery.invokedAt > use.completedAt) {
          return `tombstoned by ${use.completedAt}, but delivered to a receive invoked at ${delivery.invokedAt}`;
        }
      }
    }
    return undefined;
  },
});
