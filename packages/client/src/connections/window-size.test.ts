/** Tests how much queueing a window tolerates at a node that shares writes. */
import { expect, test } from "vitest";
import { OPEN, type OverloadState } from "./overload-state.ts";
import { WindowSize } from "./window-size.ts";

const MIB = 2 ** 20;
const OVERLOADED: OverloadState = { kind: "overloaded", hasRefused: true };

/** Confirms two requests together, and returns whether the second, which took `tookMs`, made the window grow. */
function growsAfter(unloadedMs: number, tookMs: number, state: OverloadState): boolean {
  const size = new WindowSize();
  const use = { state, sentBytes: 4 * MIB, hasWaitingRequests: true };
  const request = { bytes: MIB, overdueAtMs: tookMs, showsUnloadedTime: false };
  size.recordResponse({ ...request, sentMs: tookMs - unloadedMs }, tookMs, use);
  const before = size.bytes;
  size.recordResponse({ ...request, sentMs: 0 }, tookMs, use);
  return size.bytes > before;
}

test("with shared writes, a response may take three times as long as without load", () => {
  expect(growsAfter(300, 900, OPEN)).toBe(true);
  expect(growsAfter(300, 901, OPEN)).toBe(false);
});

test("a response time that a pause has inflated allows only a second of queueing", () => {
  expect(growsAfter(4_000, 5_000, OPEN)).toBe(true);
  expect(growsAfter(4_000, 5_001, OPEN)).toBe(false);
});

test("in an overload, shared writes allow no further queueing", () => {
  expect(growsAfter(300, 500, OVERLOADED)).toBe(true);
  expect(growsAfter(300, 501, OVERLOADED)).toBe(false);
});
