/**
 * Finds the local times that match a cron expression. A local time is represented by the Unix time at which UTC has the
 * same date and time of day.
 */
import type { CronSyntax } from "./cron-syntax.ts";

const DAY_MS = 86_400_000;
/** The rarest date is 29 February on a given day of the week, which recurs after at most 40 years. */
const SEARCHED_MONTHS_MAX = 40 * 12 + 1;
/** For each day of the week, croner has one bit for its first to fifth occurrence in a month, and this for the last. */
const LAST_OCCURRENCE = 32;
const SUNDAY = 0;
const SATURDAY = 6;
const THURSDAY = 4;

interface Month {
  readonly days: number;
  readonly firstWeekday: number;
}

/** The matches of one expression. */
export class CronMatcher {
  readonly #pattern: CronSyntax["pattern"];
  readonly #needsBothDays: boolean;
  /** The days of the month that are written with a `W`. */
  readonly #nearestDays: readonly number[];

  constructor({ pattern, hasWildcardDay }: CronSyntax) {
    this.#pattern = pattern;
    this.#nearestDays = pattern.nearestWeekdays.flatMap((flag, at) => (flag === 0 ? [] : [at + 1]));
    // As in crontab, a date must match both day fields if one of them starts with a wildcard. If a step makes that
    // impossible, either field suffices, because such an expression may be stored and must keep running.
    const isExplicit = pattern.useAndLogic || pattern.starDOM || pattern.starDOW;
    this.#needsBothDays = isExplicit || (hasWildcardDay && this.#search(0, true) !== undefined);
  }

  /** Returns the first match from `fromMs` on, which must be a whole second, or undefined if there is none. */
  first(fromMs: number): number | undefined {
    return this.#search(fromMs, this.#needsBothDays);
  }

  #search(fromMs: number, needsBothDays: boolean): number | undefined {
    const from = new Date(fromMs);
    const [year, firstMonth] = [from.getUTCFullYear(), from.getUTCMonth()];
    for (let index = firstMonth; index < firstMonth + SEARCHED_MONTHS_MAX; index++) {
      if (this.#pattern.month[index % 12] === 0) continue;
      const startMs = Date.UTC(year, index);
      const days = (Date.UTC(year, index + 1) - startMs) / DAY_MS;
      // 1 January 1970 was a Thursday.
      const month = { days, firstWeekday: (THURSDAY + startMs / DAY_MS) % 7 };
      for (let day = 1; day <= days; day++) {
        if (!this.#matchesDate(month, day, needsBothDays)) continue;
        const midnightMs = startMs + (day - 1) * DAY_MS;
        const second = this.#firstSecond(Math.max(0, fromMs - midnightMs) / 1_000);
        if (second !== undefined) return midnightMs + second * 1_000;
      }
    }
    return undefined;
  }

  #matchesDate(month: Month, day: number, needsBothDays: boolean): boolean {
    const pattern = this.#pattern;
    const occurrence =
      (1 << Math.floor((day - 1) / 7)) | (day + 7 > month.days ? LAST_OCCURRENCE : 0);
    const matchesWeekday = ((pattern.dayOfWeek[weekdayOf(month, day)] ?? 0) & occurrence) !== 0;
    if (matchesWeekday !== needsBothDays) return matchesWeekday;
    return (
      pattern.day[day - 1] === 1 ||
      (pattern.lastDayOfMonth && day === month.days) ||
      (pattern.lastWeekday && day === nearestWorkday(month, month.days)) ||
      this.#nearestDays.some((each) => each <= month.days && day === nearestWorkday(month, each))
    );
  }

  /** Returns the first matching second of a day from `from` on. */
  #firstSecond(from: number): number | undefined {
    const { hour, minute, second } = this.#pattern;
    let at = from;
    while (at < DAY_MS / 1_000) {
      if (hour[Math.floor(at / 3_600)] === 0) at += 3_600 - (at % 3_600);
      else if (minute[Math.floor(at / 60) % 60] === 0) at += 60 - (at % 60);
      else if (second[at % 60] === 0) at += 1;
      else return at;
    }
    return undefined;
  }
}

function weekdayOf({ firstWeekday }: Month, day: number): number {
  return (firstWeekday + day - 1) % 7;
}

/** Returns the nearest day from Monday to Friday in the same month. */
function nearestWorkday(month: Month, day: number): number {
  const weekday = weekdayOf(month, day);
  if (weekday === SATURDAY) return day === 1 ? day + 2 : day - 1;
  if (weekday === SUNDAY) return day === month.days ? day - 2 : day + 1;
  return day;
}
