/**
 * Tests the file format and the write schedule of the clock anchor, the stored pair of cluster time and wall-clock time
 * from which a restarted node estimates how long it was down.
 */
import { crc32 } from "node:zlib";
import { clusterTime, groupId, monotonic, term, toHex, wallTime } from "@kqueuey/base";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { describe, expect, test } from "vitest";
import { AnchorWriter } from "./anchor-writer.ts";
import {
  type ClockAnchor,
  decodeAnchor,
  encodeAnchor,
  readAnchor,
  writeAnchor,
} from "./clock-anchor.ts";
import { ClusterClock } from "./cluster-clock.ts";

const GROUP = groupId(0);
const ANCHOR = { term: term(7), clusterMs: clusterTime(258), wallMs: wallTime(65_537) };
const BYTES = encodeAnchor(ANCHOR, crc32);

/** Reads the anchor as a starting node does. */
function readFrom(disk: MemoryDisk): ClockAnchor | undefined {
  let found: ClockAnchor | undefined;
  readAnchor({ disk, crc32 }, GROUP, (anchor) => {
    found = anchor;
  });
  disk.run();
  return found;
}

function writeTo(disk: MemoryDisk): boolean[] {
  const results: boolean[] = [];
  writeAnchor({ disk, crc32 }, { group: GROUP, anchor: ANCHOR }, (ok) => results.push(ok));
  disk.run();
  return results;
}

describe("the clock anchor file", () => {
  test("the anchor encoding is stable across versions", () => {
    expect(toHex(BYTES)).toBe("4b514341010700000000000000020100000000010001000000a5e7141d");
    expect(decodeAnchor(BYTES, crc32)).toEqual(ANCHOR);
  });

  test("an anchor survives a restart, and a failed write keeps the previous one", () => {
    const disk = new MemoryDisk();
    expect(readFrom(disk)).toBeUndefined();
    expect(writeTo(disk)).toEqual([true]);
    disk.fault = (request) => (request === "write" ? { code: "no-space", message: "" } : undefined);
    expect(writeTo(disk)).toEqual([false]);
    expect(readFrom(disk)).toEqual(ANCHOR);
    disk.fault = () => ({ code: "io", message: "" });
    expect(readFrom(disk)).toBeUndefined();
  });

  test("an anchor with a changed, missing or extra byte is rejected", () => {
    for (let at = 0; at < BYTES.length; at++) {
      const other = BYTES.slice();
      other[at] = (BYTES[at] ?? 0) ^ 1;
      expect(decodeAnchor(other, crc32), `byte ${at}`).toBeUndefined();
      expect(decodeAnchor(BYTES.subarray(0, at), crc32), `${at} bytes`).toBeUndefined();
    }
    expect(decodeAnchor(Uint8Array.of(...BYTES, 0), crc32)).toBeUndefined();
  });

  test("an anchor with a wrong magic number or a newer version is rejected despite a valid checksum", () => {
    for (const at of [0, 4]) {
      const other = BYTES.slice();
      other[at] = (BYTES[at] ?? 0) + 1;
      new DataView(other.buffer).setUint32(25, crc32(other.subarray(0, 25)), true);
      expect(decodeAnchor(other, crc32)).toBeUndefined();
    }
  });
});

describe("AnchorWriter", () => {
  /** Creates a writer on a single leader and records the anchors that it writes. */
  const leading = () => {
    const clock = new ClusterClock();
    const written: ClockAnchor[] = [];
    const ends: ((ok: boolean) => void)[] = [];
    const writer = new AnchorWriter(clock, {
      saveAnchor: (anchor, done) => {
        written.push(anchor);
        ends.push(done);
      },
      later: (task) => task(),
    });
    clock.startLeading(term(3), monotonic(0));
    const tick = (nowMs: number, wallMs: number): number => {
      writer.tick(monotonic(nowMs), wallTime(wallMs));
      return written.length;
    };
    return { clock, written, tick, end: (ok: boolean) => ends.shift()?.(ok) };
  };

  test("an anchor is written when the leader's clock is synchronized and when the wall clock drifts", () => {
    const { clock, written, tick, end } = leading();
    expect(tick(10, 5_010)).toBe(0);
    clock.synchronize([], monotonic(20));
    expect(tick(20, 5_020)).toBe(1);
    expect(written).toEqual([{ term: 3, clusterMs: 20, wallMs: 5_020 }]);
    end(true);
    expect(tick(1_100, 6_149)).toBe(1);
    expect(tick(1_200, 6_250)).toBe(2);
  });

  test("anchor writes run one at a time and at least a second apart", () => {
    const { clock, tick, end } = leading();
    clock.synchronize([], monotonic(0));
    expect(tick(0, 0)).toBe(1);
    expect(tick(60_000, 0)).toBe(1);
    end(true);
    expect(tick(60_999, 60_899)).toBe(1);
    expect(tick(61_000, 60_900)).toBe(2);
  });

  test("an anchor is written immediately when the wall clock is stepped", () => {
    const { clock, tick, end } = leading();
    clock.synchronize([], monotonic(0));
    expect(tick(0, 0)).toBe(1);
    end(true);
    expect(tick(10, 1_009)).toBe(1);
    expect(tick(10, 3_600_010)).toBe(2);
    end(false);
    expect(tick(20, 20), "a failing disk is not retried on every tick").toBe(2);
  });

  test("a failed anchor write is retried after a second", () => {
    const { clock, tick, end } = leading();
    clock.synchronize([], monotonic(0));
    tick(0, 0);
    end(false);
    expect(tick(999, 999)).toBe(1);
    expect(tick(1_000, 1_000)).toBe(2);
    end(true);
    expect(tick(9_000, 9_000)).toBe(2);
  });
});
