/**
 * Checks from the history that a message's receive count increases with every new lease that reaches a consumer. The
 * check is skipped if a move task may have reset the count.
 */
import { grantsOf, type MessageHistory, queuesOf } from "../history/messages.ts";
import { type HistoryCheck, unlessMoved } from "./history-checker.ts";

/** Reports a grant whose receive count is not above that of the previous grant. */
export const receiveCount: HistoryCheck = unlessMoved({
  name: "receive-count",
  promise: "the receive count is the number of delivered grants",
  checkMessage: (message) => {
    for (const queue of queuesOf(message)) {
      let before = 0;
      for (const grant of grantsOf(message, queue)) {
        if (grant.receiveCount <= before) {
          return `the grant with token ${grant.token} has receive count ${grant.receiveCount}, after count ${before}`;
        }
        // The last attempt of a worker counts only if it is claimed. The checker `responses` verifies that exactly.
        const isProvisional = (grant.lastAttempt ?? 0) > 0;
        before =
          isProvisional || wasUndone(message, queue, grant.token) ? before : grant.receiveCount;
      }
    }
    return undefined;
  },
});

/** Whether the consumer may have returned the grant as undelivered, which restores the count. */
function wasUndone(message: MessageHistory, queue: string, token: number): boolean {
  return message.receiptUses.some(
    (use) =>
      use.action === "undelivered" &&
      use.queue === queue &&
      use.token === token &&
      (use.result === "ok" || use.result === "unknown"),
  );
}
