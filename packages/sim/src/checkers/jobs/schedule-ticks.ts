/**
 * Checks that each tick of a schedule sends exactly one message, through failovers and jumps of the wall clock. The
 * ticks that leaders propose must follow each other without a gap, and none may be early. Only a tick that is a minute
 * late may be left out. The queue must store a message for exactly the ticks that the model accepts.
 */
import type { FiredTick } from "../../auditor/jobs/job-model.ts";
import { CALENDAR } from "../../cluster/calendar.ts";
import type { JobCheck, JobQueue } from "./job-facts.ts";

const MISSED_AFTER_MS = 60_000;
/** The largest jump of a wall clock that is shorter than an hour. */
const SMALL_JUMP_MS = 5_000;
/** The bodies of the messages of schedules start with this. */
const TICK_PREFIX = "tick-";

/** Examines the ticks in the log, and the messages that they stored. */
export const scheduleTicks: JobCheck = {
  name: "schedule-ticks",
  promise: "each tick of a schedule sends exactly one message",
  *check({ queues }) {
    for (const queue of queues) {
      /** The last tick that sent a message, for each schedule since its creation. */
      const lastSent = new Map<string, number>();
      for (const tick of queue.model.jobs.ticks) {
        if (tick.mode === "manual" || tick.tickMs === 0) continue;
        const key = `${tick.name} ${tick.createdAt}`;
        const isRepeated = tick.tickMs <= (lastSent.get(key) ?? 0);
        const what = isRepeated ? "is not after the last one that was sent" : checkStep(tick);
        if (what !== undefined)
          yield `at index ${tick.index}, tick ${tick.tickMs} of ${tick.name} ${what}`;
        if (tick.sent !== undefined) lastSent.set(key, tick.tickMs);
      }
      yield* checkMessages(queue);
    }
  },
};

function checkStep({ definition, message, tickMs, nextMs, wallMs }: FiredTick): string | undefined {
  const { everyMs, cron, timeZone, skipsMissed } = definition;
  if (message === undefined) {
    // The entry's wall clock may have been set back since the step, but hardly into the minute after the tick.
    const isRecent = wallMs >= tickMs && wallMs < tickMs + MISSED_AFTER_MS - SMALL_JUMP_MS;
    return skipsMissed && !isRecent ? undefined : "was left out";
  }
  const { sentAtMs } = message;
  if (sentAtMs < tickMs) return `was sent early, at ${sentAtMs}`;
  const missedUpToMs = sentAtMs - MISSED_AFTER_MS;
  if (skipsMissed && tickMs <= missedUpToMs) return `was sent at ${sentAtMs}, after it was missed`;
  const afterMs = Math.max(tickMs, missedUpToMs);
  const expectedMs =
    everyMs > 0
      ? afterMs + everyMs - ((afterMs - tickMs) % everyMs)
      : CALENDAR.next(cron, timeZone, afterMs);
  return nextMs === expectedMs ? undefined : `is followed by ${nextMs} instead of ${expectedMs}`;
}

function* checkMessages({ model, records, arrivals }: JobQueue): Iterable<string> {
  const isTick = ({ body, isMoved }: { body: string; isMoved: boolean }): boolean =>
    body.startsWith(TICK_PREFIX) && !isMoved;
  const accepted = new Map(
    records.filter(isTick).map((each) => [`${each.entry}+${each.offset}`, each]),
  );
  const stored = new Set(arrivals.filter(isTick).map(({ view }) => `${view.entry}+${view.offset}`));
  for (const position of stored) {
    if (!accepted.has(position))
      yield `${model.name} stored the message at ${position} in the log, whose tick was stale or skipped`;
  }
  for (const [position, { body, arrivedAt, leftAt }] of accepted) {
    if (!stored.has(position) && leftAt !== arrivedAt)
      yield `${model.name} did not store ${body} for the tick at ${position} in the log`;
  }
}
