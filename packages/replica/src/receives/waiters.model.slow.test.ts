/** Tests the long-poll wait queues against a simple reference model, under random operations. */
import { monotonic, Prng } from "@kqueuey/base";
import { type QueueId, queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { type Waiter, Waiters } from "./waiters.ts";

const QUEUES = [queueId(1), queueId(2)] as const;
const LIMIT = 200;

class Model {
  /** The waiters of each queue, in order. */
  readonly lines = new Map<QueueId, Waiter[]>(QUEUES.map((queue) => [queue, []]));
  readonly proposed = new Set<Waiter>();
  readonly incoming = new Map<QueueId, number>();

  line(queue: QueueId): Waiter[] {
    return this.lines.get(queue) ?? [];
  }

  reserved(queue: QueueId): number {
    const promises = [...this.proposed].filter((waiter) => waiter.queue === queue);
    return promises.reduce((sum, { reserved }) => sum + reserved, 0);
  }

  get waiting(): Waiter[] {
    return [...this.lines.values()].flat();
  }

  leave(waiter: Waiter): boolean {
    const line = this.line(waiter.queue);
    const at = line.indexOf(waiter);
    if (at >= 0) line.splice(at, 1);
    return at >= 0;
  }
}

/** Applies one random operation to both the implementation and the model, and compares the results. */
function step(random: Prng, { nowMs, grows }: { nowMs: number; grows: boolean }, both: Both): void {
  const { waiters, model } = both;
  const queue = random.pick(QUEUES);
  const line = model.line(queue);
  const what = random.between(0, 11);
  if (what < (grows ? 7 : 1)) {
    both.serial += 1;
    const maxMessages = random.between(1, 3);
    const deadlineMs = monotonic(nowMs + random.between(0, 1_500));
    const own = { state: "waiting", reserved: 0 } as const;
    const waiter: Waiter = { queue, maxMessages, deadlineMs, serial: both.serial, ...own };
    waiters.wait(waiter);
    line.push(waiter);
  } else if (what < 8) {
    const available = random.between(0, 12);
    for (;;) {
      const reserved = model.reserved(queue);
      const next = available > reserved ? line.shift() : undefined;
      expect(waiters.dispatch(queue, available)).toBe(next);
      if (next === undefined) return;
      expect(next.reserved).toBe(Math.min(next.maxMessages, available - reserved));
      model.proposed.add(next);
    }
  } else if (what === 8) {
    for (const waiter of model.proposed) {
      model.proposed.delete(waiter);
      waiters.settle(waiter);
      if (random.chance(1, 2)) continue;
      waiters.putBack(waiter);
      model.line(waiter.queue).unshift(waiter);
    }
  } else if (what === 9) {
    const waiter = random.pick([...model.waiting, ...model.proposed, ...both.gone]);
    expect(waiters.cancel(waiter)).toBe(model.leave(waiter));
    if (waiter.state === "over") both.gone.push(waiter);
  } else if (what === 10) {
    const due = model.waiting.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    due.sort((a, b) => a.deadlineMs - b.deadlineMs || a.serial - b.serial);
    for (const waiter of due) {
      model.leave(waiter);
      expect(waiters.takeExpired(monotonic(nowMs))).toBe(waiter);
    }
    expect(waiters.takeExpired(monotonic(nowMs))).toBeUndefined();
  } else {
    const incoming = model.incoming.get(queue) ?? 0;
    model.incoming.set(queue, incoming === 0 ? 3 : 0);
    if (incoming === 0) waiters.expectSend(queue, 3);
    else waiters.sendFinished(queue, 3);
  }
}

interface Both {
  readonly waiters: Waiters;
  readonly model: Model;
  readonly gone: Waiter[];
  serial: number;
}

test.each([1, 2])(
  "wait queues match the model under random waits, cancellations and timeouts (seed %i)",
  (seed) => {
    const random = new Prng(seed);
    const outsider: Waiter = {
      queue: QUEUES[0],
      maxMessages: 1,
      deadlineMs: monotonic(0),
      serial: 0,
      state: "over",
      reserved: 0,
    };
    const model = new Model();
    const both: Both = { waiters: new Waiters(LIMIT, () => 0), model, gone: [outsider], serial: 0 };
    const { waiters } = both;
    for (let at = 0; at < 2_000; at++) {
      step(random, { nowMs: at, grows: at % 1_000 < 500 }, both);
      const seen = QUEUES.map((queue) => [
        waiters.waitingFor(queue),
        waiters.isAwaited(queue),
        waiters.reserved(queue),
        waiters.incoming(queue),
      ]);
      const expected = QUEUES.map((queue) => [
        model.line(queue).length,
        model.line(queue).length > 0,
        model.reserved(queue),
        model.incoming.get(queue) ?? 0,
      ]);
      const { length } = model.waiting;
      expect([waiters.waiting, waiters.full, ...seen]).toEqual([
        length,
        length >= LIMIT,
        ...expected,
      ]);
    }
    const first = [...model.line(QUEUES[0])];
    expect(waiters.takeAllOf(QUEUES[0])).toEqual(first);
    expect(waiters.takeAll()).toEqual(model.line(QUEUES[1]));
    expect([waiters.waiting, waiters.takeExpired(monotonic(1e9))]).toEqual([0, undefined]);
  },
);
