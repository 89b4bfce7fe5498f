/** Checks from the history that a message is not delivered before its delay has elapsed since the send. */
import type { History } from "../history/history.ts";
import { messagesOf } from "../history/messages.ts";
import type { HistoryCheck } from "./history-checker.ts";

/** Tolerance for drift of the leader's clock and for rounding to milliseconds. */
const EARLY_RATIO = 0.001;
const EARLY_MS = 5;

/** Reports a message that is delivered before its own delay has elapsed. */
export const delays: HistoryCheck = {
  name: "delays",
  promise: "a delayed message is not delivered before its delay expires",
  check: (history: History, report) => {
    for (const message of messagesOf(history).values()) {
      const [first] = message.deliveries;
      // Only per-message delays are checked here. The queue's default can change, so `audited-delays` checks it.
      const requested = message.sends.map((send) => send.message.delayMs ?? 0);
      if (first === undefined || requested.length === 0) continue;
      const delayMs = Math.min(...requested);
      const sentAt = Math.min(...message.sends.map((send) => send.invokedAt));
      if (first.completedAt >= earliestDelivery(sentAt, delayMs)) continue;
      report(
        `${message.body}: sent at ${sentAt} with a delay of ${delayMs} ms, but delivered at ${first.completedAt}`,
      );
    }
  },
};

/** Returns the earliest true time at which a client may get a message whose send began at `sentAt`. */
export function earliestDelivery(sentAt: number, delayMs: number): number {
  return sentAt + delayMs * (1 - EARLY_RATIO) - EARLY_MS;
}
