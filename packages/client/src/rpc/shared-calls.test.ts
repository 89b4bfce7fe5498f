/** Tests the table of calls that the renewal thread takes over. */
import { expect, test } from "vitest";
import { SharedCalls } from "./shared-calls.ts";

const bytesOf = (length: number): Uint8Array => Uint8Array.from({ length }, (_, at) => at % 251);

test("the thread takes each open call once, and the main thread learns that it did", () => {
  const main = new SharedCalls();
  const thread = new SharedCalls(main.memory);
  expect(main.add("Receive", bytesOf(700))?.()).toBe(false);
  const lengths = [1, 256, 257, 5_000];
  const ends = lengths.map((length) => main.add("Complete", bytesOf(length)));
  const taken = thread.takeAll().toSorted((a, b) => a.request.length - b.request.length);
  expect(taken.map(({ request }) => request)).toEqual(lengths.map(bytesOf));
  expect(thread.takeAll()).toEqual([]);
  for (const end of ends) expect([end?.(), end?.()]).toEqual([true, true]);
  for (const length of lengths) main.add("Receive", bytesOf(length));
  expect(thread.takeAll()).toHaveLength(lengths.length);
  expect(taken.some(({ isOpen }) => isOpen())).toBe(false);
});

test("a table that holds 2 MiB refuses a call until another has ended", () => {
  const calls = new SharedCalls();
  const end = calls.add("Complete", new Uint8Array(2 ** 21));
  expect(calls.add("Receive", bytesOf(1))).toBeUndefined();
  end?.();
  expect(calls.add("Complete", new Uint8Array(2 ** 21))).toBeDefined();
});
