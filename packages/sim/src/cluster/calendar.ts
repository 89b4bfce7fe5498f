/** The calendar of the simulated nodes. It knows only cron expressions that fire every few seconds. */
import type { Calendar } from "@kqueuey/replica";

const EVERY_SECONDS = /^\*\/(\d+) \* \* \* \* \*$/;

/** Returns the expression that fires every `seconds`, which must divide a minute. */
export function cronEvery(seconds: number): string {
  return `*/${seconds} * * * * *`;
}

/** Evaluates the expressions of `cronEvery`, which mean the same in every time zone. */
export const CALENDAR: Calendar = {
  next(cron, _timeZone, afterMs) {
    const seconds = EVERY_SECONDS.exec(cron)?.[1];
    if (seconds === undefined) return undefined;
    const periodMs = Number(seconds) * 1_000;
    return (Math.floor(afterMs / periodMs) + 1) * periodMs;
  },
};
