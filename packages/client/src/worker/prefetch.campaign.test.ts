/** Tests that the prefetch count follows the handlers' speed and the round-trip time, but not the wait of polls. */
import { expect, test } from "vitest";
import { PrefetchTuner } from "./prefetch.ts";

/** Returns the count of a worker with one handler at a time, after it has processed 20 responses. */
function tunedCount(handlerMs: number, responseMs: number, roundTripMs = 0): number {
  let nowMs = 0;
  const tuner = new PrefetchTuner(undefined, 1, nowMs);
  for (let responses = 0; responses < 20; responses++) {
    const received = tuner.count;
    nowMs += responseMs;
    tuner.update(received, nowMs, roundTripMs);
    for (let left = received; left > 0; left--) {
      tuner.recordHandler(nowMs, nowMs + handlerMs);
      nowMs += handlerMs;
    }
  }
  return tuner.count;
}

test.each([1, 100])("a worker prefetches 50 ms of work if a response takes %i ms", (responseMs) => {
  const counts = [0, 1, 10, 200].map((handlerMs) => tunedCount(handlerMs, responseMs));
  expect(counts).toEqual([1_000, 50, 5, 1]);
});

test("a distant worker prefetches the work of three round trips, but at most 500 ms of it", () => {
  const counts = [16, 80, 2_000].map((roundTripMs) => tunedCount(10, roundTripMs, roundTripMs));
  expect(counts).toEqual([5, 24, 50]);
});
