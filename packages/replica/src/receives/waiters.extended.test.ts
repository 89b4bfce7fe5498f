/** Tests the ordering, reservations and memory use of the long-poll wait queues. */
import { monotonic } from "@kqueuey/base";
import { type QueueId, queueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { collectGarbage, heapGrowth } from "../../test/heap.ts";
import { type Waiter, Waiters } from "./waiters.ts";

const queue = queueId(1);
let serial = 0;

function waiter(maxMessages: number, deadlineMs = 1_000, of: QueueId = queue): Waiter {
  serial += 1;
  const about = { queue: of, maxMessages, deadlineMs: monotonic(deadlineMs) };
  return { ...about, serial, state: "waiting", reserved: 0 };
}

describe("Waiters", () => {
  test("waiters are dispatched only while unreserved messages are available", () => {
    const waiters = new Waiters(10, () => 0);
    const [a, b, c] = [waiter(3), waiter(3), waiter(3)];
    for (const each of [a, b, c]) waiters.wait(each);
    expect(waiters.dispatch(queue, 4)).toBe(a);
    expect(waiters.dispatch(queue, 4)).toBe(b);
    expect(waiters.reserved(queue)).toBe(4);
    expect(waiters.dispatch(queue, 4)).toBeUndefined();
    expect(waiters.waiting).toBe(1);
    waiters.settle(a);
    expect(waiters.dispatch(queue, 4)).toBe(c);
  });

  test("a queue is awaited while it has waiters, and its incoming count resets when the send finishes", () => {
    const waiters = new Waiters(10, () => 0);
    const [a, b] = [waiter(1), waiter(1)];
    expect(waiters.isAwaited(queue)).toBe(false);
    waiters.wait(a);
    waiters.wait(b);
    expect(waiters.isAwaited(queue)).toBe(true);
    waiters.expectSend(queue, 3);
    expect(waiters.incoming(queue)).toBe(3);
    waiters.cancel(a);
    expect(waiters.isAwaited(queue)).toBe(true);
    expect(waiters.dispatch(queue, 3)).toBe(b);
    expect(waiters.isAwaited(queue)).toBe(false);
    waiters.sendFinished(queue, 3);
    expect(waiters.incoming(queue)).toBe(0);
  });

  test("a waiter that was proposed but got no messages returns to the front of its wait queue", () => {
    const waiters = new Waiters(10, () => 0);
    const [a, b] = [waiter(1), waiter(1)];
    waiters.wait(a);
    waiters.wait(b);
    expect(waiters.dispatch(queue, 1)).toBe(a);
    waiters.settle(a);
    waiters.putBack(a);
    expect(waiters.dispatch(queue, 1)).toBe(a);
  });

  test("each waiter expires exactly once, in deadline order", () => {
    const waiters = new Waiters(10, () => 0);
    const [late, early] = [waiter(1, 200), waiter(1, 100)];
    waiters.wait(late);
    waiters.wait(early);
    expect(waiters.dispatch(queue, 1)).toBe(late);
    waiters.settle(late);
    waiters.putBack(late);
    expect(waiters.takeExpired(monotonic(99))).toBeUndefined();
    expect(waiters.takeExpired(monotonic(500))).toBe(early);
    expect(waiters.takeExpired(monotonic(500))).toBe(late);
    expect(waiters.takeExpired(monotonic(500))).toBeUndefined();
    expect(waiters.waiting).toBe(0);
  });

  test("cancelled waiters are never dispatched", () => {
    const waiters = new Waiters(1_000_000, () => 0);
    const stays = waiter(1);
    waiters.wait(stays);
    for (let i = 0; i < 10_000; i++) {
      const leaves = waiter(1);
      waiters.wait(leaves);
      expect(waiters.cancel(leaves)).toBe(true);
      expect(waiters.cancel(leaves)).toBe(false);
    }
    expect(waiters.waiting).toBe(1);
    expect(waiters.dispatch(queue, 5)).toBe(stays);
    expect(waiters.dispatch(queue, 5)).toBeUndefined();
  });

  test("takeAll removes the waiting receives but not the proposed ones", () => {
    const waiters = new Waiters(10, () => 0);
    const [a, b] = [waiter(1), waiter(1)];
    waiters.wait(a);
    waiters.wait(b);
    waiters.dispatch(queue, 1);
    expect(waiters.takeAll()).toEqual([b]);
    expect(waiters.waiting).toBe(0);
  });
});

test("300,000 waiters on one queue can be dispatched, put back and cancelled", () => {
  const waiters = new Waiters(1_000_000, () => 0);
  const all = Array.from({ length: 300_000 }, () => waiter(1));
  for (const each of all) waiters.wait(each);
  for (const _ of all) waiters.dispatch(queue, all.length);
  for (const each of all.toReversed()) {
    waiters.settle(each);
    waiters.putBack(each);
  }
  for (const each of all.slice(0, 160_000)) waiters.cancel(each);
  expect(waiters.waitingFor(queue)).toBe(140_000);
  expect(waiters.dispatch(queue, 1)).toBe(all[160_000]);
});

test("cancelled and served waiters are freed", async () => {
  const waiters = new Waiters(10, () => 0);
  waiters.wait(waiter(1));
  const leave = (of: QueueId, how: (waiter: Waiter) => void): WeakRef<Waiter> => {
    const leaves = waiter(1, 0, of);
    waiters.wait(leaves);
    how(leaves);
    return new WeakRef(leaves);
  };
  const left = [
    leave(queue, (each) => waiters.cancel(each)),
    leave(queue, (each) => waiters.cancel(each)),
    leave(queueId(2), (each) => {
      waiters.dispatch(each.queue, 1);
      waiters.settle(each);
    }),
  ];
  const busy = queueId(3);
  const served = Array.from({ length: 70 }, () => leave(busy, () => undefined));
  waiters.wait(waiter(1, 1_000, busy));
  for (const _ of served) {
    const next = waiters.dispatch(busy, 1);
    if (next !== undefined) waiters.settle(next);
  }
  expect(waiters.takeExpired(monotonic(0))).toBeUndefined();
  await collectGarbage();
  expect(left.map((each) => each.deref())).toEqual([undefined, undefined, undefined]);
  // A few remain until compacting the array is worthwhile.
  expect(served.slice(0, 60).filter((each) => each.deref() !== undefined)).toEqual([]);
  expect(waiters.waiting).toBe(2);
});

test("served waiters are freed while a long poll on an idle queue keeps waiting", () => {
  const growth = heapGrowth(() => {
    const waiters = new Waiters(10, () => 0);
    waiters.wait(waiter(1, 1_000, queueId(2)));
    for (let served = 0; served < 5_000; served++) {
      waiters.wait(waiter(1, 2_000));
      const next = waiters.dispatch(queue, 1);
      if (next !== undefined) waiters.settle(next);
    }
    return waiters;
  });
  expect(growth).toBeLessThan(200_000);
});

test.each<[string, (waiters: Waiters, queue: QueueId) => void]>([
  [
    "whose sends have finished",
    (waiters, of) => {
      waiters.expectSend(of, 1);
      waiters.sendFinished(of, 1);
    },
  ],
  [
    "that were deleted while receives waited",
    (waiters, of) => {
      waiters.wait(waiter(1, 0, of));
      waiters.takeAllOf(of);
      waiters.takeExpired(monotonic(0));
    },
  ],
])("queues %s use no memory, regardless of their number", (_, pass) => {
  const growth = heapGrowth(() => {
    const waiters = new Waiters(10, () => 0);
    for (let id = 1; id <= 5_000; id++) pass(waiters, queueId(id));
    return waiters;
  });
  expect(growth).toBeLessThan(200_000);
});
