/** Tests how the request scheduler spreads requests over event-loop iterations, and which ones it refuses. */
import { monotonic, NEW_WORK_WAITS } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import type { RequestKind } from "./exchange.ts";
import { RequestScheduler } from "./request-scheduler.ts";

/** An event loop that the test advances one iteration at a time. */
class FakeEventLoop {
  readonly scheduler: RequestScheduler;
  readonly handled: number[] = [];
  readonly refused: number[] = [];
  nowMs = 0;
  #tasks: (() => void)[] = [];
  #requests = 0;

  constructor() {
    this.scheduler = new RequestScheduler(
      { yield: (task) => this.#tasks.push(task), monotonicMs: () => monotonic(this.nowMs) },
      64,
    );
  }

  get idle(): boolean {
    return this.#tasks.length === 0;
  }

  /** Runs one iteration in which `count` requests arrive. Resolves once the requests that are due have been handled. */
  async next(count = 0, bodyBytes = 100, kind: RequestKind = "send"): Promise<void> {
    for (let i = 0; i < count; i++) {
      const request = this.#requests++;
      void this.scheduler
        .join(kind, bodyBytes)
        .then((isAdmitted) => (isAdmitted ? this.handled : this.refused).push(request));
    }
    for (const task of this.#tasks.splice(0)) task();
    await Promise.resolve();
  }
}

describe("RequestScheduler", () => {
  it("a single request is handled after one iteration without new requests", async () => {
    const loop = new FakeEventLoop();
    await loop.next(1);
    expect(loop.handled).toEqual([]);
    await loop.next();
    expect(loop.handled).toEqual([0]);
    expect(loop.idle).toBe(true);
  });

  it("requests are held while each iteration brings more, then handled in order", async () => {
    const loop = new FakeEventLoop();
    for (const count of [2, 1, 3]) {
      await loop.next(count);
      expect(loop.handled).toEqual([]);
    }
    await loop.next();
    expect(loop.handled).toEqual([0, 1, 2, 3, 4, 5]);
  });

  it.each([
    [400_000, [2, 4, 6]],
    [2_000_000, [1, 2, 3]],
  ])(
    "requests of %i bytes are spread over iterations, so that the engine runs in between",
    async (bodyBytes, totals) => {
      const loop = new FakeEventLoop();
      const handled: number[] = [];
      for (const count of [7, 0, 0]) {
        await loop.next(count, bodyBytes);
        handled.push(loop.handled.length);
      }
      expect(handled).toEqual(totals);
    },
  );

  it("no request waits for more than eight iterations", async () => {
    const loop = new FakeEventLoop();
    for (let iteration = 0; iteration < 7; iteration++) {
      await loop.next(1);
      expect(loop.handled).toEqual([]);
    }
    await loop.next(1);
    expect(loop.handled).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  });

  it("at most 64 requests are handled per iteration, and the rest follow in later ones", async () => {
    const loop = new FakeEventLoop();
    await loop.next(150);
    expect(loop.handled).toHaveLength(64);
    await loop.next();
    expect(loop.handled).toHaveLength(128);
    await loop.next();
    await loop.next();
    expect(loop.handled).toEqual(Array.from({ length: 150 }, (_, at) => at));
    expect(loop.idle).toBe(true);
  });
});

describe("overload", () => {
  it("a slow iteration admits few sends, refuses the overdue ones, and keeps later ones", async () => {
    const loop = new FakeEventLoop();
    await loop.next(200);
    loop.nowMs += NEW_WORK_WAITS.burstMs;
    await loop.next(2);
    expect(loop.refused).toEqual(Array.from({ length: 128 }, (_, at) => 72 + at));
    await loop.next();
    expect(loop.handled.slice(71)).toEqual([71, 200, 201]);
    expect(loop.idle).toBe(true);
  });

  it.each(["receive", "lease", "completion", "operator"] as const)(
    "a request of kind %s passes the sends, and is never refused",
    async (kind) => {
      const loop = new FakeEventLoop();
      await loop.next(500);
      await loop.next(300, 100, kind);
      expect(loop.handled).toContain(500);
      loop.nowMs += 60_000;
      while (!loop.idle) await loop.next();
      expect(loop.handled.filter((request) => request >= 500)).toHaveLength(300);
    },
  );

  it("frames are handled at once until they have used the iteration's time, and then in order", async () => {
    const loop = new FakeEventLoop();
    for (let frame = 0; frame < 5; frame++) {
      loop.scheduler.submit("send", 10, () => {
        loop.nowMs += 3;
        loop.handled.push(frame);
      });
    }
    expect(loop.handled).toEqual([0, 1]);
    await loop.next();
    expect(loop.handled).toEqual([0, 1, 2, 3]);
  });

  it("large sends wait for up to 20 seconds, and small ones pass them", async () => {
    const loop = new FakeEventLoop();
    await loop.next(24, 1_000_000);
    loop.nowMs += 2 * NEW_WORK_WAITS.burstMs;
    await loop.next(1);
    expect([loop.handled, loop.refused]).toEqual([[0, 1, 24], []]);
    loop.nowMs = 20_000;
    await loop.next();
    expect(loop.refused).toHaveLength(21);
  });

  it("frames beyond 64 MiB are refused at once", () => {
    const { scheduler } = new FakeEventLoop();
    const outcomes: boolean[] = [];
    for (let frame = 0; frame < 66; frame++)
      scheduler.submit("send", 1_048_576, (isAdmitted) => outcomes.push(isAdmitted));
    expect(outcomes).toEqual([true, false]);
  });
});
