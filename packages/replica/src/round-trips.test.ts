/** Tests the measurement of round-trip times from heartbeats. */
import { monotonic, nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { RoundTrips } from "./round-trips.ts";

const PEER = nodeId(2);

/** Simulates 50 heartbeats 100 ms apart, each with the latency that `latencyMs` returns. */
function beat(trips: RoundTrips, fromMs: number, awayMs: (beat: number) => number): void {
  const events = Array.from({ length: 50 }, (_, at) => [
    { ms: fromMs + at * 100, isAnswer: false },
    { ms: fromMs + at * 100 + awayMs(at), isAnswer: true },
  ]).flat();
  for (const { ms, isAnswer } of events.sort((a, b) => a.ms - b.ms)) {
    if (isAnswer) trips.answered(PEER, monotonic(ms));
    else trips.sent(PEER, monotonic(ms));
  }
}

test("a peer is as far as its quickest answer, whatever else some of them waited for", () => {
  const trips = new RoundTrips();
  expect(trips.quickestMs(PEER)).toBeUndefined();
  beat(trips, 0, (at) => (at % 3 === 0 ? 40 : 7));
  expect(trips.quickestMs(PEER)).toBe(7);
});

test("one that is farther than heartbeats are apart is not taken for a near one", () => {
  const trips = new RoundTrips();
  beat(trips, 0, () => 250);
  expect(trips.quickestMs(PEER)).toBe(250);
});

test("a way that became longer is told after a while, and a new connection counts anew", () => {
  const trips = new RoundTrips();
  for (let round = 0; round < 20; round++) beat(trips, round * 5_000, () => (round === 0 ? 1 : 30));
  expect(trips.quickestMs(PEER)).toBe(30);
  trips.forget(PEER);
  expect(trips.quickestMs(PEER)).toBeUndefined();
});

test("an answer that never comes spoils the times of others for seconds only", () => {
  const trips = new RoundTrips();
  trips.sent(PEER, monotonic(0));
  beat(trips, 20_000, () => 5);
  expect(trips.quickestMs(PEER)).toBe(5);
});

/** Simulates a heartbeat whose response arrives at `atMs`, after `tookMs`. */
function trip(trips: RoundTrips, atMs: number, tookMs: number): void {
  trips.sent(PEER, monotonic(atMs - tookMs));
  trips.answered(PEER, monotonic(atMs));
}

test("a quick answer counts for its half minute and the next", () => {
  const trips = new RoundTrips();
  const told = [1, 30_000, 30_001, 60_001, 60_002].map((atMs) => {
    trip(trips, atMs, atMs === 1 ? 1 : 30);
    return trips.quickestMs(PEER);
  });
  expect(told).toEqual([1, 1, 1, 1, 30]);
});

test("a heartbeat without an answer is given up after ten seconds, and what was known stays", () => {
  const [patient, past] = [new RoundTrips(), new RoundTrips()];
  for (const trips of [patient, past]) trips.sent(PEER, monotonic(0));
  trip(patient, 10_005, 5);
  trip(past, 10_006, 5);
  expect([patient.quickestMs(PEER), past.quickestMs(PEER)]).toEqual([10_005, 5]);
  trip(past, 50_000, 40);
  past.sent(PEER, monotonic(50_001));
  past.sent(PEER, monotonic(70_000));
  expect(past.quickestMs(PEER)).toBe(5);
});

test("an answer to nothing is none", () => {
  const trips = new RoundTrips();
  trips.answered(PEER, monotonic(0));
  expect(trips.quickestMs(PEER)).toBeUndefined();
});
