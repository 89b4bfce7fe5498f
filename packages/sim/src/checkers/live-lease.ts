/**
 * Checks that a consumer never receives a lease that has already expired by the leader's clock. A follower that
 * forwards a response knows the leader's time only to within the network delay, so responses from followers get a grace
 * period.
 */
import { messagesOf } from "../history/messages.ts";
import type { HistoryCheck } from "./history-checker.ts";

/** The grace period, unless a link to the follower was so slow that it needs a longer one. */
const GRACE_MS = 2_500;
/** Longer than the delay of a simulated link that no fault has slowed down. */
const BASE_DELAY_MS = 500;

/** Reports a delivery whose lease had expired when the response arrived. */
export const liveLease: HistoryCheck = {
  name: "live-lease",
  promise: "no consumer receives an expired lease",
  check: (history, report) => {
    for (const message of messagesOf(history).values()) {
      for (const delivery of message.deliveries) {
        const { deadline, grantedAt, clusterTimeMs, token, node, isFromLeader } = delivery;
        // Consumers request a zero-length lease when they only want to peek.
        if (deadline === undefined || clusterTimeMs === undefined || deadline === grantedAt)
          continue;
        const graceMs = Math.max(GRACE_MS, delivery.linkDelayMs + BASE_DELAY_MS);
        if (clusterTimeMs < deadline + (isFromLeader ? 0 : graceMs)) continue;
        report(
          `${message.body}: node ${node} delivered token ${token} at ${clusterTimeMs}, but its lease expired at ${deadline}`,
        );
      }
    }
  },
};
