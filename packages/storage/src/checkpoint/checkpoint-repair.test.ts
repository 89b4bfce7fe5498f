/** Tests the replacement of a corrupt checkpoint in a complete store. */
import { crc32 } from "node:zlib";
import { logIndex, monotonic, must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { body } from "../testing/body-fixture.ts";
import { ToyNode } from "../testing/toy-node.ts";

const PAGES = "groups/00000/gen-00000001/pages-00000001";

/** Starts a node whose scrub has found its page file corrupt, and then restores that file. */
function markedNode(): ToyNode {
  const peers = { serveFrom: () => undefined, fetch: () => undefined };
  const node = new ToyNode(crc32, { repairPeers: () => peers, limits: { scrubDelayMs: 2_000 } });
  node.start();
  node.add([body(1), body(2)]);
  node.checkpoint();
  const header = node.disk.contents(PAGES).subarray(0, 16);
  header.reverse();
  node.run(3_000);
  header.reverse();
  return node;
}

test("the store reports a corrupt checkpoint, and leaves it to the replica to replace it", () => {
  const node = markedNode();
  expect(node.storage?.scrubStats().unrepaired).toContain(PAGES);
  expect(node.store.isCheckpointWorthwhile(logIndex(1))).toBe(true);
  node.checkpoint();
  expect(node.storage?.scrubStats().unrepaired).toBeUndefined();
  expect(node.store.isCheckpointWorthwhile(logIndex(1))).toBe(false);
});

test("a crash at any step of the replacement leaves either the old checkpoint or the new one", () => {
  for (let steps = 0, isRunning = true; isRunning; steps++) {
    const node = markedNode();
    const refs = node.machine.refs();
    const meta = must(node.store.latestCheckpoint(), "the checkpoint");
    expect(node.store.checkpoint(node.machine, meta, () => undefined)).toBe(true);
    for (let step = 0; step < steps; step++)
      if (!node.disk.step()) node.storage?.tick(monotonic(node.nowMs));
    isRunning = node.store.stats().checkpointRunning;
    node.start();
    expect([node.store.latestCheckpoint()?.index, node.machine.refs()]).toEqual([1, refs]);
  }
});
