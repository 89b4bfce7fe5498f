/** Tests the limits that a node sets for V8's heap. */
import { expect, test } from "vitest";
import { FREQUENT_WITHIN_MS, HeapPolicy, RAISED_FOR_MS } from "./heap-policy.ts";

const MIB = 1_048_576;
const SMALL_HEAP = { semiSpaceBytes: 16 * MIB, oldBytes: 30 * MIB };
const NORMAL = { growingPercent: 50, mayYoungGrow: false };
const RAISED = { growingPercent: 400, mayYoungGrow: true };

test.each([
  [8, 30, true],
  [16, 30, false],
  [16, 255, false],
  [16, 256, true],
  [32, 1_000, true],
])(
  "with a semi-space of %i MiB and %i MiB of old objects, growth is allowed: %s",
  (semi, old, may) => {
    const sizes = { semiSpaceBytes: semi * MIB, oldBytes: old * MIB };
    expect(new HeapPolicy().settings(0, sizes).mayYoungGrow).toBe(may);
  },
);

test("infrequent full collections keep the heap small", () => {
  const policy = new HeapPolicy();
  for (const atMs of [0, FREQUENT_WITHIN_MS, 2 * FREQUENT_WITHIN_MS]) {
    policy.recordFullCollection(atMs);
    expect(policy.settings(atMs, SMALL_HEAP)).toEqual(NORMAL);
  }
});

test("two full collections in quick succession raise the limits for a while", () => {
  const policy = new HeapPolicy();
  const atMs = FREQUENT_WITHIN_MS - 1;
  policy.recordFullCollection(0);
  policy.recordFullCollection(atMs);
  expect(policy.settings(atMs + RAISED_FOR_MS - 1, SMALL_HEAP)).toEqual(RAISED);
  expect(policy.settings(atMs + RAISED_FOR_MS, SMALL_HEAP)).toEqual(NORMAL);
});
