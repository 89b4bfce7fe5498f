/** Tests both sides of entry repair: serving a peer's request, and `EntryRepairer` fetching from peers. */
import { crc32 } from "node:zlib";
import { logIndex, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { Lent, Wanted } from "../copies.ts";
import type { BodyRef } from "../store-types.ts";
import { body, Shelf } from "../testing/shelf.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { entryKindCode } from "../wal/placements.ts";
import { EntryCache } from "./entry-cache.ts";
import type { EntryPlace } from "./entry-map.ts";
import { EntryMender } from "./entry-mender.ts";
import { makeLender } from "./lender.ts";
import { bodySegmentRef } from "./segment-ledger.ts";

const COVERED = 2;

/** Creates four entries. The checkpoint covers the first two, and the last one is also cached. */
function scene() {
  const shelf = new Shelf(crc32);
  const cache = new EntryCache(10_000);
  const refs = [0, 1, 2, 3].map((at) => shelf.add(1, at * 1_000, [body(at), body(at + 9)]));
  const data = shelf.data.get(4) ?? new Uint8Array();
  cache.push({ index: logIndex(4), term: term(1), kind: "commands", data });
  const { map, source } = shelf;
  const ports = { map, source, cache, framing: TOY_FRAMING, crc32, covered: () => COVERED };
  const lend = (wanted: Wanted): Lent => {
    const answers: Lent[] = [];
    makeLender(ports)(wanted, (lent) => answers.push(lent));
    shelf.disk.run();
    expect(answers.length).toBe(1);
    return answers[0];
  };
  const entry = (index: number, changes: { length?: number; crc?: number } = {}): Lent => {
    const bytes = shelf.data.get(index) ?? new Uint8Array();
    const { length } = bytes;
    const exact = { kind: "entry", entry: logIndex(index), length, crc: crc32(bytes) } as const;
    return lend({ ...exact, ...changes });
  };
  const bodyAt = (index: number, at: number): BodyRef => {
    const ref = refs[index - 1]?.[at];
    if (ref === undefined) throw new Error("a body");
    return ref;
  };
  const lendBody = (index: number, at: number): Lent =>
    lend({ kind: "body", ...bodyAt(index, at) });
  return { shelf, ports, lend, entry, bodyAt, lendBody };
}

describe("a replica that lacks an entry", () => {
  test("is given it from the disk or from memory, and no other of the same index", () => {
    const { shelf, entry } = scene();
    for (const index of [1, 3, 4]) {
      expect(entry(index)).toEqual(shelf.data.get(index));
      expect(entry(index, { crc: 5 })).toBeUndefined();
      expect(entry(index, { length: 5 })).toBeUndefined();
    }
    expect(entry(9)).toBeUndefined();
    // A cached entry is served without reading the disk.
    shelf.damage({ entry: logIndex(4), offset: 4 });
    expect(entry(4)).toEqual(shelf.data.get(4));
  });

  test("is told that it is lost here too, unless a snapshot can take its place", () => {
    const { shelf, entry, bodyAt } = scene();
    for (const index of [1, 2, 3]) shelf.damage(bodyAt(index, 0));
    expect([1, 2, 3].map((index) => entry(index))).toEqual([undefined, undefined, "lost"]);
  });

  test("gets nothing from what is not on the disk yet, or was moved", () => {
    const { shelf, entry } = scene();
    const place = shelf.map.locate(3);
    if (place === undefined) throw new Error("a place");
    for (const segment of [0, bodySegmentRef(1)]) {
      shelf.map.place(3, { ...place, segment });
      expect(entry(3)).toBeUndefined();
    }
  });
});

describe("a replica that lacks a body", () => {
  test("is given it, damaged neighbours or not", () => {
    const { shelf, bodyAt, lendBody } = scene();
    shelf.damage(bodyAt(1, 0));
    expect(lendBody(1, 0)).toBeUndefined();
    for (const [index, at] of [
      [1, 1],
      [3, 0],
      [4, 1],
    ] as const)
      expect(lendBody(index, at)).toEqual(shelf.record(bodyAt(index, at)));
  });

  test("gets none of what was not applied, is not on the disk yet or can't be read", () => {
    const { shelf, lend, lendBody, bodyAt } = scene();
    const place = shelf.map.locate(3);
    if (place === undefined) throw new Error("a place");
    shelf.map.place(3, { ...place, segment: 0 });
    expect(lendBody(3, 0)).toBeUndefined();
    shelf.disk.fault = () => ({ code: "io", message: "cable out" });
    expect(lendBody(1, 0)).toBeUndefined();
    shelf.disk.fault = undefined;
    // Entry 5 is in the log but not applied, so it could still be overwritten.
    shelf.map.place(5, place);
    const { offset } = bodyAt(3, 0);
    const unknown = [5, 6, 5_000].map((index) =>
      lend({ kind: "body", entry: logIndex(index), offset }),
    );
    expect(unknown).toEqual([undefined, undefined, undefined]);
  });

  test("is given the only one of its entry", () => {
    const { shelf, lend } = scene();
    const [ref] = shelf.add(1, 9_000);
    if (ref === undefined) throw new Error("a body");
    expect(lend({ kind: "body", ...ref })).toEqual(shelf.record(ref));
  });
});

describe("an entry of the log", () => {
  function salvage(others: boolean, harm: (shelf: Shelf, ref: BodyRef) => void, index = 3) {
    const { shelf, ports, bodyAt } = scene();
    harm(shelf, bodyAt(index, 0));
    const copies = shelf.copies(() => others);
    const answers: (Uint8Array | undefined)[] = [];
    const mender = new EntryMender({ ...ports, wal: shelf.log, copies });
    mender.salvage(logIndex(index), (data) => answers.push(data));
    shelf.disk.run();
    expect(answers.length).toBe(1);
    const isRight = answers[0] !== undefined && crc32(answers[0]) === shelf.map.locate(index)?.crc;
    const asked = shelf.asked.map(({ isVital }) => (isVital ? "vital" : "wanted"));
    const isMended = shelf.areRight([bodyAt(index, 0)])[0];
    return { isThere: answers[0] !== undefined, isRight, asked, isMended };
  }
  const hurtBody = (shelf: Shelf, ref: BodyRef): void => shelf.damage(ref);
  const hurtHead = (shelf: Shelf, ref: BodyRef): void => {
    shelf.disk.contents("wal/1")[(shelf.map.locate(ref.entry)?.position ?? 0) + 1] = 9;
  };

  test.each([
    ["is read if it is whole", true, () => undefined, 3, [], true, true],
    ["is got back from others", true, hurtBody, 3, ["wanted"], true, true],
    ["is taken as it is if only bodies are damaged", false, hurtBody, 3, ["wanted"], true, false],
    ["is vital if the state needs it", true, hurtHead, 3, ["vital"], true, true],
    ["is not vital if the checkpoint has it", true, hurtHead, 2, ["wanted"], true, true],
    ["is given up when nobody has it", false, hurtHead, 3, ["vital"], false, false],
  ] as const)("%s", (_, others, harm, index, asked, isThere, isRight) => {
    const result = salvage(others, harm, index);
    expect(result).toEqual({ isThere, isRight, asked, isMended: isRight });
  });
});

describe("an entry of the log that nobody else has", () => {
  function salvage(change: (shelf: Shelf) => void, index = 3): Uint8Array | undefined {
    const { shelf, ports, bodyAt } = scene();
    shelf.damage(bodyAt(3, 0));
    change(shelf);
    const answers: (Uint8Array | undefined)[] = [];
    const mender = new EntryMender({ ...ports, wal: shelf.log, copies: undefined });
    mender.salvage(logIndex(index), (data) => answers.push(data));
    shelf.disk.run();
    expect(answers.length).toBe(1);
    return answers[0];
  }
  const placed =
    (change: Partial<EntryPlace>) =>
    ({ map }: Shelf): void => {
      const place = map.locate(3);
      if (place !== undefined) map.place(3, { ...place, ...change });
    };

  test("is taken as it is where there are no others, if it is there and brings commands", () => {
    expect(salvage(() => undefined)).toBeDefined();
    expect(salvage(placed({ kind: entryKindCode("membership") }))).toBeUndefined();
    expect(salvage(placed({ segment: 0 }))).toBeUndefined();
    expect(salvage(placed({ segment: bodySegmentRef(1) }))).toBeUndefined();
    expect(salvage(() => undefined, 99)).toBeUndefined();
  });
});

test("other data of the same length is not taken for an entry's", () => {
  const { shelf, ports, bodyAt } = scene();
  shelf.damage(bodyAt(3, 0));
  const mender = new EntryMender({ ...ports, wal: shelf.log, copies: shelf.copies(() => true) });
  mender.salvage(logIndex(3), () => undefined);
  shelf.disk.run();
  const data = shelf.data.get(3) ?? new Uint8Array();
  const [ask] = shelf.asked;
  expect([data, data.slice().fill(7), data.slice(1)].map((each) => ask?.isRight(each))).toEqual([
    true,
    false,
    false,
  ]);
});

test("an entry that got another place while others were asked is not written to its old one", () => {
  const { shelf, ports, bodyAt } = scene();
  shelf.damage(bodyAt(3, 0));
  const place = shelf.map.locate(3);
  if (place === undefined) throw new Error("a place");
  const mender = new EntryMender({ ...ports, wal: shelf.log, copies: shelf.copies(() => true) });
  const before = shelf.disk.contents("wal/1").slice();
  for (const moved of [{ segment: 2 }, { position: 5_000 }]) {
    const answers: (Uint8Array | undefined)[] = [];
    shelf.map.place(3, place);
    mender.fetch({ index: logIndex(3), place, isVital: false }, (data) => answers.push(data));
    shelf.map.place(3, { ...place, ...moved });
    shelf.disk.run();
    expect(answers).toEqual([shelf.data.get(3)]);
  }
  expect(shelf.disk.contents("wal/1")).toEqual(before);
});
