/** Tests the persistent list of lost messages that an operator has discarded. */
import { crc32 } from "node:zlib";
import { groupId, logIndex, must, toHex } from "@kqueuey/base";
import type { BodyRef } from "@kqueuey/storage";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { describe, expect, test } from "vitest";
import { DiscardedMessages, openDiscardedMessages } from "./discarded-messages.ts";

const PATH = "given-up-0";
const ref = (entry: number, offset = 0): BodyRef => ({ entry: logIndex(entry), offset });

/** Completes all pending disk requests, up to a limit. */
function finish(disk: MemoryDisk): void {
  for (let step = 0; step < 1_000 && disk.step(); step++);
}

function open(disk: MemoryDisk): DiscardedMessages {
  let found: DiscardedMessages | undefined;
  openDiscardedMessages({ disk, crc32 }, groupId(0), (discarded) => {
    found = discarded;
  });
  finish(disk);
  return must(found, "the list is open");
}

/** Creates a disk on which these messages are discarded. */
function diskWith(...refs: readonly BodyRef[]): MemoryDisk {
  const disk = new MemoryDisk();
  open(disk).add(refs, () => undefined);
  finish(disk);
  return disk;
}

describe("DiscardedMessages", () => {
  test("a discard takes effect immediately and survives a restart once it is confirmed", () => {
    const disk = new MemoryDisk();
    const discarded = open(disk);
    expect(discarded.has(ref(5, 16))).toBe(false);
    const results: boolean[] = [];
    discarded.add([ref(5, 16), ref(6)], (ok) => results.push(ok));
    expect(discarded.has(ref(5, 16))).toBe(true);
    expect(results).toEqual([]);
    finish(disk);
    expect(results).toEqual([true]);
    const again = open(disk);
    expect([ref(5, 16), ref(6), ref(5), ref(16, 5)].map((each) => again.has(each))).toEqual([
      true,
      true,
      false,
      false,
    ]);
  });

  test("a discard that cannot be written is reported and lasts only until a restart", () => {
    const disk = diskWith(ref(1));
    const discarded = open(disk);
    disk.fault = (request) => (request === "sync" ? { code: "io", message: "" } : undefined);
    const results: boolean[] = [];
    discarded.add([ref(2)], (ok) => results.push(ok));
    finish(disk);
    expect(results).toEqual([false]);
    expect(discarded.has(ref(2))).toBe(true);
    expect([1, 2].map((entry) => open(disk).has(ref(entry)))).toEqual([true, false]);
  });

  test("discards that arrive during a write are batched into the next write", () => {
    const writes: { readonly entries: number[]; readonly done: (ok: boolean) => void }[] = [];
    const discarded = new DiscardedMessages([], (refs, done) =>
      writes.push({ entries: refs.map(({ entry }) => entry), done }),
    );
    const results: number[] = [];
    for (const entry of [1, 2, 3]) discarded.add([ref(entry)], () => results.push(entry));
    expect(writes.map(({ entries }) => entries)).toEqual([[1]]);
    writes[0]?.done(true);
    expect(results).toEqual([1]);
    expect(writes.map(({ entries }) => entries)).toEqual([[1], [1, 2, 3]]);
    writes[1]?.done(true);
    expect(results).toEqual([1, 2, 3]);
    expect(writes).toHaveLength(2);
  });

  test("the oldest discards are evicted beyond 100,000", () => {
    const many = Array.from({ length: 99_999 }, (_, at) => ref(at + 1));
    const discarded = new DiscardedMessages(many, () => undefined);
    const known = (): boolean[] => [1, 2, 3, 4].map((entry) => discarded.has(ref(entry)));
    discarded.add([ref(200_000)], () => undefined);
    expect(known()).toEqual([true, true, true, true]);
    discarded.add([ref(1), ref(200_001), ref(200_002)], () => undefined);
    expect(known()).toEqual([true, false, false, true]);
  });
});

describe("the discard file", () => {
  test("the discard file's encoding is stable across versions", () => {
    const bytes = diskWith(ref(258, 3)).contents(PATH);
    expect(toHex(bytes)).toBe("4b5147550101020100000000000003000000fd79f0fc");
  });

  test("a corrupt, truncated or newer discard file counts as empty", () => {
    const whole = diskWith(ref(5), ref(6)).contents(PATH).slice();
    const isReadable = (bytes: Uint8Array): boolean => {
      const disk = diskWith(ref(5), ref(6));
      disk.contents(PATH).set(bytes);
      return open(disk).has(ref(5));
    };
    expect(isReadable(whole)).toBe(true);
    for (let at = 0; at < whole.length; at++) {
      const other = whole.slice();
      other[at] = (whole[at] ?? 0) ^ 1;
      expect(isReadable(other), `byte ${at}`).toBe(false);
    }
    const end = whole.length - 4;
    // A wrong magic number, a newer version, and a count above the number of items.
    for (const at of [0, 4, 5]) {
      const other = whole.slice();
      other[at] = (whole[at] ?? 0) + 1;
      new DataView(other.buffer).setUint32(end, crc32(other.subarray(0, end)), true);
      expect(isReadable(other), `byte ${at}`).toBe(false);
    }
  });

  test("a discard file that is too short for a checksum counts as empty", () => {
    const disk = new MemoryDisk();
    disk.open(PATH, { mode: "create" }, () => undefined);
    finish(disk);
    expect(open(disk).has(ref(5))).toBe(false);
  });
});
