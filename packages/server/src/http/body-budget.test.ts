/** Tests the shared budget for request bodies, and the eviction of uploads that stall. */
import { expect, test } from "vitest";
import { BodyBudget, Upload } from "./body-budget.ts";

function start(): { readonly clock: { nowMs: number }; upload(declared: number): Upload } {
  const clock = { nowMs: 0 };
  const budget = new BodyBudget(10_000, () => clock.nowMs);
  return { clock, upload: (declared) => new Upload(budget, declared) };
}

test("a stalled upload is evicted once it is a second old and another request needs its bytes", () => {
  const { clock, upload } = start();
  const stalled = upload(10_000);
  expect(stalled.add(Buffer.alloc(9_999))).toBe(true);
  expect(upload(5).add(Buffer.alloc(5))).toBe(false);
  clock.nowMs = 1_000;
  expect(upload(5).add(Buffer.alloc(5))).toBe(true);
  expect(stalled.add(Buffer.alloc(1))).toBe(false);
  expect(stalled.finish()).toBeUndefined();
});

test("a complete body is never evicted", () => {
  const { clock, upload } = start();
  const complete = upload(Number.NaN);
  complete.add(Buffer.alloc(10_000));
  complete.finish();
  clock.nowMs = 60_000;
  expect(upload(1).add(Buffer.alloc(1))).toBe(false);
  complete.release();
  expect(upload(1).add(Buffer.alloc(1))).toBe(true);
});

test("an upload that evicts itself returns all of its bytes, and only once", () => {
  const { clock, upload } = start();
  const old = upload(Number.NaN);
  old.add(Buffer.alloc(9_000));
  clock.nowMs = 1_000;
  expect(old.add(Buffer.alloc(2_000))).toBe(false);
  old.release();
  expect(upload(10_000).add(Buffer.alloc(10_000))).toBe(true);
  expect(upload(1).add(Buffer.alloc(1))).toBe(false);
});

test("thousands of one-byte chunks are joined in order", () => {
  const bytes = Buffer.from(Array.from({ length: 5_000 }, (_, i) => i % 251));
  const upload = start().upload(bytes.length);
  for (const byte of bytes) upload.add(Buffer.of(byte));
  expect(upload.finish()).toEqual(bytes);
});
