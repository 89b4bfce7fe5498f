/**
 * Tests snapshot transfers between two stores: what the sender includes and retains, and how the receiver switches to
 * the new state.
 */
import { crc32 } from "node:zlib";
import { assert, incarnation, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { GroupStoreLimits } from "../api/group-deps.ts";
import type { RepairPeers } from "../api/repair-peers.ts";
import type { SnapshotInstaller, SnapshotSender } from "../api/snapshot-transfer.ts";
import type { BodyRef, CheckpointMeta } from "../api/store-types.ts";
import type { StoreResult } from "../io/store-result.ts";
import { body } from "../testing/body-fixture.ts";
import { openFilesOf } from "../testing/open-files.ts";
import { ToyNode } from "../testing/toy-node.ts";

const VOTED = {
  ...{ term: term(3), vote: nodeId(2) },
  ...{ incarnation: incarnation(1), commit: logIndex(0) },
};

/** Starts a node with `entries` one-body entries in term `at`, and checkpoints them. */
function started(entries: number, at: number, limits: Partial<GroupStoreLimits> = {}): ToyNode {
  const node = new ToyNode(crc32, { limits });
  node.start();
  node.term = at;
  for (let entry = 0; entry < entries; entry++) node.add([body(entry + at)]);
  node.checkpoint();
  return node;
}

function createSnapshot(from: ToyNode, least?: number): SnapshotSender {
  const index = least === undefined ? undefined : logIndex(least);
  const made = from.call<SnapshotSender>((done) => from.store.createSnapshot(done, index));
  assert(made.ok, "a snapshot is created");
  return made.value;
}

/** Transfers every chunk of a snapshot without installing it. */
function receive(from: ToyNode, to: ToyNode): SnapshotInstaller {
  const snapshot = createSnapshot(from);
  const begun = to.call<SnapshotInstaller>((done) =>
    to.store.beginInstall(snapshot.manifest, done),
  );
  assert(begun.ok, "an installation begins");
  for (let number = 0; number < snapshot.chunkCount; number++) {
    const chunk = from.call<Uint8Array>((done) => snapshot.readChunk(number, done));
    assert(chunk.ok, "a chunk is read");
    to.call((done) => begun.value.accept(number, chunk.value, done));
  }
  return begun.value;
}

function install(to: ToyNode, installer: SnapshotInstaller): StoreResult<CheckpointMeta>[] {
  const results: StoreResult<CheckpointMeta>[] = [];
  installer.install((response) => results.push(response));
  to.disk.run();
  return results;
}

/** Starts the installation while appends keep the log busy. */
function installWhileWriting(
  to: ToyNode,
  installer: SnapshotInstaller,
): readonly StoreResult<CheckpointMeta>[] {
  const results: StoreResult<CheckpointMeta>[] = [];
  installer.install((response) => results.push(response));
  for (let request = 0; request < 300; request++) {
    to.store.append({ hardState: VOTED, entries: [] }, () => undefined);
    to.disk.step();
  }
  return results;
}

test("a snapshot that fills the disk completely is installed and frees space", () => {
  const from = started(12, 3);
  const to = started(3, 1, { reserveBytes: 4_096 });
  to.run(20_000);
  const installer = receive(from, to);
  to.disk.spaceBytes = 0;
  expect(install(to, installer)).toMatchObject([{ ok: true, value: { index: 12 } }]);
  expect([to.failures, to.names("groups/00000")]).toEqual([[], ["current", "gen-00000002"]]);
  expect(to.disk.spaceBytes).toBeGreaterThan(4_000);
});

describe("a snapshot after compaction has moved bodies", () => {
  /** Creates a node that compacts its first entries and drops bodies that are still live in its checkpoint. */
  function compactedSender(): { readonly from: ToyNode; readonly alive: readonly BodyRef[] } {
    const from = new ToyNode(crc32, { limits: { cacheBytesMax: 0, retainedBytesMax: 0 } });
    from.start();
    const bodies = [1, 2, 3, 4].map((byte) => new Uint8Array(2_000).fill(byte));
    const refs = Array.from({ length: 40 }, () => from.add(bodies)).flat();
    const kill = (which: (position: number) => boolean): void => {
      const killed = refs.filter((_, at) => which(at % 4));
      from.add([], killed);
    };
    from.checkpoint();
    kill((position) => position > 1);
    const alive = from.machine.refs();
    const meta = { index: logIndex(41), term: term(1), membership: new Uint8Array(0) };
    assert(
      from.store.checkpoint(from.machine, meta, () => undefined),
      "a checkpoint begins",
    );
    kill((position) => position === 1);
    while (from.store.stats().checkpointRunning) from.run(50);
    from.run(1_000);
    return { from, alive };
  }

  /** Installs the snapshot on a new node and returns each body's last byte, or undefined for a lost body. */
  function transferredBodies(
    from: ToyNode,
    alive: readonly BodyRef[],
  ): readonly (number | undefined)[] {
    const to = started(3, 1);
    expect(install(to, receive(from, to))).toMatchObject([{ ok: true, value: { index: 41 } }]);
    to.restore();
    expect(to.machine.refs()).toEqual(alive);
    const read = to.call<readonly Uint8Array[]>((done) => to.store.readBodies(alive, done));
    assert(read.ok, "bodies are read");
    return read.value.map((record) => record.at(-1));
  }

  test("a snapshot contains every body that was live when its checkpoint started", () => {
    const { from, alive } = compactedSender();
    expect(from.store.stats().bodySegments).toBe(1);
    expect(transferredBodies(from, alive)).toEqual(alive.map((_, at) => (at % 2) + 1));
  });

  test("if an old location is corrupt, the snapshot falls back to the compacted copy", () => {
    const { from, alive } = compactedSender();
    const log = from.disk.contents("wal/0000000001.seg");
    log[log.indexOf(1, log.indexOf(2) + 2_000)] = 7;
    const bytes = transferredBodies(from, alive);
    expect(bytes.filter((byte) => byte === 1).length).toBe(40);
    expect(bytes.filter((byte) => byte === undefined).length).toBe(1);
    expect(from.failures).toEqual([]);
  });

  test("the snapshot also falls back if the corruption is found long after compaction", () => {
    const { from, alive } = compactedSender();
    const log = from.disk.contents("wal/0000000001.seg");
    log[Buffer.from(log).indexOf(new Uint8Array(2_000).fill(1))] = 7;
    const read = from.disk.read.bind(from.disk);
    const late: (() => void)[] = [];
    from.disk.read = (...request) => {
      from.disk.read = read;
      late.push(() => read(...request));
    };
    from.store.createSnapshot(() => undefined);
    from.run(10_000);
    expect(late.length).toBe(1);
    for (const go of late) go();
    from.disk.run();
    expect(transferredBodies(from, alive).filter((byte) => byte === undefined).length).toBe(1);
  });

  test("a snapshot includes bodies released since the checkpoint, even if their entry also contains a lost body", () => {
    const from = new ToyNode(crc32, { limits: { cacheBytesMax: 0, retainedBytesMax: 0 } });
    from.start();
    const bodies = [1, 2, 3].map((byte) => new Uint8Array(2_000).fill(byte));
    const refs = Array.from({ length: 41 }, () => from.add(bodies)).flat();
    from.checkpoint();
    from.run(1_000);
    from.add(
      [],
      refs.filter((_, at) => at % 3 === 1),
    );
    const log = from.disk.contents("wal/0000000001.seg");
    log[Buffer.from(log).indexOf(new Uint8Array(2_000).fill(1))] = 7;
    const [lost, ...others] = transferredBodies(from, refs);
    expect(lost).toBeUndefined();
    expect(others).toEqual(others.map((_, at) => ((at + 1) % 3) + 1));
    expect(from.store.stats().bodySegments).toBe(1);
  });
});

describe("log retention on the sender of a snapshot", () => {
  /** Returns the first log index after many appends during the transfer of a large snapshot. */
  function firstIndexAfter(least: number | undefined, isFull = false, isFreed = false): number {
    const from = new ToyNode(crc32, { limits: { retainedBytesMax: 10_000 } });
    from.start();
    for (let entry = 0; entry < 40; entry++) from.add([new Uint8Array(9_000).fill(entry)]);
    from.checkpoint();
    createSnapshot(from, least);
    let before: readonly BodyRef[] = [];
    for (let entry = 0; entry < 12; entry++) {
      before = from.add([body(entry, 9_000)], before);
      if (isFull && entry === 6)
        from.disk.fault = (request) =>
          request === "allocate" ? { code: "no-space", message: "full" } : undefined;
    }
    expect(from.storage?.isLogFull).toBe(isFull);
    if (isFreed) {
      from.run(100);
      from.disk.fault = undefined;
      from.run(20_000);
      expect(from.storage?.isLogFull).toBe(false);
    }
    from.checkpoint();
    from.run(1_000);
    return from.store.firstIndex();
  }

  test("the log after a follower's snapshot is retained in proportion to the snapshot's size", () => {
    expect(firstIndexAfter(undefined)).toBeLessThanOrEqual(41);
  });

  test("no extra log is retained for a backup or on a full disk", () => {
    expect(firstIndexAfter(40)).toBeGreaterThan(41);
    expect(firstIndexAfter(undefined, true)).toBeGreaterThan(41);
  });

  test("a new checkpoint is requested once most bodies in a follower's snapshot have been released", () => {
    const from = started(6, 1);
    const wants = (): boolean =>
      from.store.isCheckpointWorthwhile(logIndex(from.machine.appliedIndex));
    createSnapshot(from);
    from.add([], from.machine.refs().slice(0, 1));
    expect(wants()).toBe(false);
    from.add([], from.machine.refs());
    expect(wants()).toBe(true);
    expect(from.store.isCheckpointWorthwhile(logIndex(6)), "not at the same index").toBe(false);
  });

  test("extra log retention does not resume after the disk has been full", () => {
    expect(firstIndexAfter(undefined, true, true)).toBeGreaterThan(41);
  });
});

const LARGE = new Uint8Array(30_000).fill(77);

/** Starts the node, corrupts its first entry and starts reading that entry. */
function readCorruptEntry(node: ToyNode): readonly StoreResult<unknown>[] {
  node.start();
  for (let entry = 0; entry < 6; entry++) node.append("noop", LARGE);
  const log = node.disk.contents("wal/0000000001.seg");
  log[Buffer.from(log).indexOf(LARGE)] = 7;
  const range = { from: logIndex(1), upTo: logIndex(1), bytesMax: 1_000 };
  const reads: StoreResult<unknown>[] = [];
  node.store.readEntries(range, (read) => reads.push(read));
  return reads;
}

/** Installs another node's snapshot and lets the old WAL segments be reclaimed. */
function installOtherState(node: ToyNode): void {
  install(node, receive(started(12, 3), node));
  node.run(200);
  node.restore();
  node.run(1_000);
}

describe("installing a snapshot", () => {
  test("after an install the log continues from the snapshot, also across a restart", () => {
    const from = started(12, 3);
    const to = started(3, 1);
    to.add([body(1)]);
    to.call((done) => to.store.append({ hardState: VOTED, entries: [] }, done));
    to.store.setNeededFrom(logIndex(1));
    const results = install(to, receive(from, to));
    to.run(200);
    expect(results).toMatchObject([{ ok: true, value: { index: 12, term: 3 } }]);
    expect(to.store.stats()).toMatchObject({
      ...{ firstIndex: 13, lastIndex: 12, durableIndex: 12, checkpointIndex: 12 },
      ...{ uncheckpointedBytes: 0, cacheBytes: 0, noSpace: false },
    });
    to.restore();
    expect(to.machine.refs()).toEqual(from.machine.refs());
    to.term = 4;
    const added = to.add([body(99)]);
    to.checkpoint();
    expect(to.store.latestCheckpoint()).toMatchObject({ index: 13, hardState: VOTED });
    to.start();
    const refs: readonly BodyRef[] = [...from.machine.refs(), ...added];
    expect([to.machine.refs(), to.failures]).toEqual([refs, []]);
    const read = to.call<readonly Uint8Array[]>((done) => to.store.readBodies(refs, done));
    expect(read.ok && read.value.map((record) => record.at(-1))).toEqual([
      ...Array.from({ length: 12 }, (_, entry) => entry + 4),
      100,
    ]);
  });

  test("a crash at any step of an install leaves either the old state or the new state", () => {
    const from = started(12, 3);
    const lastIndexes: number[] = [];
    for (let steps = 0, isFinished = false; !isFinished; steps++) {
      const to = started(3, 1);
      const own = to.machine.refs();
      receive(from, to).install(() => {
        isFinished = true;
      });
      for (let step = 0; step < steps; step++) to.disk.step();
      to.start();
      const { lastIndex } = to.store.stats();
      expect([steps, to.store.recovered.corruption, to.failures]).toEqual([steps, undefined, []]);
      expect(to.machine.refs()).toEqual(lastIndex === 3 ? own : from.machine.refs());
      if (lastIndexes.at(-1) !== lastIndex) lastIndexes.push(lastIndex);
    }
    expect(lastIndexes).toEqual([3, 12]);
  });

  test("a store that has no checkpoint yet can install a snapshot at log index 1 some time after receiving it", () => {
    const to = new ToyNode(crc32);
    to.start();
    const installer = receive(started(1, 3), to);
    to.run(200);
    expect(install(to, installer)).toMatchObject([{ ok: true, value: { index: 1 } }]);
  });

  test("an install is rejected if the log already has the snapshot's last entry", () => {
    const from = started(4, 1);
    const to = started(4, 1);
    const results = install(to, receive(from, to));
    expect(results).toMatchObject([{ ok: false, failure: { code: "closed" } }]);
    to.run(200);
    expect([to.store.firstIndex(), to.failures]).toEqual([1, []]);
  });

  test("an install on a full WAL reclaims checkpointed segments to make space for the snapshot marker record", () => {
    const from = started(12, 3);
    for (let more = 0; more < 18; more++) {
      const to = new ToyNode(crc32, { limits: { retainedBytesMax: 0 } });
      to.start();
      for (let entry = 0; entry < 6; entry++) to.append("noop", LARGE);
      const installer = receive(from, to);
      to.disk.fault = (request) =>
        request === "allocate" ? { code: "no-space", message: "full" } : undefined;
      for (let entry = 0; entry < 2; entry++) to.append("noop", LARGE);
      const meta = { index: logIndex(8), term: term(1), membership: new Uint8Array(0) };
      to.store.checkpoint(to.machine, meta, () => undefined);
      while (to.store.pump(100_000) || to.disk.step());
      for (let vote = 0; vote < more; vote++) {
        to.store.append({ hardState: VOTED, entries: [] }, () => undefined);
        to.disk.run();
      }
      const results = install(to, installer);
      to.run(2_000);
      expect([more, results]).toMatchObject([more, [{ ok: true }]]);
    }
  });

  test("an install waits until no append is pending", () => {
    const from = started(12, 3);
    const to = started(3, 1);
    const installer = receive(from, to);
    const results = installWhileWriting(to, installer);
    expect(results).toEqual([]);
    to.run(200);
    expect(results).toMatchObject([{ ok: true }]);
    to.open();
    expect(to.store.recovered).toMatchObject({ hardState: VOTED, last: { index: 12 } });
  });

  test("closing during a transfer leaves no snapshot file open, even with a write in flight", () => {
    const from = started(12, 3);
    for (const isWriting of [false, true]) {
      const to = started(3, 1);
      const open = openFilesOf(to.disk);
      const snapshot = createSnapshot(from);
      const begun = to.call<SnapshotInstaller>((done) =>
        to.store.beginInstall(snapshot.manifest, done),
      );
      const chunk = from.call<Uint8Array>((done) => snapshot.readChunk(0, done));
      assert(begun.ok && chunk.ok, "a chunk is available");
      begun.value.accept(0, chunk.value, () => undefined);
      if (!isWriting) to.disk.run();
      to.call((done) => to.storage?.close(done));
      const late = to.call((done) => begun.value.accept(0, chunk.value, done));
      expect(late).toMatchObject({ ok: false, failure: { code: "closed" } });
      expect(open().filter((path) => path.startsWith("groups"))).toEqual([]);
    }
  });

  test("an install cancels the running checkpoint of the old state", () => {
    const from = started(12, 3);
    const to = new ToyNode(crc32, { limits: { backgroundBytesPerSecond: 1 } });
    to.start();
    to.add([body(1)]);
    const installer = receive(from, to);
    const open = openFilesOf(to.disk);
    const meta = { index: logIndex(1), term: term(1), membership: new Uint8Array(0) };
    const ends: unknown[] = [];
    expect(to.store.checkpoint(to.machine, meta, (end) => ends.push(end))).toBe(true);
    to.run(50);
    expect(to.store.stats().checkpointRunning).toBe(true);
    expect(open()).toContain("groups/00000/gen-00000001/pages-00000001");
    install(to, installer);
    expect(open().filter((path) => path.includes("gen-00000001"))).toEqual([]);
    expect(to.store.stats()).toMatchObject({ checkpointRunning: false, checkpointIndex: 12 });
    expect(ends).toEqual([]);
  });

  test("an install never completes after the store has failed", () => {
    const to = started(3, 1, { cacheBytesMax: 0 });
    const results = installWhileWriting(to, receive(started(12, 3), to));
    to.disk.run();
    to.disk.fault = () => ({ code: "io", message: "I/O error" });
    to.store.readBodies(to.machine.refs(), () => undefined);
    // The log is now idle and ready for the snapshot marker, but the read fails first.
    to.storage?.tick(monotonic(to.nowMs));
    to.disk.run();
    expect(to.failures.length).toBeGreaterThan(0);
    expect(results).toEqual([]);
  });

  test("a repair response for an old entry that arrives after an install causes no failure", () => {
    const results: ((bytes: Uint8Array | undefined) => void)[] = [];
    const repairPeers = (): RepairPeers => ({
      serveFrom: () => undefined,
      fetch: (_, done) => results.push(done),
    });
    const to = new ToyNode(crc32, { repairPeers, limits: { cacheBytesMax: 0 } });
    const reads = readCorruptEntry(to);
    to.disk.run();
    expect(results.length).toBe(1);
    installOtherState(to);
    expect(to.names("wal")).not.toContain("0000000001.seg");
    results[0]?.(LARGE);
    to.disk.run();
    expect([reads.length, to.failures]).toEqual([1, []]);
  });

  test('a slow read of the old state fails with the code "closed" after an install', () => {
    const to = new ToyNode(crc32, { limits: { cacheBytesMax: 0 } });
    const { disk } = to;
    const read = disk.read.bind(disk);
    const slow: (() => void)[] = [];
    const reads = readCorruptEntry(to);
    disk.read = (file, position, length, done) =>
      read(file, position, length, (result) => slow.push(() => done(result)));
    disk.run();
    disk.read = read;
    expect(slow.length).toBe(1);
    installOtherState(to);
    slow[0]?.();
    disk.run();
    expect(reads).toMatchObject([{ ok: false, failure: { code: "closed" } }]);
    expect(to.failures).toEqual([]);
  });

  test('a read that waits for a body repair fails exactly once, with the code "closed", when a snapshot is installed', () => {
    const results: ((bytes: Uint8Array | undefined) => void)[] = [];
    const repairPeers = (): RepairPeers => ({
      serveFrom: () => undefined,
      fetch: (_, done) => results.push(done),
    });
    const to = new ToyNode(crc32, { repairPeers, limits: { cacheBytesMax: 0 } });
    to.start();
    const refs = to.add([body(77, 500)]);
    const log = to.disk.contents("wal/0000000001.seg");
    log[Buffer.from(log).indexOf(body(77, 500)) + 100] = 7;
    const reads: StoreResult<unknown>[] = [];
    to.store.readBodies(refs, (read) => reads.push(read));
    to.disk.run();
    expect([results.length, reads]).toEqual([1, []]);
    install(to, receive(started(12, 3), to));
    expect(reads).toMatchObject([{ ok: false, failure: { code: "closed" } }]);
    results[0]?.(undefined);
    to.run(200);
    expect([reads.length, to.failures]).toEqual([1, []]);
  });

  test('a read error on the replaced state is returned as "closed" and does not fail the store', () => {
    const from = started(12, 3);
    const to = started(3, 1, { cacheBytesMax: 0 });
    const installer = receive(from, to);
    const results: StoreResult<CheckpointMeta>[] = [];
    installer.install((response) => results.push(response));
    const range = { from: logIndex(1), upTo: logIndex(3), bytesMax: 1_000 };
    const reads: StoreResult<unknown>[] = [];
    for (let asked = 0; results.length === 0; to.disk.step()) {
      for (; asked < reads.length + 3; asked++)
        to.store.readEntries(range, (read) => reads.push(read));
    }
    expect(reads.every(({ ok }) => ok)).toBe(true);
    to.disk.fault = (request) =>
      request === "read" ? { code: "io", message: "I/O error" } : undefined;
    to.disk.run();
    expect(reads.at(-1)).toMatchObject({ ok: false, failure: { code: "closed" } });
    expect(to.failures).toEqual([]);
  });
});

describe("a prepared snapshot", () => {
  test("a prepared snapshot is reused until a caller needs a newer snapshot", () => {
    const node = started(3, 1);
    const first = createSnapshot(node);
    node.add([body(1)]);
    node.checkpoint();
    expect(createSnapshot(node).meta.index).toBe(3);
    expect(createSnapshot(node, first.meta.index).id).toEqual(first.id);
    expect(createSnapshot(node, 4).meta.index).toBe(4);
  });

  test("a prepared snapshot is released after snapshotIdleMs without a read", () => {
    const node = started(3, 1, { snapshotIdleMs: 1_000 });
    const snapshot = createSnapshot(node);
    const canRead = (): boolean => node.call((done) => snapshot.readChunk(0, done)).ok;
    node.run(900);
    expect(canRead()).toBe(true);
    node.run(900);
    expect(canRead()).toBe(true);
    node.run(1_100);
    expect(canRead()).toBe(false);
  });
});
