/** Tests both sides of entry repair: serving a peer's request, and `EntryRepairer` fetching from peers. */
import { crc32 } from "node:zlib";
import { logIndex, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { RepairResponse, RepairTarget } from "../api/repair-peers.ts";
import type { BodyRef } from "../api/store-types.ts";
import { EntryCache } from "../bodies/entry-cache.ts";
import type { EntryLocation } from "../bodies/entry-map.ts";
import { bodySegmentRef } from "../bodies/segment-ledger.ts";
import { BodyFixture, body } from "../testing/body-fixture.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { entryKindCode } from "../wal/placements.ts";
import { EntryRepairer } from "./entry-repair.ts";
import { createRepairSource } from "./repair-source.ts";

const COVERED = 2;

/** Creates four entries. The checkpoint covers the first two, and the last one is also cached. */
function setUp() {
  const fixture = new BodyFixture(crc32);
  const cache = new EntryCache(10_000);
  const refs = [0, 1, 2, 3].map((at) => fixture.add(1, at * 1_000, [body(at), body(at + 9)]));
  const data = fixture.data.get(4) ?? new Uint8Array();
  cache.push({ index: logIndex(4), term: term(1), kind: "commands", data });
  const { map, source } = fixture;
  const deps = { map, source, cache, framing: TOY_FRAMING, crc32, covered: () => COVERED };
  const serve = (target: RepairTarget): RepairResponse => {
    const results: RepairResponse[] = [];
    createRepairSource(deps)(target, (response) => results.push(response));
    fixture.disk.run();
    expect(results.length).toBe(1);
    return results[0];
  };
  const entry = (
    index: number,
    changes: { length?: number; crc?: number } = {},
  ): RepairResponse => {
    const bytes = fixture.data.get(index) ?? new Uint8Array();
    const { length } = bytes;
    const exact = { kind: "entry", entry: logIndex(index), length, crc: crc32(bytes) } as const;
    return serve({ ...exact, ...changes });
  };
  const bodyAt = (index: number, at: number): BodyRef => {
    const ref = refs[index - 1]?.[at];
    if (ref === undefined) throw new Error("expected a body");
    return ref;
  };
  const serveBody = (index: number, at: number): RepairResponse =>
    serve({ kind: "body", ...bodyAt(index, at) });
  return { fixture, deps, serve, entry, bodyAt, serveBody };
}

describe("serving an entry to a peer", () => {
  test("an entry is served from disk or cache only if its length and checksum match", () => {
    const { fixture, entry } = setUp();
    for (const index of [1, 3, 4]) {
      expect(entry(index)).toEqual(fixture.data.get(index));
      expect(entry(index, { crc: 5 })).toBeUndefined();
      expect(entry(index, { length: 5 })).toBeUndefined();
    }
    expect(entry(9)).toBeUndefined();
    // A cached entry is served without reading the disk.
    fixture.corrupt({ entry: logIndex(4), offset: 4 });
    expect(entry(4)).toEqual(fixture.data.get(4));
  });

  test("a corrupt entry is reported as lost unless the checkpoint covers it", () => {
    const { fixture, entry, bodyAt } = setUp();
    for (const index of [1, 2, 3]) fixture.corrupt(bodyAt(index, 0));
    expect([1, 2, 3].map((index) => entry(index))).toEqual([undefined, undefined, "lost"]);
  });

  test("an entry that is not yet durable or was moved to a body segment is not served", () => {
    const { fixture, entry } = setUp();
    const location = fixture.map.locate(3);
    if (location === undefined) throw new Error("expected a location");
    for (const segment of [0, bodySegmentRef(1)]) {
      fixture.map.setLocation(3, { ...location, segment });
      expect(entry(3)).toBeUndefined();
    }
  });
});

describe("serving a body to a peer", () => {
  test("an intact body is served even if a neighbour is corrupt", () => {
    const { fixture, bodyAt, serveBody } = setUp();
    fixture.corrupt(bodyAt(1, 0));
    expect(serveBody(1, 0)).toBeUndefined();
    for (const [index, at] of [
      [1, 1],
      [3, 0],
      [4, 1],
    ] as const)
      expect(serveBody(index, at)).toEqual(fixture.record(bodyAt(index, at)));
  });

  test("a body is not served if it is unapplied, not yet durable or unreadable", () => {
    const { fixture, serve, serveBody, bodyAt } = setUp();
    const location = fixture.map.locate(3);
    if (location === undefined) throw new Error("expected a location");
    fixture.map.setLocation(3, { ...location, segment: 0 });
    expect(serveBody(3, 0)).toBeUndefined();
    fixture.disk.fault = () => ({ code: "io", message: "I/O error" });
    expect(serveBody(1, 0)).toBeUndefined();
    fixture.disk.fault = undefined;
    // Entry 5 is in the log but not applied, so it could still be overwritten.
    fixture.map.setLocation(5, location);
    const { offset } = bodyAt(3, 0);
    const unknown = [5, 6, 5_000].map((index) =>
      serve({ kind: "body", entry: logIndex(index), offset }),
    );
    expect(unknown).toEqual([undefined, undefined, undefined]);
  });

  test("a body is served if it is the only body of its entry", () => {
    const { fixture, serve } = setUp();
    const [ref] = fixture.add(1, 9_000);
    if (ref === undefined) throw new Error("expected a body");
    expect(serve({ kind: "body", ...ref })).toEqual(fixture.record(ref));
  });
});

describe("EntryRepairer.salvage", () => {
  function salvage(
    peersHaveData: boolean,
    injectCorruption: (fixture: BodyFixture, ref: BodyRef) => void,
    index = 3,
  ) {
    const { fixture, deps, bodyAt } = setUp();
    injectCorruption(fixture, bodyAt(index, 0));
    const peers = fixture.peers(() => peersHaveData);
    const results: (Uint8Array | undefined)[] = [];
    const repairer = new EntryRepairer({ ...deps, wal: fixture.log, peers });
    repairer.salvage(logIndex(index), (data) => results.push(data));
    fixture.disk.run();
    expect(results.length).toBe(1);
    const isValid =
      results[0] !== undefined && crc32(results[0]) === fixture.map.locate(index)?.crc;
    const requests = fixture.repairRequests.map(({ isRequired }) =>
      isRequired ? "required" : "optional",
    );
    const isRepaired = fixture.areIntact([bodyAt(index, 0)])[0];
    return { isPresent: results[0] !== undefined, isValid, requests, isRepaired };
  }
  const corruptBody = (fixture: BodyFixture, ref: BodyRef): void => fixture.corrupt(ref);
  const corruptHeader = (fixture: BodyFixture, ref: BodyRef): void => {
    fixture.disk.contents("wal/1")[(fixture.map.locate(ref.entry)?.position ?? 0) + 1] = 9;
  };

  test.each([
    ["an intact entry is read without a repair request", true, () => undefined, 3, [], true, true],
    ["a corrupt entry is repaired from a peer", true, corruptBody, 3, ["optional"], true, true],
    [
      "an unrepairable entry is returned if only bodies are corrupt",
      false,
      corruptBody,
      3,
      ["optional"],
      true,
      false,
    ],
    [
      "repair is required for an entry above the checkpoint",
      true,
      corruptHeader,
      3,
      ["required"],
      true,
      true,
    ],
    [
      "repair is optional for an entry that the checkpoint covers",
      true,
      corruptHeader,
      2,
      ["optional"],
      true,
      true,
    ],
    [
      "salvage fails when no peer has an entry with a corrupt header",
      false,
      corruptHeader,
      3,
      ["required"],
      false,
      false,
    ],
  ] as const)("%s", (...row) => {
    const [, peersHaveData, injectCorruption, index, requests, isPresent, isValid] = row;
    const result = salvage(peersHaveData, injectCorruption, index);
    expect(result).toEqual({ isPresent, isValid, requests, isRepaired: isValid });
  });
});

describe("EntryRepairer.salvage without peers", () => {
  function salvage(change: (fixture: BodyFixture) => void, index = 3): Uint8Array | undefined {
    const { fixture, deps, bodyAt } = setUp();
    fixture.corrupt(bodyAt(3, 0));
    change(fixture);
    const results: (Uint8Array | undefined)[] = [];
    const repairer = new EntryRepairer({ ...deps, wal: fixture.log, peers: undefined });
    repairer.salvage(logIndex(index), (data) => results.push(data));
    fixture.disk.run();
    expect(results.length).toBe(1);
    return results[0];
  }
  const relocated =
    (change: Partial<EntryLocation>) =>
    ({ map }: BodyFixture): void => {
      const location = map.locate(3);
      if (location !== undefined) map.setLocation(3, { ...location, ...change });
    };

  test('without peers, an entry with corrupt bodies is returned only if it is of kind "commands" and still in the WAL', () => {
    expect(salvage(() => undefined)).toBeDefined();
    expect(salvage(relocated({ kind: entryKindCode("membership") }))).toBeUndefined();
    expect(salvage(relocated({ segment: 0 }))).toBeUndefined();
    expect(salvage(relocated({ segment: bodySegmentRef(1) }))).toBeUndefined();
    expect(salvage(() => undefined, 99)).toBeUndefined();
  });
});

test("a repair request rejects data with the wrong checksum or length", () => {
  const { fixture, deps, bodyAt } = setUp();
  fixture.corrupt(bodyAt(3, 0));
  const repairer = new EntryRepairer({
    ...deps,
    wal: fixture.log,
    peers: fixture.peers(() => true),
  });
  repairer.salvage(logIndex(3), () => undefined);
  fixture.disk.run();
  const data = fixture.data.get(3) ?? new Uint8Array();
  const [request] = fixture.repairRequests;
  expect([data, data.slice().fill(7), data.slice(1)].map((each) => request?.isValid(each))).toEqual(
    [true, false, false],
  );
});

test("an entry that moved during the fetch is not written to its old location", () => {
  const { fixture, deps, bodyAt } = setUp();
  fixture.corrupt(bodyAt(3, 0));
  const location = fixture.map.locate(3);
  if (location === undefined) throw new Error("expected a location");
  const repairer = new EntryRepairer({
    ...deps,
    wal: fixture.log,
    peers: fixture.peers(() => true),
  });
  const before = fixture.disk.contents("wal/1").slice();
  for (const moved of [{ segment: 2 }, { position: 5_000 }]) {
    const results: (Uint8Array | undefined)[] = [];
    fixture.map.setLocation(3, location);
    repairer.fetch({ index: logIndex(3), location, isRequired: false }, (data) =>
      results.push(data),
    );
    fixture.map.setLocation(3, { ...location, ...moved });
    fixture.disk.run();
    expect(results).toEqual([fixture.data.get(3)]);
  }
  expect(fixture.disk.contents("wal/1")).toEqual(before);
});
