/** Tests when the read gate pauses and resumes connections, in virtual time. */
import { monotonic } from "@kqueuey/base";
import { expect, test } from "vitest";
import { PAUSE_MS, ReadGate, UNANSWERED_SENDS_MAX } from "./read-gate.ts";

class Connection {
  isIdle = true;
  isPaused = false;

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }
}

/** Creates a gate with `count` idle senders, and with `unanswered` sends on another connection. */
function setUp(count: number, unanswered = UNANSWERED_SENDS_MAX) {
  const clocks = { nowMs: 0, idleMs: 0 };
  const timers: (() => void)[] = [];
  const yields: (() => void)[] = [];
  const gate = new ReadGate<Connection>({
    host: {
      monotonicMs: () => monotonic(clocks.nowMs),
      after(_delayMs, run) {
        timers.push(run);
        return () => undefined;
      },
      yield: (run) => void yields.push(run),
    },
    idleMs: () => clocks.idleMs,
    isIdle: ({ isIdle }) => isIdle,
  });
  const senders = Array.from({ length: count }, () => new Connection());
  for (const sender of senders) {
    gate.onSend();
    gate.onAnswered(sender);
  }
  for (let left = unanswered; left > 0; left--) gate.onSend();
  const busy = Object.assign(new Connection(), { isIdle: false });
  /** Runs iterations of `ms` each. In every iteration, the timers run first, then `poll`, and then the yields. */
  const iterate = (
    times: number,
    ms: number,
    { idleMs = 0, poll = (): void => undefined } = {},
  ) => {
    for (let left = times; left > 0; left--) {
      clocks.nowMs += ms;
      clocks.idleMs += idleMs;
      for (const run of timers.splice(0)) run();
      poll();
      for (const run of yields.splice(0)) run();
    }
  };
  const answer = (sends: number): void => {
    for (let left = sends; left > 0; left--) gate.onAnswered(busy);
  };
  const paused = (): number => senders.filter(({ isPaused }) => isPaused).length;
  return { answer, clocks, gate, iterate, paused, senders, timers };
}

test("three slow iterations with many unanswered sends pause the idle senders", () => {
  const { iterate, paused } = setUp(10);
  iterate(2, 300);
  expect(paused()).toBe(0);
  iterate(1, 300);
  expect(paused()).toBe(10);
});

test("many unanswered sends pause nothing while only single iterations are slow", () => {
  const { iterate, paused } = setUp(10);
  for (let round = 0; round < 10; round++) {
    iterate(1, 5_000);
    iterate(5, 100, { poll: () => expect(paused()).toBe(0) });
  }
});

test("below the limit of unanswered sends, the gate runs no timer", () => {
  expect(setUp(10, UNANSWERED_SENDS_MAX - 1).timers).toEqual([]);
});

test("a connection that is busy, or whose latest request was no send, is not paused", () => {
  const { gate, iterate, senders } = setUp(3);
  for (const sender of senders.slice(0, 1)) sender.isIdle = false;
  for (const sender of senders.slice(1, 2)) gate.forget(sender);
  iterate(3, 300);
  expect(senders.map(({ isPaused }) => isPaused)).toEqual([false, false, true]);
});

test("once half of the sends are answered, the newest connections are resumed first", () => {
  const { answer, iterate, senders } = setUp(3);
  iterate(3, 300);
  answer(UNANSWERED_SENDS_MAX / 2 + 1);
  iterate(1, 20);
  expect(senders.map(({ isPaused }) => isPaused)).toEqual([true, true, false]);
});

test("under a lasting overload, every connection is read within the longest pause, a few at a time", () => {
  const { clocks, gate, iterate, paused, senders } = setUp(1_000);
  iterate(3, 300);
  const readMs = new Map(senders.map((sender) => [sender, clocks.nowMs]));
  const poll = (): void => {
    gate.onSend();
    expect(paused()).toBeGreaterThan(900);
    for (const sender of senders) if (!sender.isPaused) readMs.set(sender, clocks.nowMs);
    expect(clocks.nowMs - Math.min(...readMs.values())).toBeLessThan(PAUSE_MS.max);
  };
  iterate(600, 50, { poll });
});

test("when the process has time to spare, as during a quorum loss, all connections are resumed", () => {
  const { gate, iterate, paused } = setUp(100);
  iterate(3, 300);
  iterate(50, 20, { idleMs: 15 });
  gate.onSend();
  expect(paused()).toBe(0);
});

test("a stopped gate resumes all connections and pauses no more", () => {
  const { gate, iterate, paused, timers } = setUp(100);
  iterate(3, 300);
  expect(gate.stop()).toBe(true);
  iterate(5, 300);
  expect([paused(), timers.length]).toEqual([0, 0]);
});
