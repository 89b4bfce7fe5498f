/** Tests `PageList` against a plain array, and its memory use. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { groupId, Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import { Core } from "../core.ts";
import { QueueState } from "../queue.ts";
import type { Page } from "./page.ts";
import { PageList, shouldCompact } from "./page-list.ts";

setFlagsFromString("--expose-gc");
const collect: unknown = runInNewContext("gc");

describe("PageList", () => {
  it.each([1, 2, 3, 4, 5])("lookups in the page list match a plain array (seed %i)", (seed) => {
    const random = new Prng(seed);
    const core = new Core(groupId(0));
    const queue = new QueueState(queueId(1));
    const list = new PageList();
    const naive: Page[] = [];
    const ready = [new Set<Page>(), new Set<Page>()];
    let next = 1;
    for (let step = 0; step < 6_000; step++) {
      const dice = random.between(0, 9);
      if (random.chance(1, 1_000)) {
        expect(list.takeAll()).toEqual(naive.splice(0));
        for (const set of ready) set.clear();
      } else if (dice < 3 || naive.length === 0) {
        const page = core.pool.allocate({
          number: step,
          queue,
          size: 16,
          firstSequence: next,
          baseSecond: 0,
        });
        page.used = 16;
        next += 16 + random.between(0, 3);
        list.push(page);
        naive.push(page);
      } else if (dice < 5 && naive.length > (step < 4_000 ? 150 : 0)) {
        const page = random.chance(1, 2) ? naive[0] : random.pick(naive);
        if (page === undefined) continue;
        list.remove(page);
        naive.splice(naive.indexOf(page), 1);
        for (const set of ready) set.delete(page);
      } else {
        const page = random.pick(naive);
        const kind = random.between(0, 1);
        const set = ready[kind] ?? new Set();
        const on = random.chance(1, 3);
        // Compaction rebuilds the bitmaps from the counts in the pages.
        if (kind === 1) page.redeliveredCount = on ? 1 : 0;
        else page.freshCount = on ? 1 : 0;
        if (on) set.add(page);
        else set.delete(page);
        list.setReady(page, kind === 1, on);
      }
      const sequence = random.between(0, next + 20);
      const [fresh, redelivered] = ready.map((set) => naive.find((page) => set.has(page)));
      const holder = naive.find(
        (p) => sequence >= p.firstSequence && sequence < p.firstSequence + 16,
      );
      const expected = [fresh, redelivered, holder, naive.at(-1), naive.length];
      const [first, firstRedelivered] = [list.firstReady(false), list.firstReady(true)];
      const found = [first, firstRedelivered, list.find(sequence), list.last(), list.length];
      expect(found.findIndex((each, i) => each !== expected[i])).toBe(-1);
    }
  });

  /** Creates consecutive pages of 16 messages each. */
  function pagesOf(count: number): Page[] {
    const core = new Core(groupId(0));
    const queue = new QueueState(queueId(1));
    return Array.from({ length: count }, (_, i) => {
      const firstSequence = 1 + i * 16;
      const page = core.pool.allocate({ number: i, queue, size: 16, firstSequence, baseSecond: 0 });
      page.used = 16;
      return page;
    });
  }

  it("the page list takes 16 bytes and a few bits per page, and shrinks when pages are removed", () => {
    const list = new PageList();
    const pages = pagesOf(65);
    expect(list.bytes).toBe(0);
    for (const page of pages) list.push(page);
    for (const page of pages.slice(-1)) list.setReady(page, false, true);
    expect(list.bytes).toBe(65 * 16 + 24);
    list.takeAll();
    expect(list.bytes).toBe(0);
    for (const page of pagesOf(1_000)) {
      list.push(page);
      list.remove(page);
    }
    expect(list.bytes).toBeLessThan(64 * 16 + 100);
  });

  it("removed pages can be garbage-collected", async () => {
    const list = new PageList();
    const fill = (): WeakRef<Page>[] => {
      const pages = pagesOf(70);
      for (const page of pages) list.push(page);
      for (const page of pages.slice(0, 50)) list.remove(page);
      return pages.map((page) => new WeakRef(page));
    };
    const pages = fill();
    // A new WeakRef keeps its target alive until the current event-loop iteration ends.
    await new Promise((resolve) => setImmediate(resolve));
    if (typeof collect === "function") collect();
    const isAlive = pages.map((page) => page.deref() !== undefined);
    expect(isAlive).toEqual(pages.map((_, index) => index >= 50));
    expect(list.length).toBe(20);
  });

  it.each([
    [63, 63, false],
    [64, 64, true],
    [64, 128, true],
    [64, 129, false],
    [65, 129, true],
  ])("shouldCompact with %i of %i elements removed is %s", (removed, length, expected) => {
    expect(shouldCompact(removed, length)).toBe(expected);
  });
});
