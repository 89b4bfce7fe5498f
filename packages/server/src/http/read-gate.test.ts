/** Tests when the read gate pauses and resumes connections, in virtual time. */
import { monotonic } from "@kqueuey/base";
import { expect, test } from "vitest";
import { PAUSE_MS, ReadGate, UNANSWERED_SENDS_MAX } from "./read-gate.ts";

class Connection {
  isIdle = true;
  isPaused = false;
  isClosed = false;

  destroy(): void {
    this.isClosed = true;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }
}

function sendOnce(gate: ReadGate<Connection>, connection: Connection): void {
  gate.onRequest(connection);
  gate.onSend(connection);
  gate.onAnswered(connection);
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
  for (const sender of senders) sendOnce(gate, sender);
  const busy = Object.assign(new Connection(), { isIdle: false });
  const send = (sends: number): void => {
    for (let left = sends; left > 0; left--) gate.onSend(busy);
  };
  send(unanswered);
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
  return { answer, clocks, gate, iterate, paused, send, senders, timers };
}

test("a slow process whose sends need more than a second pauses the idle senders", () => {
  const { iterate, paused } = setUp(10);
  iterate(1, 200);
  expect(paused()).toBe(0);
  iterate(1, 100);
  expect(paused()).toBe(10);
});

test("the gate engages within an iteration that keeps reading sends", () => {
  const { clocks, paused, send } = setUp(10);
  clocks.nowMs += 300;
  send(1);
  expect(paused()).toBe(10);
});

test("many unanswered sends pause nothing while each of them is answered within a second", () => {
  const { answer, iterate, paused, send } = setUp(10, 2_000);
  const poll = (): void => {
    answer(400);
    send(400);
    expect(paused()).toBe(0);
  };
  iterate(100, 100, { poll });
});

test("a process whose sends wait for a quorum pauses nothing, even if other calls keep it busy", () => {
  const { iterate, paused } = setUp(10);
  iterate(500, 25, { poll: () => expect(paused()).toBe(0) });
});

test("after one stall, a busy process whose sends wait for a quorum soon pauses nothing again", () => {
  const { iterate, paused } = setUp(1_000);
  iterate(1, 300);
  expect(paused()).toBe(1_000);
  iterate(120, 25);
  iterate(500, 25, { poll: () => expect(paused()).toBe(0) });
});

test("with few unanswered sends, the gate runs no timer", () => {
  expect(setUp(10, UNANSWERED_SENDS_MAX / 2 - 1).timers).toEqual([]);
});

test("a connection that is busy, or that has ever carried another call than a send, is not paused", () => {
  const { gate, iterate, senders } = setUp(3);
  for (const sender of senders.slice(0, 1)) sender.isIdle = false;
  for (const shared of senders.slice(1, 2)) {
    gate.onRequest(shared);
    sendOnce(gate, shared);
  }
  iterate(1, 300);
  expect(senders.map(({ isPaused }) => isPaused)).toEqual([false, false, true]);
});

test("once half of the sends are answered, the newest connections are resumed first", () => {
  const { answer, iterate, senders } = setUp(3);
  iterate(1, 300);
  answer(UNANSWERED_SENDS_MAX / 2 + 1);
  iterate(1, 20);
  expect(senders.map(({ isPaused }) => isPaused)).toEqual([true, true, false]);
});

test("under a lasting overload, every connection is read within the longest pause, a few at a time", () => {
  const { answer, clocks, iterate, paused, send, senders } = setUp(60);
  iterate(1, 300);
  const readMs = new Map(senders.map((sender) => [sender, clocks.nowMs]));
  const poll = (): void => {
    answer(2);
    send(2);
    expect(paused()).toBeGreaterThan(55);
    for (const sender of senders) if (!sender.isPaused) readMs.set(sender, clocks.nowMs);
    expect(clocks.nowMs - Math.min(...readMs.values())).toBeLessThan(PAUSE_MS.max);
  };
  iterate(600, 50, { poll });
  expect(senders.filter(({ isClosed }) => isClosed)).toEqual([]);
});

test("the connections that there is no time to read are closed after the longest pause, a few at a time", () => {
  const { iterate, senders } = setUp(500);
  const closed = (): number => senders.filter(({ isClosed }) => isClosed).length;
  iterate(10, 500);
  expect(closed()).toBe(0);
  iterate(1, 500);
  expect(closed()).toBe(16);
  iterate(30, 500);
  expect(closed()).toBeGreaterThan(450);
});

test("a process that is slow because of its CPU quota stays engaged, although it seems idle", () => {
  const { iterate, paused } = setUp(100);
  iterate(20, 100, { idleMs: 90 });
  expect(paused()).toBe(100);
});

test("when the process has time to spare again, all connections are resumed", () => {
  const { iterate, paused, send } = setUp(100);
  iterate(1, 300);
  iterate(40, 20, { idleMs: 15 });
  send(1);
  expect(paused()).toBe(0);
});

test("a stopped gate resumes all connections and pauses no more", () => {
  const { gate, iterate, paused, send, timers } = setUp(100);
  iterate(1, 300);
  expect(gate.stop()).toBe(true);
  iterate(5, 300, { poll: () => send(1) });
  expect([paused(), timers.length]).toEqual([0, 0]);
});
