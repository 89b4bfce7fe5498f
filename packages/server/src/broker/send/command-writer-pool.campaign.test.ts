/** Tests buffer reuse and the size limits of the command writer pool. */
import { expect, test } from "vitest";
import { CommandWriterPool } from "./command-writer-pool.ts";

test("a recycled large writer is reused and is empty", () => {
  const writers = new CommandWriterPool();
  const [first, second] = [writers.take(100_000), writers.take(100_000)];
  expect(second).not.toBe(first);
  first.u32(7);
  writers.recycle(first);
  expect(writers.take(200_000)).not.toBe(first);
  const again = writers.take(50_000);
  expect(again).toBe(first);
  expect(again.length).toBe(0);
  expect(writers.take(50_000)).not.toBe(first);
});

test("the pool discards small writers and those beyond its byte limit", () => {
  const writers = new CommandWriterPool();
  const small = writers.take(300);
  writers.recycle(small);
  expect(writers.take(300)).not.toBe(small);
  const large = Array.from({ length: 5 }, () => writers.take(3_000_000));
  for (const each of large) writers.recycle(each);
  const again = Array.from({ length: 5 }, () => writers.take(3_000_000));
  expect(again.filter((each) => large.includes(each))).toHaveLength(2);
});

test("the pool keeps writers of at least 16 KiB, up to 64 writers or 8 MiB", () => {
  const half = 4 * 1_048_576;
  const keptOf = (sizes: readonly number[]): number => {
    const writers = new CommandWriterPool();
    const given = sizes.map((size) => writers.take(size));
    for (const each of given) writers.recycle(each);
    return sizes.filter((size) => given.includes(writers.take(size))).length;
  };
  const least = 16 * 1_024;
  const small = Array.from({ length: 64 }, () => 300);
  expect([keptOf([least]), keptOf([least - 1]), keptOf([...small, least])]).toEqual([1, 0, 1]);
  expect(keptOf(Array.from({ length: 65 }, () => least))).toBe(64);
  expect([keptOf([half, half]), keptOf([half, half + 1])]).toEqual([2, 1]);
});

test("the same writer can be recycled repeatedly", () => {
  const writers = new CommandWriterPool();
  const only = writers.take(3_000_000);
  for (let times = 0; times < 5; times++) {
    writers.recycle(only);
    expect(writers.take(3_000_000)).toBe(only);
  }
});
