/** Reads the UTC offsets of time zones from Node's time zone data. */
import { RecentMap } from "@kqueuey/base";

/** The time zone of a schedule that names none. */
export const DEFAULT_TIME_ZONE = "UTC";

/** Newer versions of Node also accept offsets such as +01:00, which another node might then fail to evaluate. */
const TIME_ZONE_NAME = /^[A-Za-z][A-Za-z0-9_+/-]{0,63}$/;
/** The abbreviations that Node accepts although several regions use them. For example, it reads BST as Asia/Dhaka. */
const AMBIGUOUS_NAME = /^(ACT|ART|AST|BST|CST|ECT|IST|MIT|NST|SST)$/i;

/** The size is limited because names match in any letter case. */
const formats = new RecentMap<string, Intl.DateTimeFormat>(512);

/** Whether this node knows the time zone. */
export function isTimeZone(name: string): boolean {
  try {
    return TIME_ZONE_NAME.test(name) && Number.isFinite(offsetAt(name, 0));
  } catch {
    return false;
  }
}

/** Returns why a schedule cannot be given a valid time zone. It can always keep the one that it has, `stored`. */
export function findZoneAmbiguity(name: string, stored = ""): string | undefined {
  if (!AMBIGUOUS_NAME.test(name) || name.toUpperCase() === stored.toUpperCase()) return undefined;
  const { timeZone } = formatOf(name).resolvedOptions();
  return `the time zone ${name} is ambiguous, and would be read as ${timeZone}: use an IANA name such as Europe/London`;
}

/** Returns how far the local time is ahead of UTC, in ms. Throws if the time zone is unknown. */
export function offsetAt(timeZone: string, timeMs: number): number {
  // UTC needs no time zone data, whose first use blocks the thread for tens of milliseconds.
  if (timeZone === DEFAULT_TIME_ZONE) return 0;
  const [, sign, hours = "0", minutes = "0"] =
    /GMT([+-])(\d\d):(\d\d)/.exec(formatOf(timeZone).format(timeMs)) ?? [];
  return (sign === "-" ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes));
}

/** Returns the first second with a new offset in a period of whole seconds in which it changes at most once. */
export function findTransition(
  timeZone: string,
  fromMs: number,
  untilMs: number,
): number | undefined {
  const offset = offsetAt(timeZone, fromMs);
  if (offsetAt(timeZone, untilMs) === offset) return undefined;
  let [beforeMs, afterMs] = [fromMs, untilMs];
  while (afterMs - beforeMs > 1_000) {
    const middleMs = beforeMs + Math.floor((afterMs - beforeMs) / 2_000) * 1_000;
    if (offsetAt(timeZone, middleMs) === offset) beforeMs = middleMs;
    else afterMs = middleMs;
  }
  return afterMs;
}

function formatOf(timeZone: string): Intl.DateTimeFormat {
  const format =
    formats.get(timeZone) ??
    new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  formats.set(timeZone, format);
  return format;
}
