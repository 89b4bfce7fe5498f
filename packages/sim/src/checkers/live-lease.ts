/**
 * Checks that a consumer never receives a lease that has already expired by the leader's clock. A follower that
 * forwards a response knows the leader's time only to within the network delay, so responses from followers get a grace
 * period.
 */
import { messagesOf } from "../history/messages.ts";
import type { HistoryCheck } from "./history-checker.ts";

/** Longer than the delay of the slowest simulated link. */
const GRACE_MS = 2_500;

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
        if (clusterTimeMs < deadline + (isFromLeader ? 0 : GRACE_MS)) continue;
        report(
          `${message.body}: node ${node} delivered token ${token} at ${clusterTimeMs}, but its lease expired at ${deadline}`,
        );
      }
    }
  },
};
