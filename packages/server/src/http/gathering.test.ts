/** Tests how the request coalescer batches requests across event-loop iterations. */
import { describe, expect, it } from "vitest";
import { Gathering } from "./gathering.ts";

/** An event loop that the test advances one iteration at a time. */
class Turns {
  readonly gathering: Gathering;
  readonly handled: number[] = [];
  #tasks: (() => void)[] = [];
  #requests = 0;

  constructor() {
    this.gathering = new Gathering((task) => this.#tasks.push(task));
  }

  get idle(): boolean {
    return this.#tasks.length === 0;
  }

  /** Runs one iteration in which `count` requests arrive. Resolves once the requests that are due have been handled. */
  async next(count = 0): Promise<void> {
    for (let i = 0; i < count; i++) {
      const request = this.#requests++;
      void this.gathering.join().then(() => this.handled.push(request));
    }
    for (const task of this.#tasks.splice(0)) task();
    await Promise.resolve();
  }
}

describe("requests that come together", () => {
  it("has a lone request wait for one turn without another", async () => {
    const turns = new Turns();
    await turns.next(1);
    expect(turns.handled).toEqual([]);
    await turns.next();
    expect(turns.handled).toEqual([0]);
    expect(turns.idle).toBe(true);
  });

  it("gathers while each turn brings more, and keeps their order", async () => {
    const turns = new Turns();
    for (const count of [2, 1, 3]) {
      await turns.next(count);
      expect(turns.handled).toEqual([]);
    }
    await turns.next();
    expect(turns.handled).toEqual([0, 1, 2, 3, 4, 5]);
  });

  it("keeps nobody waiting for more than eight turns", async () => {
    const turns = new Turns();
    for (let turn = 0; turn < 7; turn++) {
      await turns.next(1);
      expect(turns.handled).toEqual([]);
    }
    await turns.next(1);
    expect(turns.handled).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  });

  it("handles no more than 64 in one go, and the others in the next turns", async () => {
    const turns = new Turns();
    await turns.next(150);
    expect(turns.handled).toHaveLength(64);
    await turns.next();
    expect(turns.handled).toHaveLength(128);
    await turns.next();
    await turns.next();
    expect(turns.handled).toEqual(Array.from({ length: 150 }, (_, at) => at));
    expect(turns.idle).toBe(true);
  });
});
