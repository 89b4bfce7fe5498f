/**
 * Evaluates cron expressions in time zones.
 *
 * Daylight saving: if the hour field starts with `*`, ticks follow real time. With any other hour field, a local time
 * that does not exist runs at the end of the gap, and a local time that occurs twice runs only the first time.
 */
import { RecentMap } from "@kqueuey/base";
import { CronMatcher } from "./cron/cron-matcher.ts";
import { type CronSyntax, parseCron } from "./cron/cron-syntax.ts";
import { findTransition, findZoneAmbiguity, isTimeZone, offsetAt } from "./cron/time-zone.ts";

/** The maximum length of a cron expression. It leaves room to list every minute and hour. */
export const CRON_LENGTH_MAX = 256;

/** The number of pairs of expression and time zone whose ticks are cached. */
const CACHED_EXPRESSIONS_MAX = 16_384;
/** The number of expressions that are kept parsed. It is small because each takes about 80 KiB. */
const PARSED_EXPRESSIONS_MAX = 32;
/** The number of consecutive ticks that are kept per expression. It exceeds the five that a listing shows. */
const CACHED_TICKS_MAX = 8;
/** No time zone changes its offset twice in this time, or by more than this. */
const DAY_MS = 86_400_000;
/** Bounds the search for an expression whose matches all fall into daylight-saving gaps. Each takes three steps. */
const SEARCH_STEPS_MAX = 32;

interface Expression extends CronSyntax {
  readonly matcher: CronMatcher;
}

/** Computes the ticks of cron expressions. Many schedules share an expression, so recent results are cached. */
export class CronCalendar {
  readonly #parsed = new RecentMap<string, Expression>(PARSED_EXPRESSIONS_MAX);
  /** The first element of each list is any time. The others are all the ticks after it, up to the last element. */
  readonly #times = new RecentMap<string, readonly number[]>(CACHED_EXPRESSIONS_MAX);

  /**
   * Returns the Unix time of the first tick that is later than `afterMs`. Returns undefined if there is none, or if
   * this node cannot evaluate the expression, for example because its time zone data lacks the zone.
   */
  next(cron: string, timeZone: string, afterMs: number): number | undefined {
    try {
      return this.#next(cron, timeZone, afterMs);
    } catch {
      return undefined;
    }
  }

  /** Returns why a schedule whose time zone is now `storedZone` cannot get this timing, or undefined if it can. */
  findProblem(cron: string, timeZone: string, nowMs: number, storedZone = ""): string | undefined {
    return this.findInvalidPart(cron, timeZone, nowMs) ?? findZoneAmbiguity(timeZone, storedZone);
  }

  /** Like `findProblem`, but returns only the problems that do not depend on the stored schedule. */
  findInvalidPart(cron: string, timeZone: string, nowMs: number): string | undefined {
    if (cron.length > CRON_LENGTH_MAX) {
      return `the cron expression has ${cron.length} characters; the maximum is ${CRON_LENGTH_MAX}`;
    }
    if (!isTimeZone(timeZone)) {
      return `${JSON.stringify(timeZone.slice(0, 80))} is not a time zone: use an IANA name such as Europe/Berlin or UTC`;
    }
    const subject = `the cron expression ${JSON.stringify(cron)}`;
    try {
      if (this.#next(cron, timeZone, nowMs) !== undefined) return undefined;
      return `${subject} never matches a date: check its day and month`;
    } catch (error) {
      const reason = (error instanceof Error ? error.message : "").replace(
        /^CronPattern: |\.$/g,
        "",
      );
      return `${subject} is invalid (${reason}): write five fields for minute, hour, day of month, month and day of week, or six with the second first`;
    }
  }

  #parse(cron: string): Expression {
    const expression = this.#parsed.get(cron) ?? expressionOf(parseCron(cron));
    this.#parsed.set(cron, expression);
    return expression;
  }

  #next(cron: string, timeZone: string, afterMs: number): number | undefined {
    const key = `${timeZone}\0${cron}`;
    const times = this.#times.get(key) ?? [];
    const isCovered = afterMs >= (times[0] ?? Number.POSITIVE_INFINITY);
    const cached = isCovered ? times.find((time) => time > afterMs) : undefined;
    if (cached !== undefined) return cached;
    const next = tickAfter(this.#parse(cron), timeZone, afterMs);
    if (next === undefined) return undefined;
    const earlier = times.at(-1) === afterMs ? times.slice(-CACHED_TICKS_MAX) : [afterMs];
    this.#times.set(key, [...earlier, next]);
    return next;
  }
}

function expressionOf(syntax: CronSyntax): Expression {
  return { matcher: new CronMatcher(syntax), ...syntax };
}

/** Each step assumes that the offset at `fromMs` lasts, and moves on if it may change before the match. */
function tickAfter(
  { matcher, followsRealTime }: Expression,
  timeZone: string,
  afterMs: number,
): number | undefined {
  let fromMs = (Math.floor(afterMs / 1_000) + 1) * 1_000;
  for (let step = 0; step < SEARCH_STEPS_MAX; step++) {
    const offset = offsetAt(timeZone, fromMs);
    const localMs = matcher.first(
      followsRealTime ? fromMs + offset : firstNewLocalTime(timeZone, fromMs),
    );
    if (localMs === undefined) return undefined;
    const tickMs = Math.max(fromMs, localMs - offset);
    const untilMs = Math.min(tickMs, fromMs + DAY_MS);
    const transitionMs = findTransition(timeZone, fromMs, untilMs);
    if (transitionMs === undefined && untilMs === tickMs) return tickMs;
    fromMs = transitionMs ?? Math.max(untilMs, tickMs - DAY_MS);
  }
  return undefined;
}

/** Returns the local time that follows all those before `timeMs`. At the end of a gap, that is the start of the gap. */
function firstNewLocalTime(timeZone: string, timeMs: number): number {
  const reachedAt = (ms: number): number => ms + offsetAt(timeZone, ms - 1_000);
  const transitionMs = findTransition(timeZone, timeMs - DAY_MS, timeMs) ?? timeMs;
  return Math.max(reachedAt(timeMs), reachedAt(transitionMs));
}

/** The calendar of this process. Its results depend only on its arguments, so all users can share its cache. */
export const nodeCalendar: CronCalendar = new CronCalendar();
