/**
 * Tests how `Generation`, which tracks a group's checkpoint directory, numbers and deletes the page files that hold
 * checkpoint data.
 */
import { groupId, logIndex, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { MemoryDisk } from "../testing/memory-disk.ts";
import { Generation } from "./generation.ts";
import { UnitDelta, UnitTable } from "./unit-table.ts";

const META = {
  index: logIndex(9),
  term: term(2),
  membership: Uint8Array.of(1),
  hardState: undefined,
};

/** Creates a generation whose manifest has one 100-byte unit in each of these page files. */
function adopted(...files: readonly number[]): Generation {
  const generation = new Generation({ group: groupId(3), number: 7 });
  const machineUnits = new UnitTable();
  for (const file of files) machineUnits.set(file, { file, position: 16, length: 100, crc: 0 });
  generation.adopt({
    ...{ sequence: 4, meta: META, bodySegments: [] },
    pageFiles: files.map((number) => ({ number, bytes: 116 })),
    ...{ machineUnits, mapUnits: new UnitTable() },
  });
  return generation;
}

describe("Generation", () => {
  test("page file numbers are never reused", () => {
    expect(new Generation({ group: groupId(3), number: 7 }).takePageNumber()).toBe(1);
    const generation = adopted(2, 6, 5);
    expect([generation.takePageNumber(), generation.takePageNumber()]).toEqual([7, 8]);
  });

  test("a page file is deleted exactly once after the manifest stops referencing it", () => {
    const generation = adopted(1, 2);
    const disk = new MemoryDisk();
    const removed: string[] = [];
    disk.fault = (request, path) => {
      removed.push(`${request} ${path}`);
      return undefined;
    };
    const machine = new UnitDelta();
    machine.remove(1);
    const next = { sequence: 5, meta: META };
    generation.publish(next, [{ number: 2, bytes: 116 }], { machine, map: new UnitDelta() });
    for (let time = 0; time < 2; time++) generation.collect(disk);
    disk.run();
    expect(removed).toEqual([`remove ${generation.pagePath(1)}`]);
    expect(generation.pageFiles()).toEqual([{ number: 2, bytes: 116 }]);
  });
});
