/** Tests `SnapshotProvider`: sharing and expiry of a prepared snapshot, and corruption on the sender. */
import { crc32 } from "node:zlib";
import { assert, must } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import { bodySegmentRef, isBodySegment, segmentNumber } from "../src/bodies/segment-ledger.ts";
import { Generation } from "../src/checkpoint/generation.ts";
import { decodeRoot } from "../src/snapshot/root.ts";
import type { SnapshotSender } from "../src/snapshot/types.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { GROUP } from "./checkpoint-fixture.ts";
import { type ReceivedState, Receiver, Sender, sumOf } from "./snapshot-fixture.ts";
import { segmentOf } from "./wal-fixture.ts";

/** Returns the bytes of the file that holds the entry's data, and the data's offset. */
function dataOf({ state }: Sender, index: number): { bytes: Uint8Array; at: number } {
  const { segment, position } = must(state.map.locate(index), "its place");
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
    assert(read.ok, "a piece is read");
    receiver.accept(installer, number, read.value);
  }
  assert(receiver.install(installer).ok, "it is installed");
  return receiver.state();
}

/** Requests a snapshot `times` times. The returned array receives "ok" or a failure code for each. */
function askedTimes(sender: Sender, times: number): string[] {
  const answers: string[] = [];
  for (let at = 0; at < times; at++)
    sender.ask((made) => answers.push(made.ok ? "ok" : made.failure.code));
  return answers;
}

describe("a snapshot that is offered", () => {
  test("is prepared once for all who ask, as fast as background work may go", () => {
    const sender = new Sender();
    const { senders, ports, disk } = sender;
    expect([senders.planning, senders.neededFrom]).toEqual([false, Number.MAX_SAFE_INTEGER]);
    ports.pacer.tick(0);
    ports.pacer.spend(2_000_000_000);
    const answers = askedTimes(sender, 65);
    disk.run();
    expect(answers, "64 may wait").toEqual(["closed"]);
    expect([senders.planning, senders.neededFrom]).toEqual([true, 16]);
    senders.tick(5_000);
    disk.run();
    expect(answers).toHaveLength(1);
    ports.pacer.tick(1_000);
    senders.tick(9_000);
    disk.run();
    expect([answers.length, new Set(answers.slice(1)), senders.planning]).toEqual([
      65,
      new Set(["ok"]),
      false,
    ]);
    expect(askedTimes(sender, 1), "it is there").toEqual(["ok"]);
  });

  test("is laid out a little at a time, however many entries have bodies", () => {
    const sender = new Sender();
    const { state, senders, disk } = sender;
    for (let chunk = 1; chunk < 40; chunk++) {
      state.index = chunk * 1_024;
      state.write(50);
    }
    assert(state.checkpoint().ok, "a checkpoint");
    const answers = askedTimes(sender, 1);
    let turns = 1;
    for (; senders.planning; turns++) senders.tick(turns);
    expect(turns).toBe(3);
    for (; answers.length === 0; turns++) {
      disk.run();
      senders.tick(turns);
    }
    expect([answers, turns]).toEqual([["ok"], 6]);
  });

  test("ends for those who wait when the store does", () => {
    const sender = new Sender();
    const answers = askedTimes(sender, 2);
    sender.senders.stop();
    sender.disk.run();
    expect(sender.create().ok).toBe(true);
    expect(answers, "once each").toEqual(["closed", "closed"]);
  });

  test("needs a checkpoint", () => {
    const sender = new Sender();
    sender.state.generation = new Generation({ group: GROUP, number: 2 });
    const message = "there is no checkpoint yet";
    expect(sender.create()).toEqual({ ok: false, failure: { code: "closed", message } });
  });

  test("goes when nobody has read from it for a second", () => {
    const sender = new Sender();
    const { senders, disk } = sender;
    const snapshot = sender.created();
    senders.tick(1_000);
    expect(sender.read(snapshot, 0).ok).toBe(true);
    senders.tick(2_000);
    expect(senders.neededFrom).toBe(snapshot.meta.index + 1);
    let isRead = false;
    snapshot.readChunk(snapshot.chunkCount - 1, (read) => {
      isRead = read.ok;
    });
    senders.tick(9_000);
    disk.run();
    expect(isRead, "somebody was reading").toBe(true);
    const other = sender.created();
    senders.tick(10_000);
    snapshot.release();
    expect(sender.read(snapshot, 0)).toMatchObject({ ok: false, failure: { code: "closed" } });
    senders.tick(11_000);
    expect(senders.neededFrom).toBe(snapshot.meta.index + 1);
    senders.tick(11_001);
    expect(senders.neededFrom).toBe(Number.MAX_SAFE_INTEGER);
    expect(sender.read(other, 0)).toMatchObject({ ok: false, failure: { code: "closed" } });
  });

  test("stays a second after it was ready, asked for and first let go of", () => {
    const sender = new Sender();
    const { senders, ports, disk } = sender;
    const isThere = (nowMs: number): boolean => {
      senders.tick(nowMs);
      return senders.neededFrom < Number.MAX_SAFE_INTEGER;
    };
    ports.pacer.tick(0);
    ports.pacer.spend(1_000_000_000);
    askedTimes(sender, 1);
    ports.pacer.tick(1_000);
    senders.tick(9_000);
    disk.run();
    expect(isThere(10_000)).toBe(true);
    const snapshot = sender.created();
    expect(isThere(11_000)).toBe(true);
    snapshot.release();
    expect(isThere(11_500)).toBe(true);
    snapshot.release();
    expect([isThere(12_000), isThere(12_001)]).toEqual([true, false]);
  });

  test("is made anew for nobody but who needs a later one", () => {
    const sender = new Sender();
    const first = sender.created();
    sender.created(first.meta.index);
    expect(sender.read(first, 0).ok).toBe(true);
    sender.created(first.meta.index + 1);
    expect(sender.read(first, 0)).toMatchObject({ ok: false, failure: { code: "closed" } });
  });

  test.each([
    ["gives way to a later one when most of it has died", 14, false, true],
    ["stays for who has it, though most of it has died", 14, true, false],
    ["stays while most of it lives", 2, false, false],
  ])("%s", (_, dead, isHeld, isReplaced) => {
    const sender = new Sender();
    const { state } = sender;
    sender.created().release();
    const first = sender.created();
    if (!isHeld) first.release();
    for (let index = 1; index <= dead; index++) state.map.died(index, 1);
    state.write(80);
    assert(state.checkpoint().ok, "a checkpoint");
    expect(sender.created().meta.index > first.meta.index).toBe(isReplaced);
  });

  test("asks for a later checkpoint when it is for a follower, the newest, and mostly dead", () => {
    const sender = new Sender();
    const { state, senders } = sender;
    const wants = (): boolean => senders.wantsCheckpoint(state);
    sender.created();
    senders.keepLog();
    expect(wants()).toBe(false);
    for (let index = 1; index <= 14; index++) state.map.died(index, 1);
    expect(wants()).toBe(true);
    assert(state.checkpoint().ok, "a checkpoint");
    expect(wants()).toBe(false);
  });

  test("goes at once on a full disk, if nobody has it or reads from it", () => {
    const sender = new Sender();
    const { senders, ports, disk } = sender;
    const isOffered = (): boolean => {
      senders.tick(1);
      return senders.neededFrom < Number.MAX_SAFE_INTEGER;
    };
    sender.created().release();
    expect(isOffered()).toBe(true);
    const snapshot = sender.created();
    vi.spyOn(ports.wal, "isFull", "get").mockReturnValue(true);
    expect(isOffered()).toBe(true);
    snapshot.readChunk(snapshot.chunkCount - 1, () => undefined);
    snapshot.release();
    expect(isOffered()).toBe(true);
    disk.run();
    expect(isOffered()).toBe(false);
  });

  test("has log of about half its size kept for a follower, until the disk is full or it goes", () => {
    const sender = new Sender(100_000);
    const { senders, ports } = sender;
    const { bytes } = sender.created();
    const kept = [senders.logBytes];
    senders.keepLog();
    senders.tick(1);
    kept.push(senders.logBytes);
    senders.stop();
    sender.created();
    kept.push(senders.logBytes);
    senders.keepLog();
    vi.spyOn(ports.wal, "isFull", "get").mockReturnValue(true);
    senders.tick(2);
    const parts = [...kept, senders.logBytes].map((each) => each / bytes);
    expect(parts).toEqual([0, expect.closeTo(0.5, 1), 0, 0]);
  });

  test("is not held or let go by who had the one before it", () => {
    const sender = new Sender();
    const { senders, ports, state } = sender;
    const first = sender.created();
    assert(state.checkpoint().ok, "a checkpoint");
    const second = sender.created(first.meta.index + 1);
    vi.spyOn(ports.wal, "isFull", "get").mockReturnValue(true);
    const neededFrom = [first, second].map((snapshot) => {
      snapshot.release();
      senders.tick(1);
      return senders.neededFrom;
    });
    expect(neededFrom).toEqual([second.meta.index + 1, Number.MAX_SAFE_INTEGER]);
  });

  test("counts all that is read for it as background work", () => {
    const units = 3_000 + 17 + 1 + 17;
    const bytes = new Sender().created().bytes + units;
    for (const [more, answers] of [
      [0, []],
      [1, ["ok"]],
    ] as const) {
      const sender = new Sender();
      sender.ports.pacer.spend(1_000_000_000 - bytes - more);
      const given = askedTimes(sender, 1);
      sender.disk.run();
      expect(given).toEqual(answers);
    }
  });

  test("has the bodies of the very entry that it ends at", () => {
    const sender = new Sender();
    sender.state.index -= 2;
    const last = sender.state.write(33);
    const snapshot = sender.created();
    expect(snapshot.meta.index).toBe(last);
    const state = received(sender, snapshot);
    expect(state).toEqual(sender.expected());
    expect(state.data).toHaveProperty(String(last));
  });

  test("has its index first, then pages, then bodies", () => {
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

  test("holds nothing and reads no further when it is stopped on the way", () => {
    // The steps cover both the digests of the files and the verification of the units.
    for (let steps = 0; steps < 14; steps++) {
      const sender = new Sender();
      const { state, senders, disk } = sender;
      const open = openFilesOf(disk);
      const answers = askedTimes(sender, 1);
      for (let step = 0; step < steps; step++) disk.step();
      senders.stop();
      let reads = 0;
      disk.fault = (request, path) => {
        if (request === "read" && !path.includes("pages")) reads += 1;
        return undefined;
      };
      disk.run();
      expect(answers).toEqual(["closed"]);
      expect(reads, `after ${steps} requests`).toBeLessThanOrEqual(2);
      expect(state.log.wal.segments()[0]?.pins).toBe(0);
      const pages = open().filter((path) => path.includes("pages"));
      expect(pages, `after ${steps} requests`).toEqual([]);
    }
  });

  test("holds what it is made of until it goes", () => {
    const sender = new Sender();
    const { state, senders, disk } = sender;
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
    senders.stop();
    disk.run();
    expect(held()).toEqual([false, 0, true]);
    expect(open().filter((path) => path.includes("pages"))).toEqual([]);
  });
});

describe("bodies that are damaged at the sender", () => {
  test("are mended before anything is sent", () => {
    const sender = new Sender();
    const whole = sender.expected();
    for (const index of [1, 3, 13]) flip(sender, index);
    sender.mend = (index) => flip(sender, index);
    const snapshot = sender.created();
    expect(sender.damaged).toEqual([1, 3, 13]);
    expect(received(sender, snapshot)).toEqual(whole);
    expect(sender.failures).toEqual([]);
  });

  test("have their log held while they are mended, and not once the store stops", () => {
    const sender = new Sender();
    const pins = (): number | undefined => sender.state.log.wal.segments()[0]?.pins;
    flip(sender, 1);
    sender.held = [];
    askedTimes(sender, 1);
    sender.disk.run();
    expect(pins()).toBe(1);
    sender.senders.stop();
    expect(pins()).toBe(0);
  });

  test("do not keep a later snapshot from being made", () => {
    const sender = new Sender();
    flip(sender, 1);
    sender.mend = (index) => flip(sender, index);
    const { index } = sender.created().meta;
    assert(sender.state.checkpoint().ok, "a checkpoint");
    expect(sender.created(index + 1).meta.index).toBeGreaterThan(index);
  });

  test("are mended once, all of them, before anybody is answered", () => {
    const sender = new Sender();
    const { disk, senders } = sender;
    const damaged = new Set([1, 3, 13]);
    for (const index of damaged) flip(sender, index);
    sender.mend = (index) => {
      if (damaged.delete(index)) flip(sender, index);
    };
    const held: (() => void)[] = [];
    sender.held = held;
    const before = askedTimes(sender, 1);
    disk.run();
    senders.stop();
    const answers = askedTimes(sender, 1);
    disk.run();
    answers.push(...askedTimes(sender, 1));
    disk.run();
    expect([before, sender.damaged]).toEqual([["closed"], [1, 3, 13, 1, 3, 13]]);
    const isPreparing = held.map((mend) => {
      mend();
      return disk.pending > 0;
    });
    expect(isPreparing).toEqual([false, false, false, false, false, true]);
    disk.run();
    expect(answers).toEqual(["ok"]);
  });

  test("are read and asked for a few at a time, however many there are", () => {
    const sender = new Sender();
    for (let index = 1; index <= 13; index++) flip(sender, index);
    sender.mend = (index) => flip(sender, index);
    const held: (() => void)[] = [];
    sender.held = held;
    const answers = askedTimes(sender, 1);
    sender.disk.run();
    expect(held.length).toBe(8);
    held[0]?.();
    expect(held.length).toBe(9);
    for (const mend of held.slice(1)) mend();
    for (const mend of held.slice(9)) mend();
    sender.disk.run();
    expect([sender.damaged.length, answers]).toEqual([13, ["ok"]]);
  });

  test("are sent as they are when only contents of records are damaged, else as zeroes", () => {
    for (const isPartlyDamaged of [true, false]) {
      const sender = new Sender();
      const whole = sender.expected();
      const { bytes, at } = dataOf(sender, 4);
      flip(sender, 4);
      sender.isPartlyDamaged = isPartlyDamaged;
      const found = received(sender, sender.created());
      expect(sender.damaged).toEqual([4]);
      const length = sender.state.data.get(4)?.length ?? 0;
      const sent = isPartlyDamaged ? bytes.subarray(at, at + length) : new Uint8Array(length);
      expect(found).toEqual({ ...whole, data: { ...whole.data, 4: sumOf(sent) } });
    }
  });

  test("after it was offered end it, and not the sender", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    flip(sender, 1);
    const last = snapshot.chunkCount - 1;
    expect(sender.read(snapshot, last)).toMatchObject({ ok: false, failure: { code: "closed" } });
    expect(sender.failures).toEqual([]);
    sender.mend = (index) => flip(sender, index);
    expect(sender.read(sender.created(), last).ok).toBe(true);
    expect(sender.damaged).toEqual([1]);
  });
});

describe("pages of a checkpoint that are damaged", () => {
  test("are sent to nobody, before it is offered or after", () => {
    for (const isOffered of [false, true]) {
      const sender = new Sender();
      const snapshot = isOffered ? sender.created() : undefined;
      sender.disk.contents(sender.state.generation.pagePath(1)).fill(9, 100, 110);
      const result = snapshot === undefined ? sender.create() : sender.read(snapshot, 1);
      expect(result).toMatchObject({ ok: false, failure: { code: "damaged" } });
      expect(sender.failures).toMatchObject([{ code: "damaged" }]);
    }
  });
});

describe("a sender whose disk refuses one request", () => {
  test("tells who asked for the snapshot, and offers one when it is asked again", () => {
    for (let refused = 0, wasRefused = true; wasRefused; refused++) {
      const sender = new Sender();
      let asked = 0;
      wasRefused = false;
      sender.disk.fault = (request) => {
        if (request === "close" || asked++ !== refused) return undefined;
        wasRefused = true;
        return { code: "io", message: "sick" };
      };
      const made = sender.create();
      expect([made.ok, sender.failures.length], `request ${refused}`).toEqual(
        wasRefused ? [false, 1] : [true, 0],
      );
      expect(sender.create().ok).toBe(true);
    }
  });
});
