/**
 * Evaluates cron expressions in time zones. It uses only croner's date arithmetic, never its timers.
 *
 * Daylight saving: if the hour field starts with `*`, ticks follow real time. With any other hour field, a local time
 * that does not exist runs at the end of the gap, and a local time that occurs twice runs only the first time.
 */
import { RecentMap } from "@kqueuey/base";
import { Cron, type CronOptions, CronPattern } from "croner";

/** The time zone of a schedule that names none. */
export const DEFAULT_TIME_ZONE = "UTC";
/** The maximum length of a cron expression. It leaves room to list every minute and hour. */
export const CRON_LENGTH_MAX = 256;

/** The number of pairs of expression and time zone whose ticks are cached. */
const CACHED_EXPRESSIONS_MAX = 16_384;
/** The number of expressions that are kept parsed. It is small because each takes about 80 KiB. */
const PARSED_EXPRESSIONS_MAX = 32;
/** The number of consecutive ticks that are kept per expression. It exceeds the five that a listing shows. */
const CACHED_TICKS_MAX = 8;
const TIME_ZONE_NAME = /^[A-Za-z][A-Za-z0-9_+/-]{0,63}$/;
/** It excludes the colon, with which croner would read the text as a date. */
const CRON_CHARACTERS = /^[A-Za-z0-9*?,/#@+ \t-]*$/;
const SYNTAX = { mode: "5-part", fixedTimeRule: "no-wildcard" } as const satisfies CronOptions;

/** Computes the ticks of cron expressions. Many schedules share an expression, so recent results are cached. */
export class CronCalendar {
  readonly #parsed = new RecentMap<string, Cron>(PARSED_EXPRESSIONS_MAX);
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

  /** Returns why a schedule cannot use the expression and the time zone, or undefined if it can. */
  findProblem(cron: string, timeZone: string, nowMs: number): string | undefined {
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
      return `${subject} is invalid (${reason}): write five fields for minute, hour, day of month, month and day of week`;
    }
  }

  #next(cron: string, timeZone: string, afterMs: number): number | undefined {
    const key = `${timeZone}\0${cron}`;
    const times = this.#times.get(key) ?? [];
    const isCovered = afterMs >= (times[0] ?? Number.POSITIVE_INFINITY);
    const cached = isCovered ? times.find((time) => time > afterMs) : undefined;
    if (cached !== undefined) return cached;
    const parsed = this.#parsed.get(key) ?? parse(cron, timeZone);
    this.#parsed.set(key, parsed);
    const next = parsed.nextRun(new Date(afterMs))?.getTime();
    // A result that is not later than its input would make the caller fire the same tick forever.
    if (next === undefined || !(next > afterMs)) return undefined;
    const earlier = times.at(-1) === afterMs ? times.slice(-CACHED_TICKS_MAX) : [afterMs];
    this.#times.set(key, [...earlier, next]);
    return next;
  }
}

/** The names that `isTimeZone` has accepted. The size is limited because names match in any letter case. */
const knownZones = new RecentMap<string, true>(1_024);

function isTimeZone(name: string): boolean {
  if (name === DEFAULT_TIME_ZONE || knownZones.has(name)) return true;
  // Newer versions of Node also accept offsets such as +01:00, which another node might then fail to evaluate.
  if (!TIME_ZONE_NAME.test(name)) return false;
  try {
    new Intl.DateTimeFormat("en-US", { timeZone: name }).resolvedOptions();
  } catch {
    return false;
  }
  knownZones.set(name, true);
  return true;
}

function parse(cron: string, timeZone: string): Cron {
  // A fixed offset needs no time zone data, whose first use blocks the thread for tens of milliseconds.
  const zone = timeZone === DEFAULT_TIME_ZONE ? { utcOffset: 0 } : { timezone: timeZone };
  return new Cron(expandFixedHours(cron), { ...SYNTAX, ...zone });
}

/**
 * Rewrites the minutes and hours as lists, unless the hour field starts with a wildcard. Otherwise croner would let an
 * expression such as `0-59/20 2 * * *` follow real time, which skips it in spring and repeats it in autumn. Throws if
 * the expression is malformed.
 */
function expandFixedHours(cron: string): string {
  if (!CRON_CHARACTERS.test(cron))
    throw new TypeError("it contains a character that cron does not use");
  const fields = cron.trim().split(/\s+/);
  const isNickname = fields.length === 1 && cron.includes("@");
  if (fields.length !== 5 && !isNickname) throw new TypeError("it does not have five fields");
  const [minutes = "", hours = "*"] = fields;
  if (/^[*?]/.test(hours) || !/[*?/]/.test(minutes + hours)) return fields.join(" ");
  const { minute, hour } = new CronPattern(fields.join(" "), undefined, SYNTAX);
  return [listOf(minute), listOf(hour), ...fields.slice(2)].join(" ");
}

function listOf(flags: readonly number[]): string {
  return flags.flatMap((flag, value) => (flag === 0 ? [] : [value])).join(",");
}

/** The calendar of this process. Its results depend only on its arguments, so all users can share its cache. */
export const nodeCalendar: CronCalendar = new CronCalendar();
