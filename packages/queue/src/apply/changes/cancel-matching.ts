/** Applies `cancelMatching`, one bounded step of a scan that cancels the messages which match a filter. */

import { must } from "@kqueuey/base";
import {
  readCancelMatching,
  SCAN_PROGRESS,
  type ScanStep,
} from "../../format/commands/cancel-matching.ts";
import type { ScanProgress } from "../../format/commands/outcome.ts";
import { SCAN_CHANGES_MAX, SCAN_MESSAGES_MAX, SCAN_SPAN_MAX } from "../../format/limits.ts";
import { type Core, STEP } from "../../state/core.ts";
import { type Located, locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { type Call, queueOf } from "../call.ts";
import { isCancelled } from "../messages/job-index.ts";
import { scan } from "../moves/source-filter.ts";
import { restartRetryWindow } from "../partitions/sealed.ts";
import { cancelMessage } from "./cancel-message.ts";
import { matcherOf } from "./message-filter.ts";

/** Applies `cancelMatching`. */
export function applyCancelMatching(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const step = must(readCancelMatching(call.reader()), "the fields of a validated command");
  core.chain.mix(STEP.scan);
  core.chain.number(queue.id);
  const progress = runStep(core, queue, step);
  core.chain.number(progress.next);
  if (progress.cancelled > 0) restartRetryWindow(core, queue);
  const record = call.beginRecord();
  if (record !== undefined) SCAN_PROGRESS.write(record, progress);
  if (call.needsOutcome) call.outcome = { kind: "scanned", ...progress, replayed: false };
}

function runStep(core: Core, queue: QueueState, step: ScanStep): ScanProgress {
  const counts = { cancelled: 0, running: 0, moving: 0 };
  const matches = matcherOf(queue, step.filter);
  if (matches === undefined) return { next: step.end, ...counts };
  const budget = { left: SCAN_MESSAGES_MAX };
  let next = scan(queue, step, budget, () => true);
  const end = Math.min(step.end, next + SCAN_SPAN_MAX);
  for (;;) {
    // A cancellation can free its page, so the scan resumes from a sequence number and keeps no page.
    next = scan(queue, { from: next, end }, budget, matches);
    if (next === end || budget.left === 0 || counts.cancelled === SCAN_CHANGES_MAX) break;
    const message = must(locate(queue, next), "the message at which the scan has stopped");
    const result = cancelMatch(core, message, step.action);
    if (result !== undefined) counts[result] += 1;
    budget.left -= 1;
    next += 1;
  }
  return { next, ...counts };
}

/** Returns how a matching message counts. One whose lease has already been cancelled does not count again. */
function cancelMatch(
  core: Core,
  message: Located,
  action: ScanStep["action"],
): "cancelled" | "running" | "moving" | undefined {
  const { page, position } = message;
  const state = page.state(position);
  if (state === STATE.outbox) return "moving";
  if (isCancelled(page, position)) return undefined;
  if (state === STATE.leased && action === "cancel") return "running";
  core.touch(page.queue);
  core.chain.number(page.firstSequence + position);
  cancelMessage(core, message);
  return "cancelled";
}
