/** Tests the measurement of round-trip times from heartbeats. */
import { monotonic, nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { RoundTripTimes } from "./round-trip-times.ts";

const PEER = nodeId(2);

/** Simulates 50 heartbeats 100 ms apart, each with the latency that `latencyMs` returns. */
function beat(trips: RoundTripTimes, fromMs: number, latencyMs: (beat: number) => number): void {
  const events = Array.from({ length: 50 }, (_, at) => [
    { ms: fromMs + at * 100, isResponse: false },
    { ms: fromMs + at * 100 + latencyMs(at), isResponse: true },
  ]).flat();
  for (const { ms, isResponse } of events.sort((a, b) => a.ms - b.ms)) {
    if (isResponse) trips.responded(PEER, monotonic(ms));
    else trips.sent(PEER, monotonic(ms));
  }
}

test("the round-trip time is the minimum, regardless of delayed responses", () => {
  const trips = new RoundTripTimes();
  expect(trips.minMs(PEER)).toBeUndefined();
  beat(trips, 0, (at) => (at % 3 === 0 ? 40 : 7));
  expect(trips.minMs(PEER)).toBe(7);
});

test("a round-trip time longer than the heartbeat interval is measured correctly", () => {
  const trips = new RoundTripTimes();
  beat(trips, 0, () => 250);
  expect(trips.minMs(PEER)).toBe(250);
});

test("an increased round-trip time is reported eventually, and a disconnect resets it", () => {
  const trips = new RoundTripTimes();
  for (let round = 0; round < 20; round++) beat(trips, round * 5_000, () => (round === 0 ? 1 : 30));
  expect(trips.minMs(PEER)).toBe(30);
  trips.forget(PEER);
  expect(trips.minMs(PEER)).toBeUndefined();
});

test("a lost response affects later measurements only temporarily", () => {
  const trips = new RoundTripTimes();
  trips.sent(PEER, monotonic(0));
  beat(trips, 20_000, () => 5);
  expect(trips.minMs(PEER)).toBe(5);
});

/** Simulates a heartbeat whose response arrives at `atMs`, after `durationMs`. */
function trip(trips: RoundTripTimes, atMs: number, durationMs: number): void {
  trips.sent(PEER, monotonic(atMs - durationMs));
  trips.responded(PEER, monotonic(atMs));
}

test("a minimum round-trip time is reported during its own 30 s window and the next one", () => {
  const trips = new RoundTripTimes();
  const reported = [1, 30_000, 30_001, 60_001, 60_002].map((atMs) => {
    trip(trips, atMs, atMs === 1 ? 1 : 30);
    return trips.minMs(PEER);
  });
  expect(reported).toEqual([1, 1, 1, 1, 30]);
});

test("a heartbeat is considered lost after ten seconds, and earlier measurements are kept", () => {
  const [withinLimit, overLimit] = [new RoundTripTimes(), new RoundTripTimes()];
  for (const trips of [withinLimit, overLimit]) trips.sent(PEER, monotonic(0));
  trip(withinLimit, 10_005, 5);
  trip(overLimit, 10_006, 5);
  expect([withinLimit.minMs(PEER), overLimit.minMs(PEER)]).toEqual([10_005, 5]);
  trip(overLimit, 50_000, 40);
  overLimit.sent(PEER, monotonic(50_001));
  overLimit.sent(PEER, monotonic(70_000));
  expect(overLimit.minMs(PEER)).toBe(5);
});

test("a response without a heartbeat is ignored", () => {
  const trips = new RoundTripTimes();
  trips.responded(PEER, monotonic(0));
  expect(trips.minMs(PEER)).toBeUndefined();
});
