/** Tests the checkpoint encoding, the rate limiting and the bookkeeping of move tasks. */

import { ByteReader, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { ID_END, TASK_ID_BYTES } from "../../format/ids.ts";
import { CLUSTER_TIME_END, MOVE_RATE_MAX, MOVE_TASKS_MAX } from "../../format/limits.ts";
import { MARK, UnitTracker } from "../units/units.ts";
import {
  creditMax,
  type MoveTask,
  type MoveTasks,
  MoveTaskTable,
  nextStepOf,
} from "./move-tasks.ts";

function taskOf(changes: Partial<MoveTask> = {}): MoveTask {
  return {
    id: Uint8Array.from({ length: TASK_ID_BYTES }, (_, i) => i + 1),
    destination: 9,
    perSecond: 50,
    shares: 1,
    horizon: 100,
    toMove: 70,
    startedAt: 1_000,
    startedWall: 5_000_000,
    moved: 12,
    status: "running",
    failure: "none",
    steppedAt: 1_200,
    credit: 300,
    rooms: new Map(),
    awaited: 0,
    ...changes,
  };
}

/** Encodes the tasks, applies `change` to the bytes and loads them. Returns undefined if the unit is rejected. */
function reloaded(
  tasks: readonly MoveTask[],
  change: (bytes: Uint8Array) => Uint8Array = (bytes) => bytes,
): MoveTasks | undefined {
  const units = new UnitTracker();
  const table = new MoveTaskTable(units);
  for (const task of tasks) table.start(4, task);
  const bytes = change(units.bytesOf(must(table.of(4), "tasks")));
  const target = new MoveTaskTable(new UnitTracker());
  if (!target.load(4, new ByteReader(bytes))) return undefined;
  const loaded = must(target.of(4), "loaded tasks");
  expect(target.running).toEqual(loaded.running === undefined ? [] : [loaded]);
  expect(loaded.saved).toBe(true);
  return loaded;
}

describe("move tasks", () => {
  test("move tasks round-trip through a checkpoint unit", () => {
    const ended = taskOf({
      status: "failed",
      failure: "too-long",
      steppedAt: 1_000,
      destination: 0,
    });
    const tasks = [ended, taskOf({ status: "cancelled" }), taskOf()];
    expect(reloaded(tasks)?.tasks).toEqual(tasks);
    const redrive = taskOf({ subscribedQueues: new Map([[10, 3]]) });
    expect(reloaded([ended, redrive])?.tasks).toEqual([ended, redrive]);
    expect(reloaded([ended])?.tasks).toEqual([ended]);
  });

  test("a checkpoint unit with an out-of-range or inconsistent task field is rejected", () => {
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
    for (const [changes, isValid] of tasks) {
      expect([changes, reloaded([taskOf(changes)]) !== undefined]).toEqual([changes, isValid]);
    }
  });

  test("a structurally malformed checkpoint unit of move tasks is rejected", () => {
    const put = (at: number, value: number) => (bytes: Uint8Array) => {
      const copy = bytes.slice();
      copy[at] = value;
      return copy;
    };
    // The status of the first task follows the version, the count, the id and seven numbers.
    const status = 2 + TASK_ID_BYTES + 6 + 4 + 5 * 6;
    const changes = {
      "unknown version": put(0, 2),
      "no tasks": () => Uint8Array.of(1, 0),
      "fewer tasks than the count": put(1, 2),
      "trailing bytes": (bytes: Uint8Array) => Uint8Array.of(...bytes, 0),
      "unknown status": put(status, 4),
      "unknown failure": put(status + 1, 4),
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

  test("a task that has reached its rate limit waits until it may move one message, and at least 100 ms", () => {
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

  test("running tasks are ordered by queue id, and each queue keeps its ten newest tasks", () => {
    const units = new UnitTracker();
    const table = new MoveTaskTable(units);
    expect(table.nextStep()).toBeUndefined();
    for (const source of [10, 2, 7]) {
      table.start(source, taskOf({ steppedAt: source * 1_000, credit: 1_000 }));
    }
    const sources = (list: readonly MoveTasks[]): number[] => list.map(({ source }) => source);
    expect([sources(table.running), sources(table.all())]).toEqual([
      [2, 7, 10],
      [2, 7, 10],
    ]);
    expect(table.nextStep()).toBe(2_000);
    const two = must(table.of(2), "tasks");
    table.end(two, "failed", "queue-gone");
    table.end(two, "completed", "none");
    expect([two.tasks[0]?.status, two.tasks[0]?.failure]).toEqual(["failed", "queue-gone"]);
    expect([sources(table.running), table.nextStep()]).toEqual([[7, 10], 7_000]);
    table.remove(7);
    table.remove(7);
    expect([sources(table.running), sources(table.all())]).toEqual([[10], [2, 10]]);
    for (let n = 0; n < MOVE_TASKS_MAX; n++) {
      table.start(2, taskOf({ moved: n }));
      table.end(two, "completed", "none");
    }
    expect(two.tasks.map(({ moved }) => moved)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(two.find(taskOf().id)).toBe(two.tasks[0]);
    expect(two.find(taskOf().id.with(15, 0))).toBeUndefined();
  });

  test("touching or starting a task marks it for the next checkpoint", () => {
    const table = new MoveTaskTable(new UnitTracker());
    table.start(3, taskOf());
    const tasks = must(table.of(3), "tasks");
    for (const change of [() => table.touch(tasks), () => table.start(3, taskOf())]) {
      tasks.mark = MARK.clean;
      change();
      expect(tasks.mark).toBe(MARK.changed);
    }
  });
});
