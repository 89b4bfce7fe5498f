/** Tests message references and memory recycling in `PagePool`. */
import { describe, expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import { QueueState } from "../queue.ts";
import type { Page } from "./page.ts";
import { PagePool, positionOf, referenceTo } from "./page-pool.ts";

function setUp(): { pool: PagePool; allocate: (size: number) => Page } {
  const pool = new PagePool();
  const queue = new QueueState(queueId(1));
  const allocate = (size: number): Page =>
    pool.allocate({ number: 1, queue, size, firstSequence: 1, baseSecond: 0 });
  return { pool, allocate };
}

describe("PagePool", () => {
  it.each([16, 32, 64, 128, 256, 512])(
    "references resolve to the right page and position in a page of %i positions",
    (size) => {
      const { pool, allocate } = setUp();
      const pages = [allocate(512), allocate(size), allocate(16)];
      for (const page of pages) {
        for (const position of [0, page.size - 1]) {
          const reference = referenceTo(page, position);
          expect([pool.pageOf(reference) === page, positionOf(reference)]).toEqual([
            true,
            position,
          ]);
        }
      }
      expect([...pool.all()]).toEqual(pages);
    },
  );

  it("the next page reuses a freed page's index and memory, with cleared ready bitmaps", () => {
    const { pool, allocate } = setUp();
    const [first, second] = [allocate(64), allocate(64)];
    pool.ensureLeasePlane(first);
    const { lease } = first;
    for (let position = 0; position < 64; position++) first.setReady(position, position % 2 === 1);
    pool.free(first);
    expect([...pool.all()]).toEqual([second]);
    // The table has two entries, and the free list has one.
    expect(pool.tableBytes).toBe(3 * 8);
    const next = allocate(64);
    expect([next.index, next.base === first.base]).toEqual([first.index, true]);
    expect([next.nextReady(0, false), next.nextReady(0, true)]).toEqual([-1, -1]);
    pool.ensureLeasePlane(next);
    expect(next.lease === lease).toBe(true);
    expect(pool.tableBytes).toBe(2 * 8);
    expect(pool.spareBytes).toBe(0);
  });

  it("the next page reuses the full-size arrays that a sparse page released when it was packed", () => {
    const { pool, allocate } = setUp();
    const page = allocate(512);
    const { base } = page;
    page.live = 1;
    pool.schedulePacking(page);
    pool.packSparse();
    expect([page.base === base, allocate(512).base === base]).toEqual([false, true]);
  });

  it("a page's lease array is allocated only once", () => {
    const { pool, allocate } = setUp();
    const page = allocate(16);
    pool.ensureLeasePlane(page);
    const { lease } = page;
    pool.ensureLeasePlane(page);
    expect(page.lease === lease).toBe(true);
    expect(lease?.byteLength).toBe(16 * 20);
  });

  it("the pool keeps the memory of at most 64 freed pages per size", () => {
    const { pool, allocate } = setUp();
    const pages = Array.from({ length: 70 }, () => allocate(32));
    pages.push(allocate(16));
    for (const page of pages) pool.ensureLeasePlane(page);
    for (const page of pages) pool.free(page);
    // A position has 24 base bytes and 20 lease bytes, and a page has one bitmap each for fresh and redelivered
    // messages.
    expect(pool.spareBytes).toBe(64 * (32 * 44 + 2 * 4) + (16 * 44 + 2 * 4));
  });
});
