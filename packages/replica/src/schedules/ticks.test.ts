/** Tests which ticks of a schedule are sent, missed or postponed. */
import { NEVER } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import {
  isRetryTime,
  type NextCronTick,
  rewoundTick,
  type ScheduleTimes,
  SETBACK_WAIT_MS_MAX,
  stepOf,
} from "./ticks.ts";

const HOUR = 3_600_000;
const hourly: NextCronTick = (afterMs) => (Math.floor(afterMs / HOUR) + 1) * HOUR;
const noCalendar: NextCronTick = () => {
  throw new Error("an interval must not use the calendar");
};

function scheduleOf(nextTickMs: number, missed: "once" | "skip", everyMs = 0): ScheduleTimes {
  return { fromMs: 1_234, lastTickMs: 0, nextTickMs, definition: { everyMs, missed } };
}

describe("the step of a due schedule", () => {
  test("a new schedule is planned from the time of its creation, however late the leader is", () => {
    expect([
      stepOf(scheduleOf(0, "once"), 9 * HOUR, hourly),
      stepOf(scheduleOf(0, "once", 5_000), 9 * HOUR, noCalendar),
    ]).toEqual([
      { mode: "advance", nextMs: HOUR },
      { mode: "advance", nextMs: 6_234 },
    ]);
  });

  test.each([
    [0, "skip", "send", 2 * HOUR],
    [59_999, "skip", "send", 2 * HOUR],
    [60_000, "skip", "advance", 2 * HOUR],
    [60_000, "once", "send", 2 * HOUR],
    [5.5 * HOUR, "once", "send", 7 * HOUR],
    [5.5 * HOUR, "skip", "advance", 7 * HOUR],
    [5 * HOUR + 59_999, "skip", "advance", 6 * HOUR],
    [5 * HOUR + 60_000, "skip", "advance", 7 * HOUR],
  ] as const)(
    "a tick that is %i ms late under the rule %s has the mode %s",
    (lateMs, missed, mode, nextMs) => {
      expect(stepOf(scheduleOf(HOUR, missed), HOUR + lateMs, hourly)).toEqual({ mode, nextMs });
    },
  );

  test("an interval keeps its phase when ticks are late or missed", () => {
    const schedule = scheduleOf(8_234, "once", 7_000);
    expect(stepOf(schedule, 30_000, noCalendar).nextMs).toBe(15_234);
    expect(stepOf(schedule, 140_000, noCalendar).nextMs).toBe(85_234);
  });

  test.each([undefined, HOUR, HOUR - 1_000, 2 * HOUR + 1, Number.NaN, 2 ** 60])(
    "if the calendar returns %s, the due tick is sent and the calendar is asked again a minute later",
    (result) => {
      const step = stepOf(scheduleOf(HOUR, "once"), HOUR + 5, () => result);
      expect(step).toEqual({ mode: "send", nextMs: HOUR + 60_001 });
      expect(isRetryTime({ everyMs: 0 }, step.nextMs)).toBe(true);
    },
  );

  test.each([
    [1.5 * HOUR, "once", "advance", 2 * HOUR],
    [2 * HOUR + 30_000, "skip", "send", 3 * HOUR],
    [4.5 * HOUR, "once", "send", 5 * HOUR],
    [4.5 * HOUR, "skip", "advance", 5 * HOUR],
  ] as const)(
    "a retry time at %i under the rule %s sends only for a real tick",
    (wallMs, missed, mode, nextMs) => {
      const schedule = { ...scheduleOf(wallMs + 1, missed), lastTickMs: HOUR };
      expect(stepOf(schedule, wallMs + 1, hourly)).toEqual({ mode, nextMs });
      expect(stepOf(schedule, wallMs + 1, () => undefined)).toEqual({
        mode: "advance",
        nextMs: wallMs + 60_001,
      });
    },
  );

  test("the ticks of an interval, an unplanned schedule and a finished one have no retry time", () => {
    expect(isRetryTime({ everyMs: 1_000 }, 1_001)).toBe(false);
    expect([0, NEVER].map((timeMs) => isRetryTime({ everyMs: 0 }, timeMs))).toEqual([false, false]);
  });
});

describe("a schedule whose clock was set back", () => {
  test("an interval waits for 15 minutes at most, and then resumes in its phase", () => {
    const schedule = { ...scheduleOf(HOUR + 1_000, "once", 1_000), lastTickMs: HOUR };
    const limitMs = HOUR - SETBACK_WAIT_MS_MAX;
    expect(rewoundTick(schedule, limitMs, noCalendar)).toBeUndefined();
    expect(rewoundTick(schedule, limitMs - 1_500, noCalendar)).toBe(limitMs - 1_000);
  });

  test.each([1.1 * HOUR, 1.9 * HOUR])(
    "the tick that was sent early is not repeated at %i",
    (wallMs) => {
      const schedule = { ...scheduleOf(720 * HOUR, "once"), lastTickMs: 2 * HOUR };
      expect(rewoundTick(schedule, wallMs, hourly)).toBe(3 * HOUR);
      expect(rewoundTick({ ...schedule, nextTickMs: 3 * HOUR }, wallMs, hourly)).toBeUndefined();
    },
  );

  test("a long interval does not run at the time of its creation", () => {
    const schedule = { ...scheduleOf(26 * HOUR, "once", 24 * HOUR), fromMs: 2 * HOUR };
    expect(rewoundTick(schedule, HOUR, noCalendar)).toBeUndefined();
  });

  test("a resumed schedule is planned from the present if its last tick is far ahead", () => {
    const schedule = { ...scheduleOf(0, "once"), fromMs: 720 * HOUR, lastTickMs: 720 * HOUR };
    expect(stepOf(schedule, 5, hourly)).toEqual({ mode: "advance", nextMs: HOUR });
  });

  test("a failing calendar keeps a distant tick, but is asked again within a minute", () => {
    expect(rewoundTick(scheduleOf(HOUR, "once"), 0, () => undefined)).toBeUndefined();
    expect(rewoundTick(scheduleOf(HOUR + 1, "once"), 0, () => undefined)).toBe(60_001);
  });
});
