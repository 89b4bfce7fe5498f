/** Tests the ticks of cron expressions, especially across daylight-saving changes, and their validation. */
import { Cron } from "croner";
import { describe, expect, test } from "vitest";
import { CRON_LENGTH_MAX, CronCalendar } from "./calendar.ts";

const NEW_YORK = "America/New_York";
const NOW_MS = Date.parse("2027-01-01T00:00Z");

/** Returns the next ticks in UTC, as month, day and time. */
function ticks(cron: string, timeZone: string, from: string, count: number): string[] {
  const calendar = new CronCalendar();
  let atMs = Date.parse(`2027-${from}Z`);
  return Array.from({ length: count }, () => {
    atMs = calendar.next(cron, timeZone, atMs) ?? Number.NaN;
    return new Date(atMs).toISOString().slice(5, 16);
  });
}

// In 2027, New York skips from 02:00 to 03:00 on 14 March at 07:00 UTC, and repeats 01:00 on 7 November at 06:00 UTC.
describe("the ticks of a cron expression", () => {
  test.each([
    [
      "a missing local time runs at the end of the gap",
      "30 2 * * *",
      "03-13T12:00",
      ["03-14T07:00", "03-15T06:30"],
    ],
    [
      "several missing local times run once",
      "0,30 2 * * *",
      "03-13T12:00",
      ["03-14T07:00", "03-15T06:00"],
    ],
    [
      "a missing hour with a minute step runs once",
      "*/20 2 * * *",
      "03-13T12:00",
      ["03-14T07:00", "03-15T06:00"],
    ],
    [
      "a repeated local time runs only the first time",
      "30 1 * * *",
      "11-07T00:00",
      ["11-07T05:30", "11-08T06:30"],
    ],
    [
      "a repeated local time does not run when asked in the second hour",
      "30 1 * * *",
      "11-07T06:10",
      ["11-08T06:30"],
    ],
    [
      "a repeated hour with a minute step runs only the first time",
      "*/30 1 * * *",
      "11-07T00:00",
      ["11-07T05:00", "11-07T05:30", "11-08T06:00"],
    ],
    [
      "a wildcard hour loses no tick in the repeated hour",
      "*/30 * * * *",
      "11-07T05:10",
      ["11-07T05:30", "11-07T06:00", "11-07T06:30", "11-07T07:00"],
    ],
    [
      "a wildcard hour adds no tick for the missing hour",
      "30 * * * *",
      "03-14T05:50",
      ["03-14T06:30", "03-14T07:30", "03-14T08:30"],
    ],
    ["a nickname runs at local midnight", "@daily", "06-01T00:00", ["06-01T04:00", "06-02T04:00"]],
    [
      "a day of month and a day of week match separately",
      "0 0 2 * MON",
      "01-01T12:00",
      ["01-02T05:00", "01-04T05:00"],
    ],
  ])("in New York, %s", (_title, cron, from, expected) => {
    expect(ticks(cron, NEW_YORK, from, expected.length)).toEqual(expected);
  });

  test("a gap of half an hour skips no day", () => {
    const expected = ["10-01T15:45", "10-02T15:30", "10-03T15:15"];
    expect(ticks("15 2 * * *", "Australia/Lord_Howe", "10-01T00:00", 3)).toEqual(expected);
  });

  test("a gap that ends at midnight skips no day", () => {
    const expected = ["03-27T01:45", "03-28T01:00", "03-29T00:45"];
    expect(ticks("45 23 * * *", "America/Nuuk", "03-26T12:00", 3)).toEqual(expected);
  });

  test.each([
    ["0 0 */1 * MON", ["01-04T00:00", "01-11T00:00"]],
    ["0 0 */2 * SAT", ["01-09T00:00", "01-23T00:00"]],
    ["0 0 1-7 * */7", ["01-03T00:00", "02-07T00:00"]],
    ["0 0 */31 * MON#2", ["01-11T00:00", "02-01T00:00"]],
  ])("%s needs both day fields to match, unless they never do", (cron, expected) => {
    expect(ticks(cron, "UTC", "01-01T00:00", 2)).toEqual(expected);
  });

  test.each([
    ["3/20 * * * *", "3,23,43 * * * *"],
    ["0 22-6 * * *", "0 0-6,22,23 * * *"],
    ["0 21-6/4 * * *", "0 1,5,21 * * *"],
    ["0 0 30-2 November-February *", "0 0 1,2,30,31 1,2,11,12 *"],
    ["0 0 * * FRI-MON", "0 0 * * 0,1,5,6"],
    ["0 0 * * 7-2", "0 0 * * 0-2"],
    ["0 0 * * MONDAY#2,saturday-sunday", "0 0 * * MON#2,SAT-SUN"],
    ["0 30 9 ? * MON", "30 9 * * 1"],
    ["@daily\n", "@daily"],
  ])("%j is an extended form of %j", (cron, plain) => {
    expect(ticks(cron, "UTC", "01-01T00:00", 20)).toEqual(ticks(plain, "UTC", "01-01T00:00", 20));
  });

  test.each([
    "0 9 L * *",
    "0 9 LW * *",
    "0 9 1W,15W,31W * *",
    "0 9 * * 5L,1#5",
    "0 9 13 * +FRI",
    "0 9 1,L * 7",
    "0 9 29 2 +MON",
    "5 */7 * 3 ?",
  ])("%s has the ticks that croner computes", (cron) => {
    const calendar = new CronCalendar();
    let afterMs = NOW_MS;
    for (const run of new Cron(cron, { timezone: NEW_YORK }).nextRuns(24, new Date(NOW_MS))) {
      expect(calendar.next(cron, NEW_YORK, afterMs)).toBe(run.getTime());
      afterMs = run.getTime();
    }
  });

  test("UTC has no daylight saving", () => {
    expect(ticks("30 2 * * *", "UTC", "03-13T12:00", 2)).toEqual(["03-14T02:30", "03-15T02:30"]);
  });

  test.each([NEW_YORK, "Australia/Lord_Howe", "America/Santiago", "Africa/Cairo"])(
    "a daily schedule has exactly one tick on each local day of a year in %s",
    (timeZone) => {
      const format = new Intl.DateTimeFormat("en-CA", { timeZone });
      for (const cron of ["0 0 * * *", "15 2 * * *"]) {
        const calendar = new CronCalendar();
        const days = new Set<string>();
        let atMs = NOW_MS;
        for (let count = 0; count < 365; count++) {
          atMs = calendar.next(cron, timeZone, atMs) ?? Number.NaN;
          days.add(format.format(atMs));
        }
        expect(days.size).toBe(365);
        expect(atMs - NOW_MS).toBeLessThanOrEqual(365 * 86_400_000);
      }
    },
  );

  test("a cached result is later than its input and equals a fresh result, in any order of calls", () => {
    const shared = new CronCalendar();
    const fromMs = Date.parse("2027-11-07T05:00Z");
    for (const offsetMs of [0, 1, 599_999, 600_000, 1_200_000, -1, 3_600_000, 3_599_999.5, 0]) {
      const afterMs = fromMs + offsetMs;
      const next = shared.next("*/10 * * * *", NEW_YORK, afterMs);
      expect(next).toBe((Math.floor(afterMs / 600_000) + 1) * 600_000);
    }
  });

  test("an expression still has the right ticks after many others have displaced it from the cache", () => {
    const calendar = new CronCalendar();
    for (const day of [0, 1]) {
      const midnightMs = NOW_MS + day * 86_400_000;
      for (let minute = 1; minute < 60; minute++) {
        expect(calendar.next(`${minute} 0 * * *`, "UTC", midnightMs)).toBe(
          midnightMs + minute * 60_000,
        );
      }
    }
  });

  test("an expression or a zone that the node cannot evaluate has no tick", () => {
    const calendar = new CronCalendar();
    expect(calendar.next("* * * * *", "Mars/Olympus", NOW_MS)).toBeUndefined();
    expect(calendar.next("nonsense", "UTC", NOW_MS)).toBeUndefined();
  });
});

describe("the validation of a cron expression", () => {
  test.each([
    ["0 0 30 2 *", "UTC", "never matches"],
    ["0 0 31 4,6 *", NEW_YORK, "never matches"],
    ["", "UTC", "does not have five or six fields"],
    ["0 0 * * * * *", "UTC", "does not have five or six fields"],
    ["0 12 * * ? *", "UTC", "seems to be a year"],
    ["0 9 1-7 * +MON#2", "UTC", "never matches"],
    ["0 25-3 * * *", "UTC", "25-3 is out of range"],
    ["5/0 * * * *", "UTC", "5/0 is out of range"],
    ["0 0 * * MONTAG", "UTC", "is invalid"],
    ["61 * * * *", "UTC", "Invalid value for minute: 61"],
    ["@reboot", "UTC", "is invalid"],
    ["2030-01-01T00:00:00", "UTC", "a character that cron does not use"],
    ["* * *\n* *", "UTC", '"* * *\\n* *"'],
    ["* * * * *".padEnd(CRON_LENGTH_MAX + 1), "UTC", "the maximum is 256"],
    ["* * * * *", "Mars/Olympus", '"Mars/Olympus" is not a time zone'],
    ["* * * * *", "BST", "would be read as Asia/Dhaka"],
    ["* * * * *", "+01:00", "is not a time zone"],
  ])("%j in %s is rejected with the reason", (cron, timeZone, reason) => {
    expect(new CronCalendar().findProblem(cron, timeZone, NOW_MS)).toContain(reason);
  });

  test.each(["0 0 29 2 *", " 0  9 * * mon-fri ", "0 0 L * *", "* * * * *".padEnd(CRON_LENGTH_MAX)])(
    "%j is accepted",
    (cron) => {
      expect(new CronCalendar().findProblem(cron, "Europe/Berlin", NOW_MS)).toBeUndefined();
    },
  );
});
