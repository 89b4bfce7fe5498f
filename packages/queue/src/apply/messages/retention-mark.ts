/**
 * Protects the stored messages of a managed dead-letter queue from a shorter retention period that it inherits.
 *
 * When its period becomes shorter, a partition adds a *retention mark*, which keeps the earlier period for the messages
 * that it has. The marks divide the sequence numbers into *spans*, each of which has one period. No mark is ever
 * extended to later messages, except at `RETENTION_MARKS_MAX`, so a mark without retention keeps only its own messages.
 *
 * A change of the queue's attributes drops the marks that have no message left or that the new period has reached, and
 * drops all marks if a user has chosen that period. Housekeeping drops none, because replicas visit a queue at
 * different times.
 */
import { must } from "@kqueuey/base";
import { sparesEarlierMessages } from "../../format/queues/retention-origin.ts";
import type { Core } from "../../state/core.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import {
  NO_RETENTION_MARKS,
  RETENTION_MARKS_MAX,
  type RetentionMark,
} from "../../state/retention-marks.ts";
import { trackEnqueueSecond } from "./state-transitions.ts";

/** The messages with `from <= sequence < below`, and their retention period. */
export interface RetentionSpan extends RetentionMark {
  readonly from: number;
}

/**
 * Applies a queue's retention period to its stored messages. The caller has touched the queue, and has replaced its
 * attributes and extra attributes. A partition may skip versions, so only the newest version decides about the marks.
 */
export function applyRetentionChange(core: Core, queue: QueueState, beforeMs: number): void {
  const isInherited = core.rules.inheritsRetention && sparesEarlierMessages(queue.extra);
  queue.retentionMarks = isInherited ? marksAfterChange(queue, beforeMs) : NO_RETENTION_MARKS;
  for (const { below, retentionMs } of queue.retentionMarks) {
    core.chain.number(below);
    core.chain.number(retentionMs);
  }
  if (queue.stored > 0) trackEnqueueSecond(core, queue, queue.oldestSecond);
}

/** Returns the spans of a queue in sequence order. The messages after the last mark have the period `currentMs`. */
export function retentionSpans(queue: QueueState, currentMs: number): RetentionSpan[] {
  const spans: RetentionSpan[] = [];
  let from = 0;
  for (const { below, retentionMs } of queue.retentionMarks) {
    spans.push({ from, below, retentionMs });
    from = below;
  }
  spans.push({ from, below: queue.nextSequence, retentionMs: currentMs });
  return spans;
}

/** Returns a lower bound of the enqueue seconds of a page's messages in a span, or infinity if it has none. */
export function oldestSecondInSpan(page: QueuePage, { from, below }: RetentionSpan): number {
  let oldest = Number.POSITIVE_INFINITY;
  const first = Math.max(0, from - page.firstSequence);
  const end = Math.min(page.used, below - page.firstSequence);
  if (page.live === 0) return oldest;
  if (first === 0 && end === page.used) return page.oldestSecond;
  for (let position = first; position < end; position++) {
    if (page.state(position) !== STATE.dead)
      oldest = Math.min(oldest, page.enqueuedSecond(position));
  }
  return oldest;
}

function marksAfterChange(queue: QueueState, beforeMs: number): readonly RetentionMark[] {
  const marks = retentionSpans(queue, beforeMs)
    .filter((span) => span.retentionMs > queue.attributes.retentionMs && hasMessages(queue, span))
    .map(({ below, retentionMs }) => ({ below, retentionMs }));
  if (marks.length > RETENTION_MARKS_MAX) {
    // The newest messages join the previous mark, whose period is longer than theirs, but is not off.
    const { below } = must(marks.pop(), "the newest mark");
    must(marks.at(-1), "the previous mark").below = below;
  }
  return marks;
}

function hasMessages({ pages }: QueueState, span: RetentionSpan): boolean {
  for (let index = pages.indexAfter(span.from - 1); ; index++) {
    const page = pages.at(index);
    if (page === undefined || page.firstSequence >= span.below) return false;
    if (oldestSecondInSpan(page, span) < Number.POSITIVE_INFINITY) return true;
  }
}
