/**
 * Tests that the store detects and reports corruption in every kind of file, and never serves corrupt data. Corrupt
 * entry data is repaired from peers. After any other corruption the node restarts empty, in probation (without a vote
 * until it is readmitted).
 */
import { assert, logIndex, must, Prng } from "@kqueuey/base";
import { type BodyRef, LOST_BODY } from "@kqueuey/storage";
import { TOY_FRAMING } from "@kqueuey/storage/testing";
import { describe, expect, test, vi } from "vitest";
import { type HarnessOptions, StoreHarness } from "../harness/store-harness.ts";

// Each test simulates long node lifetimes, which takes seconds on a busy machine.
vi.setConfig({ testTimeout: 60_000 });

/** Prepares a store with a checkpoint, bodies in the WAL and bodies that were compacted out of it. */
function prepared(seed: number, options: HarnessOptions = {}): StoreHarness {
  const harness = new StoreHarness(new Prng(seed), { cacheBytesMax: 0, ...options });
  harness.start();
  for (let round = 0; round < 40; round++) {
    harness.append(5, { bodyBytesMax: 1500, kills: 0 });
    harness.settle();
  }
  harness.finishCheckpoint();
  // Remove two thirds of the bodies at random, so that the WAL segments become sparse and are compacted.
  const goal = harness.machine.refs().length / 3;
  while (harness.machine.refs().length > goal) {
    harness.append(1, { bodyBytesMax: 20, kills: 10 });
    harness.settle();
  }
  harness.finishCheckpoint();
  harness.run(8_000);
  harness.finishCheckpoint();
  harness.append(4, { bodyBytesMax: 1500, kills: 0 });
  harness.settle();
  return harness;
}

/** Returns the paths of the non-empty files that match. */
function filesLike(harness: StoreHarness, pattern: RegExp): string[] {
  return harness.disk
    .files()
    .filter((file) => pattern.test(file.path) && file.bytes > 0)
    .map((file) => file.path);
}

function readAll(harness: StoreHarness, refs: readonly BodyRef[]): readonly Uint8Array[] {
  const read = harness.call<readonly Uint8Array[]>((done) => harness.store.readBodies(refs, done));
  assert(read.ok, "reading the bodies must succeed");
  return read.value;
}

/** Whether the store reports corruption on the next start, or when everything is read afterwards. */
function isCorruptionDetected(harness: StoreHarness): boolean {
  harness.crash("process");
  const opened = harness.open();
  assert(opened.ok, "a corrupt store must still open");
  if (harness.store.recovered.corruption !== undefined) {
    expect(harness.store.recovered.checkpoint).toBeUndefined();
    expect(harness.store.recovered.last.index).toBe(0);
    return true;
  }
  try {
    harness.restore();
    harness.checkBodies();
    harness.checkEntries(1);
  } catch (error) {
    harness.run(100);
    assert(
      harness.failure?.code === "damaged",
      `the failure must be reported as corruption: ${String(error)}`,
    );
    return true;
  }
  return false;
}

/** Flips a bit of the body in every file that holds it. */
function corruptBody(harness: StoreHarness, { entry, offset }: BodyRef): void {
  const { data } = must(harness.entries.get(entry), "its entry");
  const start = TOY_FRAMING.batchOffset(data, offset) ?? offset;
  const length = TOY_FRAMING.recordLength(data, start);
  const record = data.subarray(start, start + length);
  for (const path of filesLike(harness, /bodies-|seg$/)) {
    const at = Buffer.from(harness.disk.contents(path)).indexOf(record);
    if (at >= 0) harness.disk.flipBit(path, at + length - 1, 2);
  }
}

const BLOCK_BYTES = 4096;

interface GroupAt {
  readonly path: string;
  readonly at: number;
}

/** Finds two single-block write groups with the same layout, so that their body records are at the same offsets. */
function matchingGroups(harness: StoreHarness): readonly [GroupAt, GroupAt] {
  const seen = new Map<string, GroupAt>();
  for (const path of filesLike(harness, /wal\/.*seg$/)) {
    const contents = harness.disk.contents(path);
    for (let at = BLOCK_BYTES; at < contents.length; at += BLOCK_BYTES) {
      const header = Buffer.from(contents.subarray(at, at + 64));
      const dataBytes = header.readUInt32LE(48);
      if (header.toString("latin1", 0, 4) !== "KQWG" || dataBytes <= 4) continue;
      const shape = `${header.readUInt32LE(40)} ${header.readUInt32LE(44)} ${dataBytes}`;
      const other = seen.get(shape);
      if (other !== undefined) return [other, { path, at }];
      seen.set(shape, { path, at });
    }
  }
  throw new Error("no two write groups have the same layout");
}

describe("store corruption", () => {
  test("the prepared store uses every kind of file", () => {
    const harness = prepared(1);
    for (const pattern of [/manifest$/, /pages-/, /bodies-/, /wal\//]) {
      expect(filesLike(harness, pattern).length, String(pattern)).toBeGreaterThan(0);
    }
    expect(harness.store.stats().bodySegments).toBeGreaterThan(0);
  });

  test.each([
    ["manifest", /manifest$/],
    ["checkpoint page file", /pages-/],
  ])("a flipped bit in a %s is detected at the next start", (_, pattern) => {
    const random = new Prng(7);
    let detected = 0;
    const rounds = 12;
    for (let round = 0; round < rounds; round++) {
      const harness = prepared(round + 10);
      const path = random.pick(filesLike(harness, pattern));
      const bytes = harness.disk.contents(path).length;
      harness.disk.flipBit(path, random.between(0, bytes - 1), random.between(0, 7));
      if (isCorruptionDetected(harness)) detected += 1;
    }
    // A page file also holds outdated parts of earlier checkpoints, where a flipped bit is harmless.
    expect(detected).toBeGreaterThanOrEqual(pattern.source === "manifest$" ? rounds : rounds / 2);
  });

  test("a flipped bit in a body segment or the WAL is repaired before the body is returned", () => {
    const random = new Prng(8);
    let repaired = 0;
    for (let round = 0; round < 24; round++) {
      const harness = prepared(round + 30, { hasPeers: true, hasBatches: round % 4 < 2 });
      const path = random.pick(filesLike(harness, round % 2 === 0 ? /bodies-/ : /wal\/.*seg$/));
      const bytes = harness.disk.contents(path).length;
      harness.disk.flipBit(path, random.between(0, bytes - 1), random.between(0, 7));
      // Every read was compared with the model. Corrupt WAL metadata cannot be repaired from peers.
      if (isCorruptionDetected(harness) || harness.repairRequests === 0) continue;
      repaired += 1;
      const { repairRequests } = harness;
      harness.checkBodies();
      harness.finishCheckpoint();
      expect(isCorruptionDetected(harness)).toBe(false);
      expect(harness.repairRequests, "no further repair is needed").toBe(repairRequests);
    }
    expect(repaired).toBeGreaterThan(4);
  });

  test.each<HarnessOptions>([
    {},
    { hasBatches: true },
    { hasBatches: true, havePeersCompacted: true },
  ])(
    "corruption found during compaction is repaired, and all bodies are copied (%o)",
    (options) => {
      const harness = new StoreHarness(new Prng(11), {
        cacheBytesMax: 0,
        hasPeers: true,
        ...options,
      });
      harness.start();
      for (let round = 0; round < 40; round++) {
        harness.append(5, { bodyBytesMax: 1_500, kills: 0 });
        harness.settle();
      }
      const { last } = harness;
      const before = filesLike(harness, /wal\/.*seg$/);
      const goal = harness.machine.refs().length / 3;
      while (harness.machine.refs().length > goal) {
        harness.append(1, { bodyBytesMax: 20, kills: 10 });
        harness.settle();
      }
      // The most recent bodies stay in the WAL.
      const moving = harness.machine.refs().filter(({ entry }) => entry <= last / 2);
      for (const ref of moving.filter((_, at) => at % 10 === 0)) corruptBody(harness, ref);
      harness.finishCheckpoint();
      harness.run(8_000);
      harness.finishCheckpoint();
      harness.run(8_000);
      const { repairRequests } = harness;
      expect(repairRequests).toBeGreaterThan(0);
      expect(harness.store.stats().bodySegments).toBeGreaterThan(0);
      const left = filesLike(harness, /wal\/.*seg$/);
      expect(before.filter((path) => left.includes(path)).length).toBeLessThan(before.length / 2);
      harness.checkBodies();
      expect(harness.repairRequests, "all compacted bodies are intact").toBe(repairRequests);
    },
  );

  test("without peers a corrupt body is reported as lost, and all other bodies stay readable", () => {
    const harness = prepared(90);
    const refs = harness.machine.refs();
    const lost = refs[Math.floor(refs.length / 2)];
    assert(lost !== undefined, "there must be a live body");
    corruptBody(harness, lost);
    const records = readAll(harness, refs);
    expect(refs.filter((_, at) => records[at] === LOST_BODY)).toEqual([lost]);
    expect(harness.store.lostBodies()).toEqual([lost]);
    expect(harness.failure).toBeUndefined();
  });

  test("a body overwritten by a misdirected WAL write is reported as lost, and the wrong body is not returned", () => {
    const harness = new StoreHarness(new Prng(9), { cacheBytesMax: 0 });
    harness.start();
    for (let round = 0; round < 40; round++) {
      harness.append(1, { bodyBytesMax: 1, kills: 0 });
      harness.settle();
    }
    const [overwritten, misdirected] = matchingGroups(harness);
    const { disk } = harness;
    disk.overwrite(
      overwritten.path,
      overwritten.at,
      disk.peek(misdirected.path, misdirected.at, BLOCK_BYTES),
    );
    const refs = harness.machine.refs();
    const records = readAll(harness, refs);
    const lost = refs.filter((_, at) => records[at] === LOST_BODY);
    expect(new Set(lost.map(({ entry }) => entry)).size).toBe(1);
  });

  test("a missing or truncated file is detected at the next start", () => {
    for (const pattern of [/manifest$/, /pages-/, /bodies-/, /current$/]) {
      const lost = prepared(50);
      for (const path of filesLike(lost, pattern)) lost.disk.loseFile(path);
      const isCurrent = pattern.source === "current$";
      // Without the `current` file the store falls back to its first state directory, which is the right one here.
      expect(isCorruptionDetected(lost), `lost ${pattern}`).toBe(!isCurrent);
      const cut = prepared(51);
      for (const path of filesLike(cut, pattern)) cut.disk.cutFile(path, 10);
      expect(isCorruptionDetected(cut), `truncated ${pattern}`).toBe(true);
    }
  });

  test("a read error in the WAL is returned to the caller", () => {
    const harness = prepared(55);
    harness.disk.faults.readError = { of: 1, outOf: 1 };
    const range = {
      from: logIndex(harness.store.firstIndex()),
      upTo: logIndex(harness.last),
      bytesMax: 8 * 1024,
    };
    const read = harness.call((done) => harness.store.readEntries(range, done));
    expect(read).toMatchObject({ ok: false });
  });

  test("a directory that has lost its WAL is not mistaken for a fresh one", () => {
    const harness = prepared(60);
    for (const path of filesLike(harness, /^wal\//)) harness.disk.loseFile(path);
    expect(isCorruptionDetected(harness)).toBe(true);
    expect(harness.storage?.fresh).toBe(false);
    expect(harness.storage?.corruption?.message).toContain("the write-ahead log is missing");
  });

  test("corruption found at run time is persisted, and the next start quarantines the state", () => {
    const harness = prepared(70);
    for (const path of filesLike(harness, /pages-/)) harness.disk.cutFile(path, 10);
    const loaded = harness.call((done) => harness.store.loadCheckpoint(() => undefined, done));
    expect(loaded.ok).toBe(false);
    harness.run(100);
    const { failure } = harness;
    expect(failure?.code).toBe("damaged");
    harness.crash("process");
    const opened = harness.open();
    assert(opened.ok, "the store must open");
    expect(harness.store.recovered.corruption).toEqual(failure);
    expect(harness.store.recovered.hardState?.incarnation).toBe(0);
    expect(harness.store.recovered.last.index).toBe(0);
    expect(filesLike(harness, /damaged-gen-/).length).toBeGreaterThan(0);
    expect(filesLike(harness, /groups\/00000\/damaged$/)).toEqual([]);
  });

  test("after corruption the store starts empty and keeps the data that it receives afterwards", () => {
    const harness = prepared(80);
    const [path] = filesLike(harness, /manifest$/);
    assert(path !== undefined, "there must be a manifest");
    harness.disk.flipBit(path, 30, 1);
    expect(isCorruptionDetected(harness)).toBe(true);
    harness.resetModel();
    harness.restore();
    harness.append(5, { bodyBytesMax: 100, kills: 0 });
    harness.settle();
    harness.finishCheckpoint();
    harness.crash("power");
    harness.start();
    harness.checkBodies();
  });
});
