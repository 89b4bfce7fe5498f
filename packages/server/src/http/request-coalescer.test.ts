/** Tests how the request coalescer batches requests across event-loop iterations. */
import { describe, expect, it } from "vitest";
import { RequestCoalescer } from "./request-coalescer.ts";

/** An event loop that the test advances one iteration at a time. */
class FakeEventLoop {
  readonly coalescer: RequestCoalescer;
  readonly handled: number[] = [];
  #tasks: (() => void)[] = [];
  #requests = 0;

  constructor() {
    this.coalescer = new RequestCoalescer((task) => this.#tasks.push(task));
  }

  get idle(): boolean {
    return this.#tasks.length === 0;
  }

  /** Runs one iteration in which `count` requests arrive. Resolves once the requests that are due have been handled. */
  async next(count = 0, bodyBytes = 100): Promise<void> {
    for (let i = 0; i < count; i++) {
      const request = this.#requests++;
      void this.coalescer.join(bodyBytes).then(() => this.handled.push(request));
    }
    for (const task of this.#tasks.splice(0)) task();
    await Promise.resolve();
  }
}

describe("RequestCoalescer", () => {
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
