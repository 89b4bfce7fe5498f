/** Tests the listing, the checkpointing and the loading of catalogue entries. */
import { ByteReader, ByteWriter, groupId, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { queueId } from "../../format/ids.ts";
import { DEFAULT_ATTRIBUTES } from "../../format/queues/attributes.ts";
import { MARK, type Unit, UnitTracker } from "../units/units.ts";
import { Catalogue, type CatalogueEntry, type CatalogueRecord } from "./catalogue.ts";

const CREATION = {
  attributes: { ...DEFAULT_ATTRIBUTES, delayMs: 5_000 },
  extra: new Map([["Policy", "all"]]),
  tags: new Map([["team", "a"]]),
};
const NAMES = ["-", "a", "a-1", "a-2", "ab", "b", "b-1", "/one", "/two", "0", "Z"];

function reserve(catalogue: Catalogue, name: string): CatalogueRecord {
  return catalogue.reserve({ name, group: groupId(7), creation: CREATION });
}

function unitsOf(catalogue: Catalogue): [number, Uint8Array][] {
  const tracker = new UnitTracker();
  return [...catalogue.units()].map((unit) => [unit.key, tracker.bytesOf(unit)]);
}

function namesOf(entries: readonly CatalogueEntry[]): string[] {
  return entries.map(({ name }) => name);
}

function load(catalogue: Catalogue, id: number, bytes: Uint8Array): boolean {
  return catalogue.load(queueId(id), new ByteReader(bytes));
}

/** The reference implementation of `Catalogue.list` over the active names. */
function expected(
  names: readonly string[],
  { prefix, after, limit }: { prefix: string; after: string; limit: number },
): string[] {
  const fit = names.filter((name) => name.startsWith(prefix) && name > after);
  return fit
    .filter((name) => prefix !== "" || !name.startsWith("/"))
    .sort()
    .slice(0, limit);
}

describe("the catalogue", () => {
  test.each([1, 2, 3])(
    "list returns the active entries in name order, also after a reload (seed %i)",
    (seed) => {
      const random = new Prng(seed);
      const units = new UnitTracker();
      let catalogue = new Catalogue(units);
      const records = new Map<string, CatalogueRecord>();
      for (let step = 0; step < 150; step++) {
        const name = random.pick(NAMES);
        const record = records.get(name);
        if (record === undefined) records.set(name, reserve(catalogue, name));
        else if (record.state === "reserved") catalogue.setState(record, "active");
        else if (record.state === "active") {
          if (random.chance(1, 3)) catalogue.setState(record, "deleting");
        } else {
          catalogue.remove(record);
          records.delete(name);
        }
        const all = [...records.values()];
        const active = namesOf(all.filter(({ state }) => state === "active"));
        const options = {
          prefix: random.pick(["", "", "a", "a-", "/", "x"]),
          after: random.pick(["", ...NAMES]),
          limit: random.between(0, 4),
        };
        expect(namesOf(catalogue.list(options))).toEqual(expected(active, options));
        const open = all.filter(({ state }) => state !== "active");
        open.sort((a, b) => a.queueId - b.queueId);
        expect(namesOf(catalogue.unfinished(3))).toEqual(namesOf(open.slice(0, 3)));
        expect([catalogue.size, catalogue.byName(name)]).toEqual([all.length, records.get(name)]);
        if (step !== 75) continue;
        const reloaded = new Catalogue(units);
        for (const [key, bytes] of unitsOf(catalogue).reverse()) {
          expect(load(reloaded, Math.floor(key / 8), bytes)).toBe(true);
        }
        expect(unitsOf(reloaded)).toEqual(unitsOf(catalogue));
        reloaded.nextQueueId = catalogue.nextQueueId;
        catalogue = reloaded;
        for (const each of records.keys()) {
          const loaded = catalogue.byName(each);
          if (loaded !== undefined) records.set(each, loaded);
        }
      }
    },
  );

  test("queue ids are never reused, and every change appears in the next checkpoint", () => {
    const units = new UnitTracker();
    const catalogue = new Catalogue(units);
    const header: Unit = { key: 0, mark: MARK.clean, position: 0, saved: false, encode: () => {} };
    const changes = (): number[][] => {
      units.begin(undefined, header);
      const part = units.next(100_000);
      units.end(true);
      return [part.units.slice(1).map(({ key }) => key), [...part.removed]];
    };
    const first = reserve(catalogue, "q");
    expect([first.queueId, first.placement, first.group]).toEqual([1, 1, 7]);
    expect(changes()).toEqual([[10], []]);
    catalogue.setState(first, "active");
    expect([changes(), first.creation]).toEqual([[[10], []], undefined]);
    catalogue.remove(first);
    expect(changes()).toEqual([[], [10]]);
    expect(reserve(catalogue, "q").queueId).toBe(2);

    const loaded = new Catalogue(units);
    const [[, bytes = new Uint8Array()] = []] = unitsOf(catalogue);
    expect([load(loaded, 5, bytes), changes()]).toEqual([true, [[18], []]]);
    const record = loaded.byId(queueId(5));
    if (record !== undefined) loaded.remove(record);
    expect(changes()).toEqual([[], [42]]);
  });

  test("malformed and duplicate catalogue units are rejected", () => {
    const catalogue = new Catalogue(new UnitTracker());
    const good = reserve(catalogue, "q");
    const [[, bytes = new Uint8Array()] = []] = unitsOf(catalogue);
    catalogue.setState(good, "active");
    const [[, active = new Uint8Array()] = []] = unitsOf(catalogue);
    // The state and the creation flag follow the version, a one-letter name, the group and the placement.
    const [state, follows] = [9, 10];
    const changed = (from: Uint8Array, at: number, value: number): Uint8Array => {
      const copy = from.slice();
      copy[at] = value;
      return copy;
    };
    const removal = new ByteWriter();
    removal.raw(active.subarray(0, state));
    for (const byte of [0, 1, 0, 1, 0, 1, 65, 0, 0, 0]) removal.u8(byte);
    const bad = {
      "unknown version": changed(bytes, 0, 2),
      "unknown state": changed(bytes, state, 3),
      "active with creation settings": changed(bytes, state, 1),
      "reserved without creation settings": changed(active, state, 0),
      "invalid creation flag": changed(bytes, follows, 2),
      cut: bytes.slice(0, -1),
      longer: Uint8Array.of(...active, 0),
      "text removal in the creation settings": removal.take(),
    };
    const empty = (): Catalogue => new Catalogue(new UnitTracker());
    for (const [what, unit] of Object.entries(bad)) {
      const other = empty();
      expect([what, load(other, 1, unit), other.size]).toEqual([what, false, 0]);
    }
    const full = empty();
    expect([load(full, 1, bytes), load(full, 2, bytes)]).toEqual([true, false]);
    expect([load(full, 1, changed(bytes, 2, 65)), load(full, 2, changed(bytes, 2, 65))]).toEqual([
      false,
      true,
    ]);
  });
});
