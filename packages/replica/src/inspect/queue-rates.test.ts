/** Tests the calculation of send, receive and delete rates from sampled counters. */
import { monotonic } from "@kqueuey/base";
import { type QueueStats, queueId } from "@kqueuey/queue";
import { beforeEach, describe, expect, test } from "vitest";
import { QueueRates, type Rates } from "./queue-rates.ts";

/** Builds a queue with these cumulative counts of sent, granted and deleted messages. */
function queue(id: number, taken: number, granted = 0, removed = 0): QueueStats {
  const counts = { available: 0, inFlight: 0, delayed: 0, taken, granted, removed };
  return { id: queueId(id), name: `q${id}`, deadLetterQueue: 0, ...counts };
}

describe("QueueRates", () => {
  const zero = { sent: 0, received: 0, deleted: 0 };
  let rates = new QueueRates();
  const sample = (nowMs: number, ...queues: readonly QueueStats[]): void =>
    rates.sample(monotonic(nowMs), queues);
  const ratesAt = (nowMs: number, ...queues: readonly QueueStats[]): Rates =>
    rates.of(queues, monotonic(nowMs));

  beforeEach(() => {
    rates = new QueueRates();
  });

  test("rates are in thousandths of a message per second and are summed over queues", () => {
    sample(1_000, queue(1, 10, 20, 30), queue(2, 1, 1, 1));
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

  test("rates are zero until time has passed since a sample", () => {
    expect(ratesAt(1_000, queue(1, 5, 5, 5))).toEqual(zero);
    sample(1_000, queue(1, 5, 5, 5));
    expect(ratesAt(1_000, queue(1, 6, 6, 6))).toEqual(zero);
  });

  test("a new queue counts from zero, and a counter that decreased gives a zero rate", () => {
    sample(0, queue(1, 5, 5, 5));
    expect(ratesAt(1_000, queue(2, 3, 2, 1))).toEqual({
      sent: 3_000,
      received: 2_000,
      deleted: 1_000,
    });
    expect(ratesAt(1_000, queue(1, 4, 4, 4))).toEqual(zero);
  });

  test("rates cover the last five to ten seconds", () => {
    expect(rates.isDue(monotonic(0))).toBe(true);
    sample(1_000, queue(1, 0));
    expect([5_999, 6_000].map((nowMs) => rates.isDue(monotonic(nowMs)))).toEqual([false, true]);
    sample(6_000, queue(1, 100));
    expect(ratesAt(6_000, queue(1, 100)).sent).toBe(20_000);
    sample(11_000, queue(1, 100));
    expect(ratesAt(11_000, queue(1, 100)).sent).toBe(0);
  });
});
