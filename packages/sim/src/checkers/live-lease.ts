/**
 * Checks that a consumer never receives a lease that has already expired by the leader's clock. A follower that
 * forwards a response knows cluster time only to within its link delay, so its responses get a grace period.
 */
import { messagesOf } from "../history/messages.ts";
import type { HistoryJudge } from "./history-checker.ts";

/** Longer than the delay of the slowest simulated link. */
const GRACE_MS = 2_500;

/** Reports a delivery whose lease had expired when the response arrived. */
export const liveLease: HistoryJudge = {
  name: "live-lease",
  promise: "no consumer receives an expired lease",
  judge: (history, broken) => {
    for (const message of messagesOf(history).values()) {
      for (const delivery of message.deliveries) {
        const { deadline, grantedAt, clusterTimeMs, token, node, isLeaders } = delivery;
        // Consumers request a zero-length lease when they only want to peek.
        if (deadline === undefined || clusterTimeMs === undefined || deadline === grantedAt)
          continue;
        if (clusterTimeMs < deadline + (isLeaders ? 0 : GRACE_MS)) continue;
        broken(
          `${message.body}: node ${node} delivered token ${token} at ${clusterTimeMs}, but its lease expired at ${deadline}`,
        );
      }
    }
  },
};
