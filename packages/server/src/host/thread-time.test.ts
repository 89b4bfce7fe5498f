/** Tests the per-thread CPU time and its fallback. */
import { expect, test } from "vitest";
import { threadTime } from "./thread-time.ts";

test.each([
  ["the kernel's per-thread statistics", undefined],
  ["the process-wide fallback", "/no/such/file"],
])("CPU time increases with work, using %s", (_, file) => {
  const time = threadTime(file);
  const before = time();
  let sum = 0;
  do for (let i = 0; i < 10_000; i++) sum += i;
  while (time() === before);
  expect(sum).toBeGreaterThan(0);
  expect(time()).toBeGreaterThan(before);
});
