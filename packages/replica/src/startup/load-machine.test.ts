/** Tests `loadMachine`, which loads a checkpoint into a queue state machine. */
import { groupId, type LogIndex, logIndex, term } from "@kqueuey/base";
import { type CheckpointUnit, queueId } from "@kqueuey/queue";
import type { CheckpointMeta, StoreFailure } from "@kqueuey/storage";
import { expect, test } from "vitest";
import { creationOf, ManualLog, sendOf } from "../testing/manual-log.ts";
import { loadMachine } from "./open-replica.ts";

const QUEUE = queueId(1);
const META: CheckpointMeta = {
  index: logIndex(2),
  term: term(1),
  membership: new Uint8Array(0),
  hardState: undefined,
};

/** Returns the checkpoint units (the separately encoded parts of the state) of a queue with one message. */
function unitsOfOne(): readonly CheckpointUnit[] {
  const log = new ManualLog();
  log.write(creationOf(QUEUE, "orders"), sendOf(QUEUE, ["one"]));
  const { machine } = log;
  machine.beginCheckpoint("full");
  const { units, done } = machine.nextCheckpointUnits(1_000_000);
  expect(done).toBe(true);
  return units;
}

/** Loads these units and returns the results and the calls that the store received. */
function load(
  units: readonly CheckpointUnit[] | undefined,
  failure?: StoreFailure,
): {
  readonly loaded: Parameters<Parameters<typeof loadMachine>[1]>[0][];
  readonly calls: string[];
} {
  const calls: string[] = [];
  const loaded: Parameters<Parameters<typeof loadMachine>[1]>[0][] = [];
  const store = {
    group: groupId(0),
    latestCheckpoint: () => (units === undefined ? undefined : META),
    loadCheckpoint: (
      visit: (unit: CheckpointUnit) => void,
      done: Parameters<Parameters<typeof loadMachine>[0]["loadCheckpoint"]>[1],
    ) => {
      for (const unit of units ?? []) visit(unit);
      done(failure === undefined ? { ok: true, value: META } : { ok: false, failure });
    },
    setLive: (entry: LogIndex, count: number) => calls.push(`${count} of ${entry} live`),
    finishRestore: () => calls.push("restore finished"),
  };
  loadMachine(store, (result) => loaded.push(result));
  return { loaded, calls };
}

test("a store without a checkpoint yields an empty state machine", () => {
  const { loaded, calls } = load(undefined);
  expect([loaded.length, calls]).toEqual([1, ["restore finished"]]);
  expect(loaded[0]).toMatchObject({ meta: undefined, machine: { appliedIndex: 0 } });
});

test("loading a checkpoint restores the state and reports the live bodies to the store", () => {
  const { loaded, calls } = load(unitsOfOne());
  expect(calls).toEqual(["1 of 2 live", "restore finished"]);
  const [result] = loaded;
  if (result === undefined || !("machine" in result)) throw new Error("expected a state machine");
  expect(result.meta).toBe(META);
  expect(result.machine.describe(QUEUE)).toMatchObject({ name: "orders", available: 1 });
});

test("a corrupt, a newer and an unloadable checkpoint each give a distinct failure", () => {
  const units = unitsOfOne();
  const [first, ...others] = units;
  if (first === undefined) throw new Error("a checkpoint has units");
  const failure: StoreFailure = { code: "damaged", message: "a unit" };
  const later = { ...first, bytes: first.bytes.with(0, 200) };
  const cut = { ...first, bytes: first.bytes.slice(0, 3) };
  const found = [
    load(units, failure),
    load([later, ...others]),
    load([...others, later, cut]),
    load([cut, ...others]),
    load([]),
  ];
  expect(found.map(({ loaded }) => loaded)).toMatchObject([
    [failure],
    [{ code: "newer-format", newer: { found: 200 } }],
    [{ code: "newer-format" }],
    [{ code: "io", message: expect.stringContaining("nothing was changed") }],
    [
      {
        code: "io",
        message: expect.stringContaining("has valid checksums, but this version cannot load it"),
      },
    ],
  ]);
  expect(found.flatMap(({ calls }) => calls)).toEqual([]);
});
