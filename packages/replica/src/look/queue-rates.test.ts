/** Tests the calculation of send, receive and delete rates from sampled counters. */
import { monotonic } from "@kqueuey/base";
import { type QueueStats, queueId } from "@kqueuey/queue";
import { beforeEach, describe, expect, test } from "vitest";
import { QueueRates, type Rates } from "./queue-rates.ts";

/** Builds a queue with these cumulative counts of sent, granted and deleted messages. */
function queue(id: number, taken: number, granted = 0, gone = 0): QueueStats {
  const counts = { available: 0, inFlight: 0, delayed: 0, taken, granted, gone };
  return { id: queueId(id), name: `q${id}`, deadLetterQueue: 0, ...counts };
}

describe("how fast queues take messages in and give them out", () => {
  const still = { sent: 0, received: 0, deleted: 0 };
  let rates = new QueueRates();
  const note = (nowMs: number, ...queues: readonly QueueStats[]): void =>
    rates.note(monotonic(nowMs), queues);
  const ratesAt = (nowMs: number, ...queues: readonly QueueStats[]): Rates =>
    rates.of(queues, monotonic(nowMs));

  beforeEach(() => {
    rates = new QueueRates();
  });

  test("is told in thousandths of a message a second, for several queues together", () => {
    note(1_000, queue(1, 10, 20, 30), queue(2, 1, 1, 1));
    expect(ratesAt(3_000, queue(1, 14, 26, 31))).toEqual({
      sent: 2_000,
      received: 3_000,
      deleted: 500,
    });
    expect(ratesAt(4_000, queue(1, 14, 26, 31), queue(2, 2, 2, 2))).toEqual({
      sent: 1_667,
      received: 2_333,
      deleted: 667,
    });
  });

  test("is nothing until there is something to compare with", () => {
    expect(ratesAt(1_000, queue(1, 5, 5, 5))).toEqual(still);
    note(1_000, queue(1, 5, 5, 5));
    expect(ratesAt(1_000, queue(1, 6, 6, 6))).toEqual(still);
  });

  test("counts all of a queue that is new, and nothing of one whose counts are lower now", () => {
    note(0, queue(1, 5, 5, 5));
    expect(ratesAt(1_000, queue(2, 3, 2, 1))).toEqual({
      sent: 3_000,
      received: 2_000,
      deleted: 1_000,
    });
    expect(ratesAt(1_000, queue(1, 4, 4, 4))).toEqual(still);
  });

  test("is of the last five to ten seconds", () => {
    expect(rates.isDue(monotonic(0))).toBe(true);
    note(1_000, queue(1, 0));
    expect([5_999, 6_000].map((nowMs) => rates.isDue(monotonic(nowMs)))).toEqual([false, true]);
    note(6_000, queue(1, 100));
    expect(ratesAt(6_000, queue(1, 100)).sent).toBe(20_000);
    note(11_000, queue(1, 100));
    expect(ratesAt(11_000, queue(1, 100)).sent).toBe(0);
  });

  test("begins anew when another node leads", () => {
    for (const nowMs of [0, 5_000]) note(nowMs, queue(1, 0));
    rates.clear();
    expect(ratesAt(6_000, queue(1, 100))).toEqual(still);
    expect(rates.isDue(monotonic(6_000))).toBe(true);
    note(6_000, queue(1, 100));
    expect(ratesAt(7_000, queue(1, 101)).sent).toBe(1_000);
  });
});
