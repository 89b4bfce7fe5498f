/** Tests the choice of the deduplication window (how many request ids are remembered) in a mixed-version cluster. */
import { nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { DedupWindow } from "./dedup-window.ts";

test("entries use the narrow deduplication window unless every member supports the wide one", () => {
  const members = [1, 2, 3].map((id) => ({ id: nodeId(id) }));
  const known = new Set([1, 2]);
  const window = new DedupWindow({
    members: () => members,
    understands: (peer) => known.has(peer),
  });
  expect(window.isNarrow(0)).toBe(true);
  known.add(3);
  // The features are checked every 100 ms.
  expect([window.isNarrow(99), window.isNarrow(100)]).toEqual([true, false]);
  known.delete(2);
  expect(window.isNarrow(2_000)).toBe(true);
});
