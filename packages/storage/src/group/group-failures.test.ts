/** Tests how a group's store handles a full disk, corruption, I/O errors and being closed. */
import { incarnation, logIndex, monotonic, nodeId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { areReadable, beginCheckpoint, sparse, started } from "../../test/store-fixture.ts";
import type { CheckpointMeta } from "../api/store-types.ts";
import type { StoreResult } from "../io/store-result.ts";
import { body } from "../testing/body-fixture.ts";
import { openFilesOf } from "../testing/open-files.ts";
import type { ToyNode } from "../testing/toy-node.ts";

describe("a group's store on a full disk", () => {
  test("a full disk is reported once and pauses checkpoints for a second", () => {
    const node = started();
    node.add([body(1)]);
    node.disk.fault = (request, path) =>
      request === "write" && path.includes("pages")
        ? { code: "no-space", message: "full" }
        : undefined;
    for (let round = 0; round < 2; round++) {
      expect(beginCheckpoint(node)).toBe(true);
      node.run(200);
      expect(node.store.stats()).toMatchObject({ noSpace: true, checkpointRunning: false });
      expect(beginCheckpoint(node)).toBe(false);
      node.run(1_000);
    }
    expect(node.failures).toMatchObject([{ code: "no-space" }]);
    expect(beginCheckpoint(node)).toBe(true);
    while (node.store.stats().checkpointRunning) node.run(50);
    let waitedMs = 0;
    for (; !beginCheckpoint(node); waitedMs += 50) node.run(50);
    expect(waitedMs).toBe(1_000);
    node.disk.fault = undefined;
    while (node.store.stats().checkpointRunning) node.run(50);
    expect(node.store.stats()).toMatchObject({ noSpace: false, checkpointIndex: 1 });
    node.start();
    expect(node.machine.refs().length).toBe(1);
  });
  test("a checkpoint that failed on a full disk does not reduce the uncheckpointed bytes", () => {
    const node = started({ cacheBytesMax: 0 });
    sparse(node);
    node.checkpoint();
    while (node.store.stats().bodySegments === 0) node.run(50);
    node.add([body(1)]);
    node.disk.fault = (request, path) =>
      request === "write" && path.includes("pages")
        ? { code: "no-space", message: "full" }
        : undefined;
    expect(beginCheckpoint(node)).toBe(true);
    node.run(200);
    node.disk.fault = undefined;
    const { noSpace, uncheckpointedBytes } = node.store.stats();
    expect([noSpace, uncheckpointedBytes > 100]).toEqual([true, true]);
    // Meanwhile the entry map is written on its own, because bodies were moved.
    node.run(10_000);
    expect(node.store.stats()).toMatchObject({ noSpace: false, uncheckpointedBytes });
  });

  test("compaction on a full disk is retried once a second", () => {
    const node = started({ cacheBytesMax: 0 });
    sparse(node);
    node.checkpoint();
    let attempts = 0;
    node.disk.fault = (request, path) => {
      if (request !== "open" || !path.includes("bodies-")) return undefined;
      attempts += 1;
      return { code: "no-space", message: "full" };
    };
    node.run(900);
    expect(attempts).toBe(1);
    node.run(1_000);
    expect(attempts).toBe(2);
  });
});

describe("a failed or closed store", () => {
  test("corruption is reported once, and the next start reports it with the same message", () => {
    const node = started();
    node.add([body(1)]);
    node.checkpoint();
    node.open();
    node.store.setLive(logIndex(1), 0);
    node.store.setLive(logIndex(9), 0);
    expect(beginCheckpointEarly(node)).toBe(false);
    node.store.setLive(logIndex(9), 1);
    node.store.setLive(logIndex(8), 1);
    node.disk.run();
    const reason = "the checkpoint references bodies of entry 9, which is missing";
    expect(node.failures).toMatchObject([
      { code: "damaged", message: expect.stringContaining(reason) },
    ]);
    node.open();
    expect(node.store.recovered.corruption).toEqual(node.failures[0]);
  });

  test("the corruption marker is written even on a full disk", () => {
    const node = started({ reserveBytes: 4_096 });
    node.add([body(1)]);
    node.checkpoint();
    node.start();
    node.run(50);
    node.disk.spaceBytes = 0;
    node.disk.contents("groups/00000/gen-00000001/pages-00000001").fill(0, 16, 40);
    node.call((done) => node.store.loadCheckpoint(() => undefined, done));
    expect(node.failures).toMatchObject([{ code: "damaged" }]);
    expect(node.names("groups/00000")).toContain("damaged");
  });

  test("a corrupt checkpoint page fails the load and all pending appends", () => {
    const node = started();
    node.add([body(1)]);
    node.checkpoint();
    node.open();
    node.disk.contents("groups/00000/gen-00000001/pages-00000001").fill(0, 16, 40);
    const appended: StoreResult<unknown>[] = [];
    const hardState = {
      ...{ term: node.store.recovered.last.term, vote: nodeId(1) },
      ...{ incarnation: incarnation(1), commit: logIndex(0) },
    };
    node.store.append({ hardState, entries: [] }, (result) => appended.push(result));
    const loaded: StoreResult<unknown>[] = [];
    node.store.loadCheckpoint(
      () => undefined,
      (result) => loaded.push(result),
    );
    // Keep the pending append from succeeding.
    node.disk.fault = (request) =>
      request === "write" ? { code: "io", message: "late" } : undefined;
    node.disk.run();
    expect(loaded).toMatchObject([{ ok: false, failure: { code: "damaged" } }]);
    expect(appended).toMatchObject([{ ok: false }]);
    expect(node.failures.length).toBeGreaterThan(0);
  });

  test("a closed store issues no disk requests and starts no checkpoint", () => {
    const node = started();
    node.add([body(1)]);
    const { storage, store } = node;
    const closed = node.call((done) => storage?.close(done));
    expect(closed).toEqual({ ok: true, value: undefined });
    storage?.tick(monotonic(90_000));
    expect(node.disk.pending).toBe(0);
    const results: StoreResult<unknown>[] = [];
    const meta = {
      index: logIndex(1),
      term: store.recovered.last.term,
      membership: new Uint8Array(0),
    };
    expect(store.checkpoint(node.machine, meta, (result) => results.push(result))).toBe(false);
    expect([store.pump(1_000), node.failures, results]).toEqual([false, [], []]);
  });

  test("reading an unrepairable entry above the checkpoint reports corruption", () => {
    const node = started({ cacheBytesMax: 0 });
    node.append("noop", new Uint8Array(50).fill(77));
    const log = node.disk.contents("wal/0000000001.seg");
    log[Buffer.from(log).indexOf(new Uint8Array(50).fill(77))] = 7;
    const range = { from: logIndex(1), upTo: logIndex(1), bytesMax: 1_000 };
    const read = node.call((done) => node.store.readEntries(range, done));
    expect(read).toMatchObject({ ok: false, failure: { code: "damaged" } });
  });

  test("closing during a checkpoint leaves no file open", () => {
    const node = started({ backgroundBytesPerSecond: 1 });
    node.add([body(1)]);
    const open = openFilesOf(node.disk);
    expect(beginCheckpoint(node)).toBe(true);
    node.run(50);
    expect(open()).toContain("groups/00000/gen-00000001/pages-00000001");
    node.call((done) => node.storage?.close(done));
    expect(open().filter((path) => path.startsWith("groups"))).toEqual([]);
  });

  test("closing at any point of a compaction leaves no file open", () => {
    for (const ms of [50, 100, 10_000]) {
      const node = started({ cacheBytesMax: 0 });
      const open = openFilesOf(node.disk);
      const alive = sparse(node);
      node.checkpoint();
      node.run(ms);
      expect(areReadable(node, alive)).toBe(true);
      node.call((done) => node.storage?.close(done));
      expect([ms, open()]).toEqual([ms, []]);
    }
  });

  test('a read error fails the store with the code "io" and leaves no corruption marker', () => {
    const node = started({ cacheBytesMax: 0 });
    const refs = node.add([body(1)]);
    node.disk.fault = (request) =>
      request === "read" ? { code: "io", message: "I/O error" } : undefined;
    const read = node.call<readonly Uint8Array[]>((done) => node.store.readBodies(refs, done));
    expect(read).toMatchObject({ ok: false, failure: { code: "io" } });
    expect(node.failures).toMatchObject([{ code: "io" }]);
    // An I/O error does not mean that the data is corrupt.
    node.disk.fault = undefined;
    node.start();
    expect([node.store.recovered.corruption, node.machine.refs()]).toEqual([undefined, refs]);
  });
});

/** Tries to start a checkpoint before `finishRestore`. */
function beginCheckpointEarly(node: ToyNode): boolean {
  const meta: Pick<CheckpointMeta, "index" | "term" | "membership"> = {
    index: logIndex(1),
    term: node.store.recovered.last.term,
    membership: new Uint8Array(0),
  };
  return node.store.checkpoint(node.machine, meta, () => undefined);
}
