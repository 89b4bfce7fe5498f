/**
 * Decides the next step of a due schedule. A tick that is less than a minute late is sent. Older ticks are missed: they
 * collapse into one message or none, as the schedule specifies.
 *
 * A calendar can fail on one node only, for example if its time zone data lacks a zone. The schedule must then neither
 * end nor stay due and block the others. The leader therefore stores a *retry time* in place of the next tick. Cron
 * ticks are whole seconds and retry times are not, so any later leader can tell them apart.
 */
import { MISSED_AFTER_MS, NEVER, type ScheduleView } from "@kqueuey/queue";

/** The pause before a calendar that has failed is asked again. */
export const CALENDAR_RETRY_MS = 60_000;
/** A schedule waits for a clock that was set back by up to this much, so that it repeats no tick. */
export const SETBACK_WAIT_MS_MAX = 900_000;
const SECOND_MS = 1_000;

/** The parts of a schedule that determine its ticks. */
export type ScheduleTimes = Pick<ScheduleView, "fromMs" | "nextTickMs" | "lastTickMs"> & {
  readonly definition: Pick<ScheduleView["definition"], "everyMs" | "missed">;
};

/** Returns the first tick of a schedule's cron expression after a time, or undefined if the calendar fails. */
export type NextCronTick = (afterMs: number) => number | undefined;

/** The fields of the `fireSchedule` command for a schedule's stored tick. */
export interface ScheduleStep {
  readonly mode: "advance" | "send";
  readonly nextMs: number;
}

/** Returns the step for a schedule that has not been planned, or whose stored tick is not after `wallMs`. */
export function stepOf(schedule: ScheduleTimes, wallMs: number, next: NextCronTick): ScheduleStep {
  const { definition, fromMs, nextTickMs: tickMs } = schedule;
  const after = (afterMs: number): number =>
    tickAfter(schedule, afterMs, next) ?? retryTime(Math.max(wallMs, afterMs));
  if (tickMs === 0) {
    if (fromMs <= wallMs + SETBACK_WAIT_MS_MAX) return { mode: "advance", nextMs: after(fromMs) };
    const nextMs = resumedTick({ ...schedule, fromMs: wallMs }, wallMs, next);
    return { mode: "advance", nextMs: nextMs ?? retryTime(wallMs) };
  }
  const missedUpToMs = wallMs - MISSED_AFTER_MS;
  const sendsMissed = definition.missed === "once";
  if (isRetryTime(definition, tickMs)) {
    const sinceMs = Math.max(fromMs, schedule.lastTickMs, sendsMissed ? 0 : missedUpToMs);
    const isDue = (tickAfter(schedule, sinceMs, next) ?? NEVER) <= wallMs;
    return { mode: isDue ? "send" : "advance", nextMs: after(wallMs) };
  }
  const mode = tickMs > missedUpToMs || sendsMissed ? "send" : "advance";
  return { mode, nextMs: after(Math.max(tickMs, missedUpToMs)) };
}

/**
 * Returns the tick at which a schedule resumes if it was planned by a clock that was far ahead of `wallMs`, which shows
 * in a distant tick that the stored one would leave out. Returns undefined if the stored tick stands.
 */
export function rewoundTick(
  schedule: ScheduleTimes,
  wallMs: number,
  next: NextCronTick,
): number | undefined {
  const { definition, nextTickMs } = schedule;
  const horizonMs = wallMs + SETBACK_WAIT_MS_MAX;
  if (nextTickMs <= horizonMs) return undefined;
  if (isRetryTime(definition, nextTickMs)) return retryTime(wallMs);
  const leftOutMs = unusedTickAfter(schedule, horizonMs, next) ?? NEVER;
  return leftOutMs < nextTickMs ? resumedTick(schedule, wallMs, next) : undefined;
}

function resumedTick(
  schedule: ScheduleTimes,
  wallMs: number,
  next: NextCronTick,
): number | undefined {
  const { lastTickMs } = schedule;
  const isNear = lastTickMs <= wallMs + SETBACK_WAIT_MS_MAX;
  return unusedTickAfter(schedule, isNear ? Math.max(wallMs, lastTickMs) : wallMs, next);
}

/** Passes over the tick that was sent last, and over the start of an interval, which is not a tick. */
function unusedTickAfter(
  schedule: ScheduleTimes,
  afterMs: number,
  next: NextCronTick,
): number | undefined {
  const { definition, fromMs, lastTickMs } = schedule;
  const tickMs = tickAfter(schedule, afterMs, next);
  if (tickMs === undefined || tickMs === NEVER) return tickMs;
  const isUsed = tickMs === lastTickMs || (definition.everyMs > 0 && tickMs === fromMs);
  return isUsed ? unusedTickAfter(schedule, tickMs, next) : tickMs;
}

/** Returns true if a schedule's `nextTickMs` is no tick, but the time at which the leader asks its calendar again. */
export function isRetryTime({ everyMs }: { readonly everyMs: number }, timeMs: number): boolean {
  return everyMs === 0 && timeMs !== NEVER && timeMs % SECOND_MS !== 0;
}

function tickAfter(
  { definition: { everyMs }, fromMs, nextTickMs }: ScheduleTimes,
  afterMs: number,
  next: NextCronTick,
): number | undefined {
  if (everyMs > 0) {
    // An interval counts from the stored tick and not from the current time, so that it does not drift.
    const baseMs = nextTickMs === 0 ? fromMs : nextTickMs;
    return Math.min(NEVER, baseMs + (Math.floor((afterMs - baseMs) / everyMs) + 1) * everyMs);
  }
  const tickMs = next(afterMs) ?? Number.NaN;
  const isValid = tickMs > afterMs && tickMs < NEVER && tickMs % SECOND_MS === 0;
  return isValid ? tickMs : undefined;
}

function retryTime(nowMs: number): number {
  return Math.floor((nowMs + CALENDAR_RETRY_MS) / SECOND_MS) * SECOND_MS + 1;
}
