/** Tests `SnapshotProvider`: sharing and expiry of a prepared snapshot, and corruption on the sender. */
import { crc32 } from "node:zlib";
import { assert, must } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import type { SnapshotSender } from "../src/api/snapshot-transfer.ts";
import { bodySegmentRef, isBodySegment, segmentNumber } from "../src/bodies/segment-ledger.ts";
import { Generation } from "../src/checkpoint/generation.ts";
import { decodeRoot } from "../src/snapshot/snapshot-root.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { GROUP } from "./checkpoint-fixture.ts";
import { type ReceivedState, Receiver, Sender, sumOf } from "./snapshot-fixture.ts";
import { segmentOf } from "./wal-fixture.ts";

/** Returns the bytes of the file that holds the entry's data, and the data's offset. */
function dataOf({ state }: Sender, index: number): { bytes: Uint8Array; at: number } {
  const { segment, position } = must(state.map.locate(index), "the entry's location");
  if (!isBodySegment(segment)) return { bytes: segmentOf(state.log, segment), at: position };
  const bytes = state.disk.contents(state.source.path(segmentNumber(segment)));
  return { bytes, at: position + 28 };
}

function flip(sender: Sender, index: number): void {
  const { bytes, at } = dataOf(sender, index);
  bytes[at + 3] = (bytes[at + 3] ?? 0) ^ 1;
}

/** Installs the snapshot on an empty node and returns its state. */
function received(sender: Sender, snapshot: SnapshotSender): ReceivedState {
  const receiver = new Receiver();
  const installer = receiver.begun(snapshot.manifest);
  for (let number = 0; number < snapshot.chunkCount; number++) {
    const read = sender.read(snapshot, number);
    assert(read.ok, "a chunk is read");
    receiver.accept(installer, number, read.value);
  }
  assert(receiver.install(installer).ok, "it is installed");
  return receiver.state();
}

/** Requests a snapshot `times` times. The returned array receives "ok" or a failure code for each. */
function requestTimes(sender: Sender, times: number): string[] {
  const results: string[] = [];
  for (let at = 0; at < times; at++)
    sender.request((made) => results.push(made.ok ? "ok" : made.failure.code));
  return results;
}

describe("SnapshotProvider", () => {
  test("one snapshot is prepared for all waiting requests, at the background rate", () => {
    const sender = new Sender();
    const { provider, deps, disk } = sender;
    expect([provider.planning, provider.neededFrom]).toEqual([false, Number.MAX_SAFE_INTEGER]);
    deps.pacer.tick(0);
    deps.pacer.spend(2_000_000_000);
    const results = requestTimes(sender, 65);
    disk.run();
    expect(results, "only 64 requests may wait").toEqual(["closed"]);
    expect([provider.planning, provider.neededFrom]).toEqual([true, 16]);
    provider.tick(5_000);
    disk.run();
    expect(results).toHaveLength(1);
    deps.pacer.tick(1_000);
    provider.tick(9_000);
    disk.run();
    expect([results.length, new Set(results.slice(1)), provider.planning]).toEqual([
      65,
      new Set(["ok"]),
      false,
    ]);
    expect(requestTimes(sender, 1), "the snapshot is ready").toEqual(["ok"]);
  });

  test("a snapshot with many map chunks is planned over several ticks", () => {
    const sender = new Sender();
    const { state, provider, disk } = sender;
    for (let chunk = 1; chunk < 40; chunk++) {
      state.index = chunk * 1_024;
      state.write(50);
    }
    assert(state.checkpoint().ok, "a checkpoint");
    const results = requestTimes(sender, 1);
    let ticks = 1;
    for (; provider.planning; ticks++) provider.tick(ticks);
    expect(ticks).toBe(3);
    for (; results.length === 0; ticks++) {
      disk.run();
      provider.tick(ticks);
    }
    expect([results, ticks]).toEqual([["ok"], 6]);
  });

  test("stop fails the requests that are waiting for a snapshot", () => {
    const sender = new Sender();
    const results = requestTimes(sender, 2);
    sender.provider.stop();
    sender.disk.run();
    expect(sender.create().ok).toBe(true);
    expect(results, "each request completes once").toEqual(["closed", "closed"]);
  });

  test("a snapshot request fails if there is no checkpoint", () => {
    const sender = new Sender();
    sender.state.generation = new Generation({ group: GROUP, number: 2 });
    const message = "there is no checkpoint yet";
    expect(sender.create()).toEqual({ ok: false, failure: { code: "closed", message } });
  });

  test("a snapshot is released after it has been idle for snapshotIdleMs", () => {
    const sender = new Sender();
    const { provider, disk } = sender;
    const snapshot = sender.created();
    provider.tick(1_000);
    expect(sender.read(snapshot, 0).ok).toBe(true);
    provider.tick(2_000);
    expect(provider.neededFrom).toBe(snapshot.meta.index + 1);
    let isRead = false;
    snapshot.readChunk(snapshot.chunkCount - 1, (read) => {
      isRead = read.ok;
    });
    provider.tick(9_000);
    disk.run();
    expect(isRead, "a read in flight keeps the snapshot").toBe(true);
    const other = sender.created();
    provider.tick(10_000);
    snapshot.release();
    expect(sender.read(snapshot, 0)).toMatchObject({ ok: false, failure: { code: "closed" } });
    provider.tick(11_000);
    expect(provider.neededFrom).toBe(snapshot.meta.index + 1);
    provider.tick(11_001);
    expect(provider.neededFrom).toBe(Number.MAX_SAFE_INTEGER);
    expect(sender.read(other, 0)).toMatchObject({ ok: false, failure: { code: "closed" } });
  });

  test("the idle timer restarts when a snapshot becomes ready, is requested or is first released", () => {
    const sender = new Sender();
    const { provider, deps, disk } = sender;
    const isPresent = (nowMs: number): boolean => {
      provider.tick(nowMs);
      return provider.neededFrom < Number.MAX_SAFE_INTEGER;
    };
    deps.pacer.tick(0);
    deps.pacer.spend(1_000_000_000);
    requestTimes(sender, 1);
    deps.pacer.tick(1_000);
    provider.tick(9_000);
    disk.run();
    expect(isPresent(10_000)).toBe(true);
    const snapshot = sender.created();
    expect(isPresent(11_000)).toBe(true);
    snapshot.release();
    expect(isPresent(11_500)).toBe(true);
    snapshot.release();
    expect([isPresent(12_000), isPresent(12_001)]).toEqual([true, false]);
  });

  test("a snapshot is replaced only when a caller needs a later snapshot", () => {
    const sender = new Sender();
    const first = sender.created();
    sender.created(first.meta.index);
    expect(sender.read(first, 0).ok).toBe(true);
    sender.created(first.meta.index + 1);
    expect(sender.read(first, 0)).toMatchObject({ ok: false, failure: { code: "closed" } });
  });

  test.each([
    [
      "a snapshot whose bodies were mostly released is replaced by a later snapshot",
      14,
      false,
      true,
    ],
    [
      "a snapshot whose bodies were mostly released is kept while a sender holds it",
      14,
      true,
      false,
    ],
    ["a snapshot whose bodies are mostly live is kept", 2, false, false],
  ])("%s", (_, dead, isHeld, isReplaced) => {
    const sender = new Sender();
    const { state } = sender;
    sender.created().release();
    const first = sender.created();
    if (!isHeld) first.release();
    for (let index = 1; index <= dead; index++) state.map.releaseBodies(index, 1);
    state.write(80);
    assert(state.checkpoint().ok, "a checkpoint");
    expect(sender.created().meta.index > first.meta.index).toBe(isReplaced);
  });

  test("a new checkpoint is requested when a follower's snapshot is of the latest checkpoint and most of its bodies were released", () => {
    const sender = new Sender();
    const { state, provider } = sender;
    const wants = (): boolean => provider.wantsCheckpoint(state);
    sender.created();
    provider.keepLog();
    expect(wants()).toBe(false);
    for (let index = 1; index <= 14; index++) state.map.releaseBodies(index, 1);
    expect(wants()).toBe(true);
    assert(state.checkpoint().ok, "a checkpoint");
    expect(wants()).toBe(false);
  });

  test("on a full disk a snapshot is released as soon as it has no holder or reader", () => {
    const sender = new Sender();
    const { provider, deps, disk } = sender;
    const isOffered = (): boolean => {
      provider.tick(1);
      return provider.neededFrom < Number.MAX_SAFE_INTEGER;
    };
    sender.created().release();
    expect(isOffered()).toBe(true);
    const snapshot = sender.created();
    vi.spyOn(deps.wal, "isFull", "get").mockReturnValue(true);
    expect(isOffered()).toBe(true);
    snapshot.readChunk(snapshot.chunkCount - 1, () => undefined);
    snapshot.release();
    expect(isOffered()).toBe(true);
    disk.run();
    expect(isOffered()).toBe(false);
  });

  test("the log is retained for a follower up to half the snapshot's size, until the provider stops or the disk is full", () => {
    const sender = new Sender(100_000);
    const { provider, deps } = sender;
    const { bytes } = sender.created();
    const kept = [provider.logBytes];
    provider.keepLog();
    provider.tick(1);
    kept.push(provider.logBytes);
    provider.stop();
    sender.created();
    kept.push(provider.logBytes);
    provider.keepLog();
    vi.spyOn(deps.wal, "isFull", "get").mockReturnValue(true);
    provider.tick(2);
    const parts = [...kept, provider.logBytes].map((each) => each / bytes);
    expect(parts).toEqual([0, expect.closeTo(0.5, 1), 0, 0]);
  });

  test("releasing a sender of the previous snapshot does not release the current snapshot", () => {
    const sender = new Sender();
    const { provider, deps, state } = sender;
    const first = sender.created();
    assert(state.checkpoint().ok, "a checkpoint");
    const second = sender.created(first.meta.index + 1);
    vi.spyOn(deps.wal, "isFull", "get").mockReturnValue(true);
    const neededFrom = [first, second].map((snapshot) => {
      snapshot.release();
      provider.tick(1);
      return provider.neededFrom;
    });
    expect(neededFrom).toEqual([second.meta.index + 1, Number.MAX_SAFE_INTEGER]);
  });

  test("every byte read during preparation counts against the background rate", () => {
    const units = 3_000 + 17 + 1 + 17;
    const bytes = new Sender().created().bytes + units;
    for (const [more, results] of [
      [0, []],
      [1, ["ok"]],
    ] as const) {
      const sender = new Sender();
      sender.deps.pacer.spend(1_000_000_000 - bytes - more);
      const given = requestTimes(sender, 1);
      sender.disk.run();
      expect(given).toEqual(results);
    }
  });

  test("a snapshot includes the bodies of its last entry", () => {
    const sender = new Sender();
    sender.state.index -= 2;
    const last = sender.state.write(33);
    const snapshot = sender.created();
    expect(snapshot.meta.index).toBe(last);
    const state = received(sender, snapshot);
    expect(state).toEqual(sender.expected());
    expect(state.data).toHaveProperty(String(last));
  });

  test("a snapshot's files are ordered: manifest, page files, body segments", () => {
    const sender = new Sender();
    for (const key of [5, 6]) {
      sender.state.units.set(key, 1_000);
      sender.state.checkpoint();
    }
    const root = decodeRoot(sender.created().manifest, GROUP, crc32);
    assert("files" in root, "a root");
    expect(root.files.map(({ kind, number }) => `${kind} ${number}`)).toEqual([
      "manifest 0",
      ...["pages 1", "pages 2", "pages 3", "pages 4"],
      "bodies 1",
    ]);
  });

  test("a preparation that is stopped at any step releases its pins and stops reading", () => {
    // The steps cover both the digests of the files and the verification of the units.
    for (let steps = 0; steps < 14; steps++) {
      const sender = new Sender();
      const { state, provider, disk } = sender;
      const open = openFilesOf(disk);
      const results = requestTimes(sender, 1);
      for (let step = 0; step < steps; step++) disk.step();
      provider.stop();
      let reads = 0;
      disk.fault = (request, path) => {
        if (request === "read" && !path.includes("pages")) reads += 1;
        return undefined;
      };
      disk.run();
      expect(results).toEqual(["closed"]);
      expect(reads, `after ${steps} requests`).toBeLessThanOrEqual(2);
      expect(state.log.wal.segments()[0]?.pins).toBe(0);
      const pages = open().filter((path) => path.includes("pages"));
      expect(pages, `after ${steps} requests`).toEqual([]);
    }
  });

  test("a snapshot pins its page files and segments until it is released", () => {
    const sender = new Sender();
    const { state, provider, disk } = sender;
    const open = openFilesOf(disk);
    sender.created();
    for (const key of [1, 77]) state.units.set(key, 9);
    state.checkpoint();
    const held = (): unknown[] => [
      Object.keys(state.files()).includes("pages-00000001"),
      state.log.wal.segments()[0]?.pins,
      state.source.removeBodySegment(bodySegmentRef(1)),
    ];
    expect(held()).toEqual([true, 1, false]);
    provider.stop();
    disk.run();
    expect(held()).toEqual([false, 0, true]);
    expect(open().filter((path) => path.includes("pages"))).toEqual([]);
  });
});

describe("corrupt bodies on the sender", () => {
  test("corrupt bodies are repaired before any chunk is sent", () => {
    const sender = new Sender();
    const intact = sender.expected();
    for (const index of [1, 3, 13]) flip(sender, index);
    sender.repair = (index) => flip(sender, index);
    const snapshot = sender.created();
    expect(sender.repairRequests).toEqual([1, 3, 13]);
    expect(received(sender, snapshot)).toEqual(intact);
    expect(sender.failures).toEqual([]);
  });

  test("WAL segments stay pinned during a repair and are unpinned by stop", () => {
    const sender = new Sender();
    const pins = (): number | undefined => sender.state.log.wal.segments()[0]?.pins;
    flip(sender, 1);
    sender.held = [];
    requestTimes(sender, 1);
    sender.disk.run();
    expect(pins()).toBe(1);
    sender.provider.stop();
    expect(pins()).toBe(0);
  });

  test("a later snapshot can be created after a snapshot that needed repairs", () => {
    const sender = new Sender();
    flip(sender, 1);
    sender.repair = (index) => flip(sender, index);
    const { index } = sender.created().meta;
    assert(sender.state.checkpoint().ok, "a checkpoint");
    expect(sender.created(index + 1).meta.index).toBeGreaterThan(index);
  });

  test("preparation restarts only after all repairs that the failed attempt requested have finished", () => {
    const sender = new Sender();
    const { disk, provider } = sender;
    const corrupt = new Set([1, 3, 13]);
    for (const index of corrupt) flip(sender, index);
    sender.repair = (index) => {
      if (corrupt.delete(index)) flip(sender, index);
    };
    const held: (() => void)[] = [];
    sender.held = held;
    const before = requestTimes(sender, 1);
    disk.run();
    provider.stop();
    const results = requestTimes(sender, 1);
    disk.run();
    results.push(...requestTimes(sender, 1));
    disk.run();
    expect([before, sender.repairRequests]).toEqual([["closed"], [1, 3, 13, 1, 3, 13]]);
    const isPreparing = held.map((repair) => {
      repair();
      return disk.pending > 0;
    });
    expect(isPreparing).toEqual([false, false, false, false, false, true]);
    disk.run();
    expect(results).toEqual(["ok"]);
  });

  test("a snapshot repairs at most eight entries concurrently", () => {
    const sender = new Sender();
    for (let index = 1; index <= 13; index++) flip(sender, index);
    sender.repair = (index) => flip(sender, index);
    const held: (() => void)[] = [];
    sender.held = held;
    const results = requestTimes(sender, 1);
    sender.disk.run();
    expect(held.length).toBe(8);
    held[0]?.();
    expect(held.length).toBe(9);
    for (const repair of held.slice(1)) repair();
    for (const repair of held.slice(9)) repair();
    sender.disk.run();
    expect([sender.repairRequests.length, results]).toEqual([13, ["ok"]]);
  });

  test("an unrepairable entry is sent unchanged if only its bodies are corrupt, else as zeroes", () => {
    for (const isPartlyCorrupt of [true, false]) {
      const sender = new Sender();
      const intact = sender.expected();
      const { bytes, at } = dataOf(sender, 4);
      flip(sender, 4);
      sender.isPartlyCorrupt = isPartlyCorrupt;
      const found = received(sender, sender.created());
      expect(sender.repairRequests).toEqual([4]);
      const length = sender.state.data.get(4)?.length ?? 0;
      const sent = isPartlyCorrupt ? bytes.subarray(at, at + length) : new Uint8Array(length);
      expect(found).toEqual({ ...intact, data: { ...intact.data, 4: sumOf(sent) } });
    }
  });

  test("a body corrupted after preparation ends the snapshot but does not fail the store", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    flip(sender, 1);
    const last = snapshot.chunkCount - 1;
    expect(sender.read(snapshot, last)).toMatchObject({ ok: false, failure: { code: "closed" } });
    expect(sender.failures).toEqual([]);
    sender.repair = (index) => flip(sender, index);
    expect(sender.read(sender.created(), last).ok).toBe(true);
    expect(sender.repairRequests).toEqual([1]);
  });
});

describe("corrupt page files on the sender", () => {
  test("a corrupt page file only marks the checkpoint, whether found during or after preparation", () => {
    for (const isOffered of [false, true]) {
      const sender = new Sender();
      const snapshot = isOffered ? sender.created() : undefined;
      sender.disk.contents(sender.state.generation.pagePath(1)).fill(9, 100, 110);
      const result = snapshot === undefined ? sender.create() : sender.read(snapshot, 1);
      expect(result).toMatchObject({ ok: false, failure: { code: "closed" } });
      expect(sender.state.generation.corruption?.code).toBe("damaged");
      expect(sender.failures).toEqual([]);
    }
  });
});

describe("a sender with one failing disk request", () => {
  test("an I/O error at any step fails the snapshot request, and a retry succeeds", () => {
    for (let failing = 0, didFail = true; didFail; failing++) {
      const sender = new Sender();
      let requestCount = 0;
      didFail = false;
      sender.disk.fault = (request) => {
        if (request === "close" || requestCount++ !== failing) return undefined;
        didFail = true;
        return { code: "io", message: "I/O error" };
      };
      const made = sender.create();
      expect([made.ok, sender.failures.length], `request ${failing}`).toEqual(
        didFail ? [false, 1] : [true, 0],
      );
      expect(sender.create().ok).toBe(true);
    }
  });
});
