/** Tests both sides of entry repair: serving a peer's request, and `EntryRepairer` fetching from peers. */
import { crc32 } from "node:zlib";
import { logIndex, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { EntryCache } from "../bodies/entry-cache.ts";
import type { EntryPlace } from "../bodies/entry-map.ts";
import { bodySegmentRef } from "../bodies/segment-ledger.ts";
import type { BodyRef } from "../store-types.ts";
import { body, Shelf } from "../testing/body-fixture.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { entryKindCode } from "../wal/placements.ts";
import { EntryMender } from "./entry-repair.ts";
import type { RepairResponse, RepairTarget } from "./repair-peers.ts";
import { makeLender } from "./repair-source.ts";

const COVERED = 2;

/** Creates four entries. The checkpoint covers the first two, and the last one is also cached. */
function setUp() {
  const shelf = new Shelf(crc32);
  const cache = new EntryCache(10_000);
  const refs = [0, 1, 2, 3].map((at) => shelf.add(1, at * 1_000, [body(at), body(at + 9)]));
  const data = shelf.data.get(4) ?? new Uint8Array();
  cache.push({ index: logIndex(4), term: term(1), kind: "commands", data });
  const { map, source } = shelf;
  const ports = { map, source, cache, framing: TOY_FRAMING, crc32, covered: () => COVERED };
  const serve = (wanted: RepairTarget): RepairResponse => {
    const answers: RepairResponse[] = [];
    makeLender(ports)(wanted, (lent) => answers.push(lent));
    shelf.disk.run();
    expect(answers.length).toBe(1);
    return answers[0];
  };
  const entry = (
    index: number,
    changes: { length?: number; crc?: number } = {},
  ): RepairResponse => {
    const bytes = shelf.data.get(index) ?? new Uint8Array();
    const { length } = bytes;
    const exact = { kind: "entry", entry: logIndex(index), length, crc: crc32(bytes) } as const;
    return serve({ ...exact, ...changes });
  };
  const bodyAt = (index: number, at: number): BodyRef => {
    const ref = refs[index - 1]?.[at];
    if (ref === undefined) throw new Error("a body");
    return ref;
  };
  const serveBody = (index: number, at: number): RepairResponse =>
    serve({ kind: "body", ...bodyAt(index, at) });
  return { shelf, ports, lend: serve, entry, bodyAt, lendBody: serveBody };
}

describe("serving an entry to a peer", () => {
  test("an entry is served from disk or cache only if its length and checksum match", () => {
    const { shelf, entry } = setUp();
    for (const index of [1, 3, 4]) {
      expect(entry(index)).toEqual(shelf.data.get(index));
      expect(entry(index, { crc: 5 })).toBeUndefined();
      expect(entry(index, { length: 5 })).toBeUndefined();
    }
    expect(entry(9)).toBeUndefined();
    // A cached entry is served without reading the disk.
    shelf.corrupt({ entry: logIndex(4), offset: 4 });
    expect(entry(4)).toEqual(shelf.data.get(4));
  });

  test("a corrupt entry is reported as lost unless the checkpoint covers it", () => {
    const { shelf, entry, bodyAt } = setUp();
    for (const index of [1, 2, 3]) shelf.corrupt(bodyAt(index, 0));
    expect([1, 2, 3].map((index) => entry(index))).toEqual([undefined, undefined, "lost"]);
  });

  test("an entry that is not yet durable or was moved to a body segment is not served", () => {
    const { shelf, entry } = setUp();
    const place = shelf.map.locate(3);
    if (place === undefined) throw new Error("expected a location");
    for (const segment of [0, bodySegmentRef(1)]) {
      shelf.map.setLocation(3, { ...place, segment });
      expect(entry(3)).toBeUndefined();
    }
  });
});

describe("serving a body to a peer", () => {
  test("an intact body is served even if a neighbour is corrupt", () => {
    const { shelf, bodyAt, lendBody: serveBody } = setUp();
    shelf.corrupt(bodyAt(1, 0));
    expect(serveBody(1, 0)).toBeUndefined();
    for (const [index, at] of [
      [1, 1],
      [3, 0],
      [4, 1],
    ] as const)
      expect(serveBody(index, at)).toEqual(shelf.record(bodyAt(index, at)));
  });

  test("a body is not served if it is unapplied, not yet durable or unreadable", () => {
    const { shelf, lend: serve, lendBody: serveBody, bodyAt } = setUp();
    const place = shelf.map.locate(3);
    if (place === undefined) throw new Error("expected a location");
    shelf.map.setLocation(3, { ...place, segment: 0 });
    expect(serveBody(3, 0)).toBeUndefined();
    shelf.disk.fault = () => ({ code: "io", message: "cable out" });
    expect(serveBody(1, 0)).toBeUndefined();
    shelf.disk.fault = undefined;
    // Entry 5 is in the log but not applied, so it could still be overwritten.
    shelf.map.setLocation(5, place);
    const { offset } = bodyAt(3, 0);
    const unknown = [5, 6, 5_000].map((index) =>
      serve({ kind: "body", entry: logIndex(index), offset }),
    );
    expect(unknown).toEqual([undefined, undefined, undefined]);
  });

  test("the only body of an entry is served", () => {
    const { shelf, lend: serve } = setUp();
    const [ref] = shelf.add(1, 9_000);
    if (ref === undefined) throw new Error("a body");
    expect(serve({ kind: "body", ...ref })).toEqual(shelf.record(ref));
  });
});

describe("EntryRepairer.salvage", () => {
  function salvage(others: boolean, harm: (shelf: Shelf, ref: BodyRef) => void, index = 3) {
    const { shelf, ports, bodyAt } = setUp();
    harm(shelf, bodyAt(index, 0));
    const copies = shelf.peers(() => others);
    const answers: (Uint8Array | undefined)[] = [];
    const mender = new EntryMender({ ...ports, wal: shelf.log, copies });
    mender.salvage(logIndex(index), (data) => answers.push(data));
    shelf.disk.run();
    expect(answers.length).toBe(1);
    const isRight = answers[0] !== undefined && crc32(answers[0]) === shelf.map.locate(index)?.crc;
    const asked = shelf.repairRequests.map(({ isRequired }) =>
      isRequired ? "required" : "optional",
    );
    const isMended = shelf.areRight([bodyAt(index, 0)])[0];
    return { isThere: answers[0] !== undefined, isRight, asked, isMended };
  }
  const corruptBody = (shelf: Shelf, ref: BodyRef): void => shelf.corrupt(ref);
  const corruptHeader = (shelf: Shelf, ref: BodyRef): void => {
    shelf.disk.contents("wal/1")[(shelf.map.locate(ref.entry)?.position ?? 0) + 1] = 9;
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
  ] as const)("%s", (_, others, harm, index, asked, isThere, isRight) => {
    const result = salvage(others, harm, index);
    expect(result).toEqual({ isThere, isRight, asked, isMended: isRight });
  });
});

describe("EntryRepairer.salvage without peers", () => {
  function salvage(change: (shelf: Shelf) => void, index = 3): Uint8Array | undefined {
    const { shelf, ports, bodyAt } = setUp();
    shelf.corrupt(bodyAt(3, 0));
    change(shelf);
    const answers: (Uint8Array | undefined)[] = [];
    const mender = new EntryMender({ ...ports, wal: shelf.log, copies: undefined });
    mender.salvage(logIndex(index), (data) => answers.push(data));
    shelf.disk.run();
    expect(answers.length).toBe(1);
    return answers[0];
  }
  const relocated =
    (change: Partial<EntryPlace>) =>
    ({ map }: Shelf): void => {
      const place = map.locate(3);
      if (place !== undefined) map.setLocation(3, { ...place, ...change });
    };

  test("without peers, only a commands entry in the WAL is returned with its corrupt bodies", () => {
    expect(salvage(() => undefined)).toBeDefined();
    expect(salvage(relocated({ kind: entryKindCode("membership") }))).toBeUndefined();
    expect(salvage(relocated({ segment: 0 }))).toBeUndefined();
    expect(salvage(relocated({ segment: bodySegmentRef(1) }))).toBeUndefined();
    expect(salvage(() => undefined, 99)).toBeUndefined();
  });
});

test("a repair request rejects data with the wrong checksum or length", () => {
  const { shelf, ports, bodyAt } = setUp();
  shelf.corrupt(bodyAt(3, 0));
  const mender = new EntryMender({ ...ports, wal: shelf.log, copies: shelf.peers(() => true) });
  mender.salvage(logIndex(3), () => undefined);
  shelf.disk.run();
  const data = shelf.data.get(3) ?? new Uint8Array();
  const [ask] = shelf.repairRequests;
  expect([data, data.slice().fill(7), data.slice(1)].map((each) => ask?.isValid(each))).toEqual([
    true,
    false,
    false,
  ]);
});

test("an entry that moved during the fetch is not written to its old location", () => {
  const { shelf, ports, bodyAt } = setUp();
  shelf.corrupt(bodyAt(3, 0));
  const place = shelf.map.locate(3);
  if (place === undefined) throw new Error("expected a location");
  const mender = new EntryMender({ ...ports, wal: shelf.log, copies: shelf.peers(() => true) });
  const before = shelf.disk.contents("wal/1").slice();
  for (const moved of [{ segment: 2 }, { position: 5_000 }]) {
    const answers: (Uint8Array | undefined)[] = [];
    shelf.map.setLocation(3, place);
    mender.fetch({ index: logIndex(3), place, isVital: false }, (data) => answers.push(data));
    shelf.map.setLocation(3, { ...place, ...moved });
    shelf.disk.run();
    expect(answers).toEqual([shelf.data.get(3)]);
  }
  expect(shelf.disk.contents("wal/1")).toEqual(before);
});
