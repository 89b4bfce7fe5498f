/** Finds the messages whose delay or time to live was set before a step of the wall clock. */
import type { Core } from "../../state/core.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage } from "../../state/queue.ts";
import { CLOCK_JUMP_MS_MIN, type ClockStep } from "../../state/statistics/clock-journal.ts";

/** The deadlines that no longer end at the wall-clock time for which they were set. */
export interface ShiftedDeadlines {
  messages: number;
  /** The largest offset in each direction, or 0 if there is none. */
  lateMs: number;
  earlyMs: number;
  readonly queues: Set<string>;
}

/**
 * Yields the number of positions or queues that it has just visited, so that the caller can spread the work over time.
 */
export type DeadlineSurvey = Generator<number, ShiftedDeadlines, void>;

/** Starts a survey. The state may change whenever it yields. */
export function* surveyDeadlines(core: Core, steps: readonly ClockStep[]): DeadlineSurvey {
  const found: ShiftedDeadlines = { messages: 0, lateMs: 0, earlyMs: 0, queues: new Set() };
  for (const { delayed, jobs, pages, nextSequence } of core.queues.values()) {
    yield 1;
    if (delayed === 0 && (jobs?.expiries.size ?? 0) === 0) continue;
    for (let page = pages.at(0); page !== undefined && page.firstSequence < nextSequence;) {
      surveyPage(page, steps, found);
      const lastSequence = page.firstSequence + page.used - 1;
      const isLast = page === pages.last();
      yield page.used;
      page = isLast ? undefined : pages.at(pages.indexAfter(lastSequence));
    }
  }
  return found;
}

function surveyPage(page: QueuePage, steps: readonly ClockStep[], found: ShiftedDeadlines): void {
  for (let position = 0; position < page.used; position++) {
    const state = page.state(position);
    if (state === STATE.dead) continue;
    if (state !== STATE.delayed && (page.jobs?.expiresAt(position) ?? 0) === 0) continue;
    // A parent has no deadline until its release, which is its last change.
    const progress = page.jobs?.options(position)?.children;
    if (progress?.isWaiting === true) continue;
    const storedMs = Math.max(page.storedSecond(position) * 1_000, progress?.changedAt ?? 0);
    let offsetMs = 0;
    for (const { afterMs, steppedMs } of steps) if (storedMs <= afterMs) offsetMs += steppedMs;
    if (Math.abs(offsetMs) < CLOCK_JUMP_MS_MIN) continue;
    found.messages += 1;
    found.lateMs = Math.max(found.lateMs, offsetMs);
    found.earlyMs = Math.max(found.earlyMs, -offsetMs);
    found.queues.add(page.queue.name);
  }
}
