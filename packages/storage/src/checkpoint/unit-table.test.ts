/**
 * Compares `UnitTable`, the index of a checkpoint's contents, with a plain `Map` while random changes are applied
 * through `UnitDelta`.
 */
import { Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { UnitDelta, type UnitLocation, type UnitRows, UnitTable } from "./unit-table.ts";

describe("UnitTable", () => {
  const locationOf = (value: number): UnitLocation => ({
    file: value,
    position: value * 3,
    length: value * 5,
    crc: value * 7,
  });

  /** Returns the table's rows by key. */
  function rowsOf(rows: UnitRows): Map<number, UnitLocation> {
    const found = new Map<number, UnitLocation>();
    for (let row = 0; row < rows.size; row++) {
      expect(rows.fileAt(row)).toBe(rows.locationAt(row).file);
      found.set(rows.keyAt(row), rows.locationAt(row));
    }
    return found;
  }

  test("a unit table matches a model after each delta is applied", () => {
    const random = new Prng(1);
    const table = new UnitTable();
    const model = new Map<number, UnitLocation>();
    for (let round = 0; round < 40; round++) {
      const delta = new UnitDelta();
      const before = new Map(model);
      const frozen = table.freeze();
      for (let change = 0; change < 20; change++) {
        const key = random.between(0, 300) * 2 ** 40;
        const value = random.between(1, 999);
        if (random.chance(1, 3)) {
          delta.remove(key);
          model.delete(key);
        } else {
          delta.set(key, locationOf(value));
          model.set(key, locationOf(value));
        }
        expect(delta.hides(key)).toBe(true);
      }
      expect(delta.hides(1)).toBe(false);
      delta.applyTo(table);
      expect(rowsOf(table)).toEqual(model);
      expect(rowsOf(frozen), "frozen rows do not change").toEqual(before);
    }
    expect(table.size).toBeGreaterThan(128);
    for (const [key, at] of model) expect([table.has(key), table.get(key)]).toEqual([true, at]);
    for (let row = 0; row < table.size; row++)
      expect(table.lengthAt(row)).toBe(table.locationAt(row).length);
  });
});
