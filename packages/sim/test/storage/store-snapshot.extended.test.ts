/** Tests the transfer of a snapshot between two stores in chunks, with interruptions on either side. */
import { crc32 } from "node:zlib";
import { assert, incarnation, logIndex, nodeId, Prng, term } from "@kqueuey/base";
import {
  type Appended,
  type CheckpointMeta,
  decodeRoot,
  LOST_BODY,
  ReadableBodies,
  SnapshotChunkList,
  type SnapshotInstaller,
  type SnapshotSender,
  type StoreResult,
} from "@kqueuey/storage";
import { TOY_FRAMING } from "@kqueuey/storage/testing";
import { describe, expect, test, vi } from "vitest";
import { StoreHarness } from "../harness/store-harness.ts";

// Each test simulates long node lifetimes, which takes seconds on a busy machine.
vi.setConfig({ testTimeout: 60_000 });

/** Prepares a store with a checkpoint and with bodies in both the WAL and body segments. */
function sendingNode(seed: number, rounds = 60, hasPeers = false): StoreHarness {
  const harness = new StoreHarness(new Prng(seed), {
    cacheBytesMax: 4096,
    segmentBytes: 512 * 1024,
    bodySegmentBytes: 512 * 1024,
    hasPeers,
  });
  harness.start();
  for (let round = 0; round < rounds; round++) {
    harness.append(5, { bodyBytesMax: 30_000, kills: 0 });
    harness.settle();
  }
  harness.finishCheckpoint();
  const goal = harness.machine.refs().length / 3;
  while (harness.machine.refs().length > goal) {
    harness.append(1, { bodyBytesMax: 20, kills: 10 });
    harness.settle();
  }
  harness.finishCheckpoint();
  harness.run(8_000);
  harness.append(10, { bodyBytesMax: 20_000, kills: 0 });
  harness.settle();
  harness.finishCheckpoint();
  return harness;
}

function offer(sender: StoreHarness): SnapshotSender {
  const made = sender.call<SnapshotSender>((done) => sender.store.createSnapshot(done));
  assert(made.ok, "creating the snapshot must succeed");
  return made.value;
}

function beginInstall(receiver: StoreHarness, manifest: Uint8Array): SnapshotInstaller {
  const begun = receiver.call<SnapshotInstaller>((done) =>
    receiver.store.beginInstall(manifest, done),
  );
  assert(begun.ok, `the installation must begin: ${JSON.stringify(begun)}`);
  return begun.value;
}

function readChunk(sender: StoreHarness, snapshot: SnapshotSender, number: number): Uint8Array {
  const read = sender.call<Uint8Array>((done) => snapshot.readChunk(number, done));
  assert(read.ok, `reading a chunk must succeed: ${JSON.stringify(read)}`);
  return read.value;
}

function scanBodies(sender: StoreHarness, snapshot: SnapshotSender): ReadableBodies {
  const { group } = sender.store;
  const root = decodeRoot(snapshot.manifest, group, crc32);
  assert(!("problem" in root), "the snapshot's root must be valid");
  const list = new SnapshotChunkList(root);
  const bodies = new ReadableBodies({ framing: TOY_FRAMING, crc32 }, group);
  for (let number = 0; number < list.count; number++)
    bodies.feed(list.locate(number), readChunk(sender, snapshot, number));
  return bodies;
}

/** Reads all chunks and returns the code of the first failure, if any. */
function readAll(sender: StoreHarness, snapshot: SnapshotSender): string | undefined {
  for (let number = 0; number < snapshot.chunkCount; number++) {
    const read = sender.call<Uint8Array>((done) => snapshot.readChunk(number, done));
    if (!read.ok) return read.failure.code;
  }
  return undefined;
}

/** Sends up to `limit` missing chunks in random order and returns how many were sent. */
function transfer(
  nodes: { readonly sender: StoreHarness; readonly receiver: StoreHarness },
  ends: { readonly snapshot: SnapshotSender; readonly installer: SnapshotInstaller },
  limit = Number.MAX_SAFE_INTEGER,
): number {
  const { sender, receiver } = nodes;
  const { snapshot, installer } = ends;
  const numbers: number[] = [];
  for (let at = installer.nextMissing(0); at !== undefined; at = installer.nextMissing(at + 1)) {
    numbers.push(at);
  }
  const chosen = receiver.random.shuffle(numbers).slice(0, limit);
  for (const number of chosen) {
    const bytes = readChunk(sender, snapshot, number);
    const result = receiver.call<{ readonly accepted: boolean }>((done) =>
      installer.accept(number, bytes, done),
    );
    assert(result.ok && result.value.accepted, "the chunk must be accepted");
  }
  return chosen.length;
}

/** Installs the snapshot and checks that the receiver has the sender's state as of the snapshot. */
function finish(sender: StoreHarness, receiver: StoreHarness, installer: SnapshotInstaller): void {
  const installed = receiver.call<CheckpointMeta>((done) => installer.install(done));
  assert(installed.ok, `installing the snapshot must succeed: ${JSON.stringify(installed)}`);
  receiver.adoptModel(sender, installed.value.index);
  receiver.restore();
  receiver.checkBodies();
  expect(receiver.store.firstIndex()).toBe(installed.value.index + 1);
  // The receiver must keep working afterwards, including across a power loss.
  receiver.append(5, { bodyBytesMax: 100, kills: 3 });
  receiver.settle();
  receiver.crash("power");
  receiver.start();
  receiver.checkBodies();
  receiver.finishCheckpoint();
  receiver.run(8_000);
  receiver.checkBodies();
  receiver.crash("power");
  receiver.start();
  receiver.checkBodies();
}

describe("snapshot transfer", () => {
  test("a snapshot brings an empty node to the sender's checkpoint", () => {
    const sender = sendingNode(1);
    const snapshot = offer(sender);
    expect(snapshot.chunkCount).toBeGreaterThan(3);
    const receiver = new StoreHarness(new Prng(2));
    receiver.start();
    const installer = beginInstall(receiver, snapshot.manifest);
    expect(installer.meta).toEqual({ ...snapshot.meta, hardState: undefined });
    transfer({ sender, receiver }, { snapshot, installer });
    expect(installer.missingCount).toBe(0);
    finish(sender, receiver, installer);
  });

  test("a snapshot replaces the state of a lagging node, and the directory of the old state is deleted", () => {
    const sender = sendingNode(3);
    const receiver = new StoreHarness(new Prng(4));
    receiver.start();
    for (let round = 0; round < 20; round++) {
      receiver.append(3, { bodyBytesMax: 5_000, kills: 1 });
      receiver.settle();
    }
    receiver.finishCheckpoint();
    const snapshot = offer(sender);
    const installer = beginInstall(receiver, snapshot.manifest);
    transfer({ sender, receiver }, { snapshot, installer });
    finish(sender, receiver, installer);
    const generations = new Set(
      receiver.disk.files().flatMap(({ path }) => /gen-\d+/.exec(path) ?? []),
    );
    expect([...generations]).toEqual(["gen-00000002"]);
  });

  test("the installer rejects a chunk that does not match the manifest and accepts the correct one later", () => {
    const sender = sendingNode(5);
    const snapshot = offer(sender);
    const receiver = new StoreHarness(new Prng(6));
    receiver.start();
    const installer = beginInstall(receiver, snapshot.manifest);
    const bytes = readChunk(sender, snapshot, 0).slice();
    bytes[9] = (bytes[9] ?? 0) ^ 1;
    const result = receiver.call<{ readonly accepted: boolean }>((done) =>
      installer.accept(0, bytes, done),
    );
    expect(result).toEqual({ ok: true, value: { accepted: false } });
    expect(installer.nextMissing(0)).toBe(0);
    transfer({ sender, receiver }, { snapshot, installer });
    finish(sender, receiver, installer);
  });

  test.each(["power", "process"] as const)(
    "a transfer resumes with the chunks already received after a %s crash of the receiver",
    (kind) => {
      const sender = sendingNode(7);
      const snapshot = offer(sender);
      const receiver = new StoreHarness(new Prng(8));
      receiver.start();
      let installer = beginInstall(receiver, snapshot.manifest);
      let sent = 0;
      for (let round = 0; round < 5; round++) {
        sent += transfer({ sender, receiver }, { snapshot, installer }, 2);
        receiver.crash(kind);
        receiver.start();
        installer = beginInstall(receiver, snapshot.manifest);
      }
      // A process crash loses no written data, because the page cache keeps it.
      if (kind === "process") expect(installer.missingCount).toBe(installer.chunkCount - sent);
      transfer({ sender, receiver }, { snapshot, installer });
      finish(sender, receiver, installer);
    },
  );

  test("a transfer that switches to a newer snapshot keeps the chunks that both share", () => {
    const sender = sendingNode(9);
    const first = offer(sender);
    const receiver = new StoreHarness(new Prng(10));
    receiver.start();
    const before = beginInstall(receiver, first.manifest);
    transfer({ sender, receiver }, { snapshot: first, installer: before });
    sender.append(1, { bodyBytesMax: 10, kills: 0 });
    sender.settle();
    sender.crash("process");
    sender.start();
    sender.finishCheckpoint();
    const second = offer(sender);
    expect(second.id).not.toEqual(first.id);
    const installer = beginInstall(receiver, second.manifest);
    expect(installer.missingCount).toBeLessThan(installer.chunkCount);
    transfer({ sender, receiver }, { snapshot: second, installer });
    finish(sender, receiver, installer);
  });

  test("once a snapshot is being installed, an abort has no effect and a second installation is rejected", () => {
    const sender = sendingNode(15);
    const snapshot = offer(sender);
    const receiver = new StoreHarness(new Prng(16));
    receiver.start();
    const installer = beginInstall(receiver, snapshot.manifest);
    transfer({ sender, receiver }, { snapshot, installer });
    let installed: StoreResult<CheckpointMeta> | undefined;
    installer.install((result) => {
      installed = result;
    });
    installer.abort();
    const other = receiver.call<SnapshotInstaller>((done) =>
      receiver.store.beginInstall(snapshot.manifest, done),
    );
    expect(other).toMatchObject({ ok: false, failure: { code: "closed" } });
    receiver.run(5_000);
    expect(installed).toMatchObject({ ok: true });
  });

  test("a snapshot stays readable while the sender keeps working, and its space is freed after its release", () => {
    const sender = sendingNode(11);
    const snapshot = offer(sender);
    const receiver = new StoreHarness(new Prng(12));
    receiver.start();
    const installer = beginInstall(receiver, snapshot.manifest);
    for (let round = 0; round < 12; round++) {
      transfer({ sender, receiver }, { snapshot, installer }, 1);
      sender.append(2, { bodyBytesMax: 5_000, kills: 10 });
      sender.settle();
      sender.finishCheckpoint();
      sender.run(3_000);
    }
    transfer({ sender, receiver }, { snapshot, installer });
    const held = sender.disk.files().reduce((sum, file) => sum + file.bytes, 0);
    snapshot.release();
    sender.run(70_000);
    sender.finishCheckpoint();
    sender.run(20_000);
    const left = sender.disk.files().reduce((sum, file) => sum + file.bytes, 0);
    expect(left).toBeLessThan(held);
    const gone = sender.call<Uint8Array>((done) => snapshot.readChunk(0, done));
    expect(gone.ok).toBe(false);
    finish(sender, receiver, installer);
  });

  test("a node whose log already has the snapshot's last entry rejects the snapshot and keeps its later entries", () => {
    const sender = sendingNode(13);
    const snapshot = offer(sender);
    sender.append(3, { bodyBytesMax: 100, kills: 0 });
    sender.settle();
    const last = sender.store.stats().lastIndex;
    const installer = beginInstall(sender, snapshot.manifest);
    const bytes = readChunk(sender, snapshot, 0);
    sender.run(1_000);
    const result = sender.call<{ readonly accepted: boolean }>((done) =>
      installer.accept(0, bytes, done),
    );
    expect(result.ok, "the node's checkpoint is already past the snapshot").toBe(false);
    expect(sender.store.stats().lastIndex).toBe(last);
    sender.checkBodies();
  });

  test("a vote appended during the installation of a snapshot completes and is durable", () => {
    const sender = sendingNode(16, 2);
    const snapshot = offer(sender);
    // Repeat the installation, each time appending the vote one event later, until the installation finishes first.
    for (let events = 0, isFinished = false; !isFinished; events++) {
      const receiver = new StoreHarness(new Prng(17));
      receiver.start();
      const installer = beginInstall(receiver, snapshot.manifest);
      transfer({ sender, receiver }, { snapshot, installer });
      let installed: StoreResult<CheckpointMeta> | undefined;
      installer.install((result) => {
        installed = result;
      });
      for (let event = 0; event < events && installed === undefined; event++) {
        if (!receiver.world.step()) receiver.run(10);
      }
      isFinished = installed !== undefined;
      const hardState = {
        term: term(9_000),
        vote: nodeId(2),
        incarnation: incarnation(1),
        commit: logIndex(0),
      };
      const voted = receiver.call<Appended>((done) =>
        receiver.store.append({ hardState, entries: [] }, done),
      );
      expect(voted.ok, `a vote after ${events} events`).toBe(true);
      receiver.run(1_000);
      expect(installed?.ok).toBe(true);
      receiver.crash("power");
      receiver.open();
      expect(receiver.store.recovered.hardState).toMatchObject({ term: 9_000, vote: 2 });
    }
  });

  test("a WAL failure before an installation is reported, even if no append was waiting", () => {
    const sender = sendingNode(18, 2);
    const snapshot = offer(sender);
    const receiver = new StoreHarness(new Prng(19));
    receiver.start();
    receiver.append(1, { bodyBytesMax: 10, kills: 0 });
    receiver.settle();
    const installer = beginInstall(receiver, snapshot.manifest);
    transfer({ sender, receiver }, { snapshot, installer });
    // Some time after the last append, the WAL writes a durability marker on its own.
    receiver.append(1, { bodyBytesMax: 10, kills: 0 });
    receiver.settle();
    receiver.disk.faults.writeError = { of: 1, outOf: 1 };
    receiver.run(1_000);
    receiver.disk.faults.writeError = { of: 0, outOf: 1 };
    expect(receiver.failure?.code).toBe("io");
    const installed = receiver.call<CheckpointMeta>((done) => installer.install(done));
    expect(installed).toMatchObject({ ok: false, failure: { code: "io" } });
  });

  test.each([
    ["is repaired before it is sent if a peer has it", true],
    ["is also missing at the receiver if no peer has it", false],
  ])("a corrupt body at the sender %s", (_, others) => {
    const sender = sendingNode(14, 60, others);
    for (const { path, bytes } of sender.disk.files()) {
      if (!/bodies-/.test(path)) continue;
      for (let at = 10_000; at < bytes; at += 40_000) sender.disk.flipBit(path, at, 2);
    }
    const snapshot = offer(sender);
    const receiver = new StoreHarness(new Prng(15));
    receiver.start();
    const installer = beginInstall(receiver, snapshot.manifest);
    transfer({ sender, receiver }, { snapshot, installer });
    if (others) finish(sender, receiver, installer);
    else {
      const installed = receiver.call<CheckpointMeta>((done) => installer.install(done));
      assert(installed.ok, "installing the snapshot must succeed");
      receiver.adoptModel(sender, installed.value.index);
      receiver.restore();
      const refs = receiver.machine.refs();
      const read = receiver.call<readonly Uint8Array[]>((done) =>
        receiver.store.readBodies(refs, done),
      );
      const lost = read.ok ? read.value.filter((record) => record === LOST_BODY).length : 0;
      expect(lost).toBeGreaterThan(0);
      expect(lost).toBeLessThan(refs.length);
      // A scan of the snapshot predicts exactly which bodies the receiver can read.
      const bodies = scanBodies(sender, snapshot);
      expect(refs.map(({ entry, offset }) => bodies.has(entry, offset))).toEqual(
        read.ok && read.value.map((record) => record !== LOST_BODY),
      );
    }
    expect([sender.failure, receiver.failure]).toEqual([undefined, undefined]);
  });

  test("a body corrupted during a transfer aborts the transfer but not the sender", () => {
    const sender = sendingNode(14, 60, true);
    const snapshot = offer(sender);
    for (const { path, bytes } of sender.disk.files()) {
      if (!/bodies-/.test(path)) continue;
      for (let at = 10_000; at < bytes; at += 40_000) sender.disk.flipBit(path, at, 2);
    }
    expect(readAll(sender, snapshot)).toBe("closed");
    expect(readAll(sender, offer(sender))).toBeUndefined();
    expect(sender.failure).toBeUndefined();
  });

  test("a checkpoint page corrupted during or after the creation of a snapshot is reported and never sent", () => {
    let isMade = false;
    for (let events = 0; !isMade; events += 3) {
      const sender = sendingNode(20, 1);
      let made: StoreResult<SnapshotSender> | undefined;
      sender.store.createSnapshot((result) => {
        made = result;
      });
      for (let event = 0; event < events && made === undefined; event++) {
        if (!sender.world.step()) sender.run(10);
      }
      isMade = made !== undefined;
      for (const { path, bytes } of sender.disk.files()) {
        if (!/pages-/.test(path)) continue;
        for (let at = 40; at < bytes; at += 40) sender.disk.flipBit(path, at, 2);
      }
      while (made === undefined) sender.run(10);
      const found = made.ok ? readAll(sender, made.value) : made.failure.code;
      expect(found, `after ${events} events`).toBe("closed");
      expect(sender.storage?.scrubStats().unrepaired).toBeDefined();
    }
  });

  test("random bytes are rejected as a snapshot manifest", () => {
    const receiver = new StoreHarness(new Prng(15));
    receiver.start();
    for (let round = 0; round < 50; round++) {
      const bytes = new Uint8Array(receiver.random.between(0, 200));
      for (let at = 0; at < bytes.length; at++) bytes[at] = receiver.random.between(0, 255);
      const begun = receiver.call<SnapshotInstaller>((done) =>
        receiver.store.beginInstall(bytes, done),
      );
      expect(begun.ok).toBe(false);
    }
    expect(receiver.failure).toBeUndefined();
  });
});
