/** Tests the record of when each queue last got a receive. */
import { monotonic } from "@kqueuey/base";
import { type QueueId, queueId } from "@kqueuey/queue";
import { beforeEach, describe, expect, test } from "vitest";
import { AskedTimes } from "./asked-times.ts";

describe("when a queue was last asked for messages", () => {
  let times = new AskedTimes();
  /** The existing queues. */
  let alive: readonly QueueId[] = [];
  let looks = 0;
  const machine = {
    queueIds: () => {
      looks += 1;
      return alive;
    },
  };
  const ask = (id: number, nowMs: number): void =>
    times.note(queueId(id), monotonic(nowMs), machine);
  const isKnown = (id: number): boolean => times.of(queueId(id)) !== undefined;

  beforeEach(() => {
    times = new AskedTimes();
    alive = Array.from({ length: 3_000 }, (_, at) => queueId(at + 1));
    looks = 0;
  });

  test("is known of each since this node leads", () => {
    ask(1, 5);
    ask(2, 6);
    ask(1, 7);
    expect([1, 2, 3].map((id) => times.of(queueId(id)))).toEqual([7, 6, undefined]);
    times.clear();
    expect(isKnown(1)).toBe(false);
  });

  test("is forgotten of queues that are gone, which are looked for once in a thousand new ones", () => {
    for (let id = 1; id <= 1_000; id++) ask(id, id);
    looks = 0;
    alive = [queueId(1), queueId(1_000), queueId(1_001)];
    ask(1_000, 2_000);
    expect(looks).toBe(0);
    expect(isKnown(2)).toBe(true);
    ask(1_001, 2_001);
    expect(looks).toBe(1);
    expect([1, 2, 999, 1_000, 1_001].map(isKnown)).toEqual([true, false, false, true, true]);
    for (let id = 2_000; id < 2_100; id++) ask(id, id);
    expect(looks).toBe(1);
  });
});
