/** Tests the record of when each queue last got a receive. */
import { monotonic } from "@kqueuey/base";
import { type QueueId, queueId } from "@kqueuey/queue";
import { beforeEach, describe, expect, test } from "vitest";
import { LastReceiveTimes } from "./last-receive-times.ts";

describe("LastReceiveTimes", () => {
  let times = new LastReceiveTimes();
  /** The existing queues. */
  let alive: readonly QueueId[] = [];
  let scans = 0;
  const machine = {
    queueIds: () => {
      scans += 1;
      return alive;
    },
  };
  const receive = (id: number, nowMs: number): void =>
    times.record(queueId(id), monotonic(nowMs), machine);
  const isKnown = (id: number): boolean => times.of(queueId(id)) !== undefined;

  beforeEach(() => {
    times = new LastReceiveTimes();
    alive = Array.from({ length: 3_000 }, (_, at) => queueId(at + 1));
    scans = 0;
  });

  test("the time of the last receive is recorded per queue", () => {
    receive(1, 5);
    receive(2, 6);
    receive(1, 7);
    expect([1, 2, 3].map((id) => times.of(queueId(id)))).toEqual([7, 6, undefined]);
  });

  test("deleted queues are pruned once per thousand new queues", () => {
    for (let id = 1; id <= 1_000; id++) receive(id, id);
    scans = 0;
    alive = [queueId(1), queueId(1_000), queueId(1_001)];
    receive(1_000, 2_000);
    expect(scans).toBe(0);
    expect(isKnown(2)).toBe(true);
    receive(1_001, 2_001);
    expect(scans).toBe(1);
    expect([1, 2, 999, 1_000, 1_001].map(isKnown)).toEqual([true, false, false, true, true]);
    for (let id = 2_000; id < 2_100; id++) receive(id, id);
    expect(scans).toBe(1);
  });
});
