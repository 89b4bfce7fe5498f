/** Runs the black-box checks on a client history. The system tests use it for histories recorded from real clusters. */
import type { History } from "../history/history.ts";
import { attributeLinearizability } from "./attribute-linearizability.ts";
import type { Violation } from "./checker.ts";
import { deadLetterOnce } from "./dead-letter-once.ts";
import { deduplication } from "./deduplication.ts";
import { delays } from "./delays.ts";
import type { HistoryCheck } from "./history-checker.ts";
import { noAcknowledgedSendLost } from "./no-acknowledged-send-lost.ts";
import { noEarlyRedelivery } from "./no-early-redelivery.ts";
import { noPhantomMessages } from "./no-phantom-messages.ts";
import { receiveCount } from "./receive-count.ts";
import { sentAtMostOnce } from "./sent-at-most-once.ts";
import { staleReceipt } from "./stale-receipt.ts";
import { tombstoneFinal } from "./tombstone-final.ts";
import { ViolationList } from "./violation-list.ts";

/** The checks that need nothing but the client history. */
export const HISTORY_CHECKS: readonly HistoryCheck[] = [
  noAcknowledgedSendLost,
  noPhantomMessages,
  sentAtMostOnce,
  deduplication,
  noEarlyRedelivery,
  tombstoneFinal,
  staleReceipt,
  receiveCount,
  delays,
  deadLetterOnce,
  attributeLinearizability,
];

/**
 * Returns all violations. `drained` means that consumers emptied all queues, so that any acknowledged message without a
 * delivery counts as lost.
 */
export function checkHistory(
  history: History,
  end: { readonly drained: boolean } = { drained: true },
): Violation[] {
  const checks = HISTORY_CHECKS.filter((check) => end.drained || check.onlyWhenDrained !== true);
  return checks.flatMap((check) => {
    const violations = new ViolationList(check.name, check.promise);
    check.check(history, (what) => violations.report(what));
    return violations.list;
  });
}
