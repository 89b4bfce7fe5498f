/** Tests the reference counts and the limits of the buffer pool. */
import { expect, test } from "vitest";
import { BufferPool } from "./buffer-pool.ts";

function createPool(): BufferPool {
  return new BufferPool({
    slabBytesMin: 100,
    freeBytesMax: 340,
    create: (length) => new Uint8Array(length),
  });
}

function isReused(pool: BufferPool, view: Uint8Array): boolean {
  return pool.allocate(view.length).buffer === view.buffer;
}

test("a slab is reused only after the references of all its views are released", () => {
  const pool = createPool();
  const view = pool.allocate(160);
  pool.retain(view.subarray(5, 6));
  pool.release(view);
  expect(isReused(pool, view)).toBe(false);
  pool.release(view.subarray(5, 6));
  expect([isReused(pool, view), isReused(pool, view)]).toEqual([true, false]);
});

test("small, foreign and pinned buffers are never reused", () => {
  const pool = createPool();
  const pinned = pool.allocate(160);
  pool.pin(pinned);
  for (const view of [pool.allocate(99), new Uint8Array(160), pinned]) {
    pool.release(view);
    pool.release(view);
    expect([pool.owns(view), isReused(pool, view)]).toEqual([false, false]);
  }
});

test("retaining or releasing a free slab fails an assertion", () => {
  const pool = createPool();
  const view = pool.allocate(100);
  pool.release(view);
  expect(() => pool.retain(view)).toThrow("a free slab");
  expect(() => pool.release(view)).toThrow("a free slab");
});

test("ending a loan twice does not release the slab's next user", () => {
  const pool = createPool();
  const view = pool.allocate(160);
  const borrower = {};
  pool.lend(borrower, [view]);
  pool.endLoan(borrower);
  expect(isReused(pool, view)).toBe(true);
  pool.endLoan(borrower);
  expect(isReused(pool, view)).toBe(false);
});

test("a slab is reused only for a buffer that fits and fills three quarters of it", () => {
  const fitting = [127, 128, 170, 171].filter((length) => {
    const pool = createPool();
    const view = pool.allocate(160);
    pool.release(view);
    return pool.allocate(length).buffer === view.buffer;
  });
  expect(fitting).toEqual([128, 170]);
});

test("the oldest free slabs are dropped beyond the limit", () => {
  const pool = createPool();
  const views = [160, 160, 160].map((length) => pool.allocate(length));
  for (const view of views) pool.release(view);
  expect(views.toReversed().map((view) => isReused(pool, view))).toEqual([true, true, false]);
});
