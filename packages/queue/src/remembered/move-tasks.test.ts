/** Tests the checkpoint encoding, the rate limiting and the bookkeeping of move tasks. */
import { ByteReader, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { ID_END } from "../ids.ts";
import { CLUSTER_TIME_END, MOVE_RATE_MAX, MOVE_TASKS_MAX } from "../limits.ts";
import {
  creditMax,
  MoveLedger,
  type MoveTask,
  type MoveTasks,
  nextStepOf,
  TASK_ID_BYTES,
} from "./move-tasks.ts";
import { MARK, UnitLedger } from "./units.ts";

function taskOf(changes: Partial<MoveTask> = {}): MoveTask {
  return {
    id: Uint8Array.from({ length: TASK_ID_BYTES }, (_, i) => i + 1),
    destination: 9,
    perSecond: 50,
    horizon: 100,
    toMove: 70,
    startedAt: 1_000,
    startedWall: 5_000_000,
    moved: 12,
    status: "running",
    failure: "none",
    steppedAt: 1_200,
    credit: 300,
    ...changes,
  };
}

/** Encodes the tasks, applies `change` to the bytes and loads them. Returns undefined if the unit is rejected. */
function reloaded(
  tasks: readonly MoveTask[],
  change: (bytes: Uint8Array) => Uint8Array = (bytes) => bytes,
): MoveTasks | undefined {
  const units = new UnitLedger();
  const ledger = new MoveLedger(units);
  for (const task of tasks) ledger.start(4, task);
  const bytes = change(units.bytesOf(must(ledger.of(4), "tasks")));
  const again = new MoveLedger(new UnitLedger());
  if (!again.load(4, new ByteReader(bytes))) return undefined;
  const loaded = must(again.of(4), "loaded tasks");
  expect(again.running).toEqual(loaded.running === undefined ? [] : [loaded]);
  expect(loaded.saved).toBe(true);
  return loaded;
}

describe("move tasks", () => {
  test("are the same when they are loaded", () => {
    const ended = taskOf({
      status: "failed",
      failure: "too-long",
      steppedAt: 1_000,
      destination: 0,
    });
    const tasks = [ended, taskOf({ status: "cancelled" }), taskOf()];
    expect(reloaded(tasks)?.tasks).toEqual(tasks);
    expect(reloaded([ended])?.tasks).toEqual([ended]);
  });

  test("are refused when a number is none that a task can have", () => {
    const most = {
      destination: ID_END - 1,
      perSecond: MOVE_RATE_MAX,
      startedAt: CLUSTER_TIME_END - 1,
      steppedAt: CLUSTER_TIME_END - 1,
    };
    const tasks: [Partial<MoveTask>, boolean][] = [
      [most, true],
      [{ perSecond: MOVE_RATE_MAX + 1 }, false],
      [{ startedAt: 1_201 }, false],
      [{ steppedAt: CLUSTER_TIME_END }, false],
      [{ credit: creditMax(taskOf()) }, true],
      [{ credit: creditMax(taskOf()) + 1 }, false],
      [{ status: "failed" }, false],
      [{ failure: "no-source" }, false],
    ];
    for (const [changes, isSound] of tasks) {
      expect([changes, reloaded([taskOf(changes)]) !== undefined]).toEqual([changes, isSound]);
    }
  });

  test("are refused when the bytes are others", () => {
    const put = (at: number, value: number) => (bytes: Uint8Array) => {
      const copy = bytes.slice();
      copy[at] = value;
      return copy;
    };
    // The status of the first task follows the version, the count, the id and seven numbers.
    const status = 2 + TASK_ID_BYTES + 6 + 4 + 5 * 6;
    const changes = {
      "another version": put(0, 2),
      "no task": () => Uint8Array.of(1, 0),
      "fewer than it says": put(1, 2),
      "more than it says": (bytes: Uint8Array) => Uint8Array.of(...bytes, 0),
      "no status": put(status, 4),
      "no failure": put(status + 1, 4),
    };
    for (const [what, change] of Object.entries(changes)) {
      expect([what, reloaded([taskOf()], change)]).toEqual([what, undefined]);
    }
    const many = (count: number) => (bytes: Uint8Array) => {
      const task = [...bytes.subarray(2)];
      return Uint8Array.of(1, count, ...Array<number[]>(count).fill(task).flat());
    };
    expect(reloaded([taskOf()], many(MOVE_TASKS_MAX))?.tasks).toHaveLength(MOVE_TASKS_MAX);
    expect(reloaded([taskOf()], many(MOVE_TASKS_MAX + 1))).toBeUndefined();
  });

  test("wait until their rate allows a message, and a tenth of a second at least", () => {
    const next = (perSecond: number, credit: number): number =>
      nextStepOf(taskOf({ perSecond, credit, steppedAt: 0 }));
    expect([next(1, 0), next(1, 999), next(3, 0), next(3, 1), next(0, 0)]).toEqual([
      1_000, 100, 334, 333, 100,
    ]);
    expect([next(1, 1_000), next(1, 1_001)]).toEqual([0, 0]);
    expect([1, 5, 6, 0].map((perSecond) => creditMax(taskOf({ perSecond })))).toEqual([
      1_000, 1_000, 1_200, 2_000_000,
    ]);
  });

  test("run in the order of their queues, one for each, and the newest few are known", () => {
    const units = new UnitLedger();
    const ledger = new MoveLedger(units);
    expect(ledger.nextStep()).toBeUndefined();
    for (const source of [10, 2, 7]) {
      ledger.start(source, taskOf({ steppedAt: source * 1_000, credit: 1_000 }));
    }
    const sources = (list: readonly MoveTasks[]): number[] => list.map(({ source }) => source);
    expect([sources(ledger.running), sources(ledger.all())]).toEqual([
      [2, 7, 10],
      [2, 7, 10],
    ]);
    expect(ledger.nextStep()).toBe(2_000);
    const two = must(ledger.of(2), "tasks");
    ledger.end(two, "failed", "queue-gone");
    ledger.end(two, "completed", "none");
    expect([two.tasks[0]?.status, two.tasks[0]?.failure]).toEqual(["failed", "queue-gone"]);
    expect([sources(ledger.running), ledger.nextStep()]).toEqual([[7, 10], 7_000]);
    ledger.remove(7);
    ledger.remove(7);
    expect([sources(ledger.running), sources(ledger.all())]).toEqual([[10], [2, 10]]);
    for (let n = 0; n < MOVE_TASKS_MAX; n++) {
      ledger.start(2, taskOf({ moved: n }));
      ledger.end(two, "completed", "none");
    }
    expect(two.tasks.map(({ moved }) => moved)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(two.find(taskOf().id)).toBe(two.tasks[0]);
    expect(two.find(taskOf().id.with(15, 0))).toBeUndefined();
  });

  test("are in the next checkpoint once they change", () => {
    const ledger = new MoveLedger(new UnitLedger());
    ledger.start(3, taskOf());
    const tasks = must(ledger.of(3), "tasks");
    for (const change of [() => ledger.touch(tasks), () => ledger.start(3, taskOf())]) {
      tasks.mark = MARK.clean;
      change();
      expect(tasks.mark).toBe(MARK.changed);
    }
  });
});
