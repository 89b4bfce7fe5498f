/** Tests the functions that inspect parts of a checkpoint without loading it: version detection and queue counts. */
import { groupId, LEVEL_MAX, logIndex } from "@kqueuey/base";
import { expect, test } from "vitest";
import { Driver } from "../../../test/driver.ts";
import { UNIT_KIND, unitKey } from "../../state/units/units.ts";
import { newerEntry, newerUnit } from "./newer-format.ts";
import { hasQueueCounts, readQueueCounts } from "./queue-counts.ts";

test("entries and units above the supported version are reported as newer", () => {
  // Update these when a unit gets a version that older builds cannot read.
  const newest = {
    header: LEVEL_MAX + 1,
    queue: 32,
    catalogue: 16,
    page: 8,
    requests: 1,
    moves: 7,
    fifo: 2,
  };
  for (const [name, supported] of Object.entries(newest)) {
    const kind = Object.entries(UNIT_KIND).find(([each]) => each === name)?.[1] ?? -1;
    const key = unitKey(kind, 5);
    expect(newerUnit(key, Uint8Array.of(supported))).toBeUndefined();
    const found = supported + 1;
    const what = `checkpoint unit ${key}`;
    expect(newerUnit(key, Uint8Array.of(found))).toEqual({ what, found, supported });
  }
  expect(newerEntry(logIndex(8), Uint8Array.of(LEVEL_MAX + 1))).toBeUndefined();
  expect(newerEntry(logIndex(8), Uint8Array.of(LEVEL_MAX + 2))).toEqual({
    what: "entry 8",
    found: LEVEL_MAX + 2,
    supported: LEVEL_MAX + 1,
  });
});

test("readQueueCounts reads each queue's name and message count from its unit", () => {
  const driver = new Driver(groupId(0));
  driver.run([
    { op: "create", queue: 3, attributes: {} },
    { op: "send", queue: 3, messages: [{ size: 1 }, { size: 1 }, { size: 1, delayMs: 900 }] },
    { op: "receive", queue: 3, limit: 1 },
    { op: "create", queue: 4, attributes: {} },
  ]);
  driver.machine.beginCheckpoint("full");
  const { units } = driver.machine.nextCheckpointUnits(100_000);
  const counted = units.filter(({ key }) => hasQueueCounts(key));
  expect(counted.map(({ key, bytes }) => readQueueCounts(key, bytes))).toEqual([
    { name: "q3", messages: 3 },
    { name: "q4", messages: 0 },
  ]);
  expect(readQueueCounts(unitKey(UNIT_KIND.queue, 3), Uint8Array.of(1, 2))).toBeUndefined();
});
