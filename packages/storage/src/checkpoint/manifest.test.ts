/** Tests the encoding and validation of a checkpoint's manifest. */
import { crc32 } from "node:zlib";
import { groupId, incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { decodeManifest, encodeManifest, type ManifestHead } from "./manifest.ts";
import { UnitDelta, type UnitLocation, type UnitRows, UnitTable } from "./unit-table.ts";

const GROUP = groupId(3);
const HEAD: ManifestHead = {
  sequence: 9,
  meta: {
    index: logIndex(100),
    term: term(4),
    membership: Uint8Array.of(1, 2, 3),
    hardState: {
      term: term(5),
      vote: nodeId(2),
      incarnation: incarnation(7),
      commit: logIndex(99),
    },
  },
  pageFiles: [{ number: 2, bytes: 1_000_000 }],
  bodySegments: [{ number: 5, bytes: 77 }],
};

function location(position: number) {
  return { file: 2, position, length: 20, crc: position * 3 };
}

/** Encodes a manifest of 10,000 units, with a delta that changes, removes and adds some. */
function encoded(): Uint8Array {
  const table = new UnitTable();
  const delta = new UnitDelta();
  for (let key = 0; key < 10_000; key++) table.set(key * 2 ** 20, location(16 + key));
  for (let key = 0; key < 10; key++) delta.set(key * 2 ** 20, location(500_000 + key));
  for (let key = 10; key < 15; key++) delta.remove(key * 2 ** 20);
  delta.set(1, location(600_000));
  delta.remove(3);
  const map = new UnitDelta();
  for (let key = 0; key < 5_000; key++) map.set(key, location(16 + key));
  const units = [
    { table, delta },
    { table: new UnitTable(), delta: map },
  ] as const;
  const slices = [...encodeManifest(GROUP, { head: HEAD, units }, crc32)];
  // Two full slices of machine units, one of map units, the remainder and the checksum.
  expect(slices).toHaveLength(5);
  return Buffer.concat(slices);
}

/** Round-trips a manifest with machine units at these locations, keyed 1, 2, … or all with `key`. */
function withUnits(
  locations: readonly UnitLocation[],
  changes: Partial<ManifestHead> = {},
  key?: number,
) {
  const rows: UnitRows = {
    size: locations.length,
    keyAt: (row) => key ?? row + 1,
    fileAt: (row) => locations[row]?.file ?? 0,
    locationAt: (row) => locations[row] ?? location(0),
  };
  const units = [
    { table: rows, delta: new UnitDelta() },
    { table: new UnitTable(), delta: new UnitDelta() },
  ] as const;
  const head = { ...HEAD, ...changes };
  const bytes = Buffer.concat([...encodeManifest(GROUP, { head, units }, crc32)]);
  return decodeManifest(bytes, GROUP, crc32);
}

describe("the manifest", () => {
  test("a manifest round-trips with its deltas applied", () => {
    const manifest = decodeManifest(encoded(), GROUP, crc32);
    if ("problem" in manifest) throw new Error(String(manifest.problem));
    expect(manifest.meta).toEqual(HEAD.meta);
    expect(manifest.sequence).toBe(9);
    expect(manifest.pageFiles).toEqual(HEAD.pageFiles);
    expect(manifest.bodySegments).toEqual(HEAD.bodySegments);
    expect(manifest.machineUnits.size).toBe(10_000 - 5 + 1);
    expect(manifest.machineUnits.get(0)).toEqual(location(500_000));
    expect(manifest.machineUnits.get(12 * 2 ** 20)).toBeUndefined();
    expect(manifest.machineUnits.get(20 * 2 ** 20)).toEqual(location(36));
    expect(manifest.machineUnits.get(1)).toEqual(location(600_000));
    expect([manifest.mapUnits.size, manifest.mapUnits.get(4_999)]).toEqual([
      5_000,
      location(5_015),
    ]);
  });

  test("the manifest's byte layout is stable", () => {
    const table = new UnitTable();
    table.set(258, { file: 2, position: 16, length: 20, crc: 7 });
    const units = [
      { table, delta: new UnitDelta() },
      { table: new UnitTable(), delta: new UnitDelta() },
    ] as const;
    const bytes = Buffer.concat([...encodeManifest(GROUP, { head: HEAD, units }, crc32)]);
    const written = [
      ...["0900000000000000", "6400000000000000", "0400000000000000", "03010203"],
      ...["01", "0500000000000000", "0200", "07000000", "6300000000000000"],
      ...["01000000", "02000000", "40420f0000000000"],
      ...["01000000", "05000000", "4d00000000000000"],
      ...["01000000", "00000000"],
      ...["0201000000000000", "02000000", "10000000", "14000000", "07000000"],
    ];
    expect(bytes.subarray(16, -4).toString("hex")).toBe(written.join(""));
  });

  test("a manifest round-trips extreme file numbers and sizes, with or without a hard state", () => {
    const files = [
      { number: 0xffff_ffff, bytes: 2 ** 40 },
      { number: 2, bytes: 7 },
    ];
    const hardState = {
      term: term(1),
      vote: 0,
      incarnation: incarnation(0),
      commit: logIndex(0),
    } as const;
    for (const meta of [
      { ...HEAD.meta, hardState: undefined },
      { ...HEAD.meta, hardState },
    ]) {
      const head = { meta, pageFiles: files, bodySegments: files };
      expect(withUnits([], head)).toMatchObject({ ...head, sequence: 9 });
    }
  });

  test("a manifest is rejected if a unit is outside its listed files or a key is duplicated", () => {
    const last = { file: 2, position: 999_980, length: 20, crc: 1 };
    expect(withUnits([location(16), last])).not.toHaveProperty("problem");
    for (const [outside, problem] of [
      [{ ...last, length: 21 }, "has a unit outside the bounds of page file 2"],
      [location(15), "has a unit outside the bounds of page file 2"],
      [{ ...last, file: 3 }, "has a unit in page file 3, which it does not list"],
    ] as const) {
      expect(withUnits([location(16), outside])).toEqual({ problem });
    }
    expect(withUnits([location(16), last], {}, 7), "duplicate key").toEqual({
      problem: "is malformed",
    });
  });

  test("a manifest is rejected if its length does not match its unit counts", () => {
    const bytes = encoded();
    const cut = bytes.subarray(0, bytes.length - 28);
    const trailer = Buffer.alloc(4);
    trailer.writeUInt32LE(crc32(cut));
    const problem = "its unit counts do not match its length";
    expect(decodeManifest(Buffer.concat([cut, trailer]), GROUP, crc32)).toEqual({ problem });
    expect(decodeManifest(bytes.subarray(0, 19), GROUP, crc32)).toEqual({
      problem: "is truncated",
    });
    expect(decodeManifest(bytes.subarray(0, 20), GROUP, crc32)).toEqual({
      problem: "is corrupt (checksum mismatch)",
    });
  });

  test("a manifest is rejected if it is for another group, truncated or altered", () => {
    const bytes = encoded();
    expect(decodeManifest(bytes, groupId(4), crc32)).toHaveProperty("problem");
    for (const length of [0, 10, 16, 20, 100, bytes.length - 1]) {
      expect(decodeManifest(bytes.subarray(0, length), GROUP, crc32)).toHaveProperty("problem");
    }
    for (let at = 0; at < bytes.length; at += 997) {
      const changed = bytes.slice();
      changed[at] = (changed[at] ?? 0) ^ 0x10;
      expect(decodeManifest(changed, GROUP, crc32)).toHaveProperty("problem");
    }
  });
});
