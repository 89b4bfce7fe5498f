/** Tests the schedule registry with repeated and late commands. The machine is reloaded after every step. */

import { groupId, must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { checkpoint, Driver, entryOf, restored } from "../../../test/driver.ts";
import { encodeJobCommand } from "../../../test/job-driver.ts";
import {
  adoptSchedules,
  dropSchedules,
  settleRuns,
  storeRuns,
} from "../../../test/schedule-commands.ts";
import { MANUAL_RUNS_MAX } from "../../apply/schedules/runs.ts";
import { queueId } from "../../format/ids.ts";
import { SCHEDULE_BATCH_MAX } from "../../format/schedules/run-commands.ts";
import { PREVIOUS_MESSAGES_MAX } from "../../format/schedules/stored-schedule.ts";

const QUEUE = queueId(1);
const SCHEDULE = { queue: 1, name: "n" };

/** Group 0, which also stores the messages of queue 1. The queue has one schedule, whose next tick is at 1,000. */
class Registry extends Driver {
  readonly #units = new Map<number, Uint8Array>();

  constructor(level: number) {
    super(groupId(0), { level });
    this.run(
      [
        { op: "init", secret: 1 },
        { op: "raise", level },
        { op: "reserve", name: "q" },
        { op: "create", queue: 1, attributes: {} },
        { op: "confirm", queue: 1 },
      ],
      1_000,
    );
    this.step(encodeJobCommand({ op: "putSchedule", cron: "", everyMs: 1_000, ...SCHEDULE }));
    this.step(this.fire("advance", 0));
  }

  step(command: Uint8Array): unknown {
    const [outcome] = this.apply(entryOf(command, this.timeMs));
    checkpoint(this.machine, this.#units, { mode: "changed" });
    const loaded = restored(this.#units);
    expect(loaded.stateHash()).toBe(this.machine.stateHash());
    this.replace(loaded);
    return outcome;
  }

  fire(mode: "advance" | "send" | "manual", tickMs: number): Uint8Array {
    const version = this.machine.jobs.schedule(QUEUE, "n")?.version ?? 0;
    return encodeJobCommand({
      op: "fireSchedule",
      mode,
      version,
      tickMs,
      nextMs: tickMs + 1_000,
      ...SCHEDULE,
    });
  }

  offer(): Uint8Array {
    const { registry } = this.machine.jobs;
    const [lane] = registry.lanes.get(groupId(0)) ?? [];
    return storeRuns(registry.offers(must(lane, "a lane"), 0));
  }

  get dueTicks(): readonly number[] {
    return this.machine.jobs.dueSchedules(10_000, 10).map(({ nextTickMs }) => nextTickMs);
  }
}

test("a run is stored once, however often and however late it is offered", () => {
  const registry = new Registry(6);
  registry.step(registry.fire("send", 1_000));
  const first = registry.offer();
  for (const _ of [1, 2])
    expect(registry.step(first)).toMatchObject({ messages: [{ sequence: 1 }] });
  registry.step(settleRuns({ number: 1, result: 1 }));
  registry.step(registry.fire("send", 2_000));
  registry.step(settleRuns({ number: 1, result: 1 }));
  registry.step(registry.offer());
  expect(registry.step(first)).toMatchObject({ result: "stale" });
  expect(registry.machine.available(QUEUE)).toBe(2);
});

test("a schedule is not due while it has a pending tick", () => {
  const registry = new Registry(6);
  registry.step(registry.fire("send", 1_000));
  expect(registry.dueTicks).toEqual([]);
  expect(registry.step(registry.fire("send", 2_000))).toMatchObject({ reason: "not-as-expected" });
  registry.step(settleRuns({ number: 1, result: 1 }));
  expect(registry.dueTicks).toEqual([2_000]);
});

test("the pending manual runs of a queue are limited, and are offered in batches", () => {
  const registry = new Registry(6);
  const run = registry.fire("manual", 5);
  for (let count = 1; count < MANUAL_RUNS_MAX; count++)
    registry.apply(entryOf(run, registry.timeMs));
  expect(registry.step(run)).toMatchObject({ result: "moving" });
  expect(registry.step(run)).toMatchObject({ reason: "limit-reached" });
  registry.step(registry.offer());
  expect(registry.machine.available(QUEUE)).toBe(SCHEDULE_BATCH_MAX);
});

test("a late copy of a handover neither repeats a tick nor brings a deleted schedule back", () => {
  const registry = new Registry(5);
  const remove = encodeJobCommand({ op: "changeSchedule", action: "delete", ...SCHEDULE });
  registry.run([{ op: "raise", level: 6 }], registry.timeMs);
  expect(registry.step(remove)).toMatchObject({ reason: "wrong-state" });
  expect(registry.dueTicks).toEqual([]);
  const local = registry.machine.jobs.registry.localSchedules();
  const adoption = adoptSchedules(local);
  registry.step(adoption);
  registry.step(registry.fire("send", 1_000));
  registry.step(adoption);
  expect(registry.machine.jobs.schedule(QUEUE, "n")).toMatchObject({ nextTickMs: 2_000 });
  for (const command of [dropSchedules(local), adoptSchedules([]), remove, adoption])
    registry.step(command);
  expect(registry.machine.jobs.schedule(QUEUE, "n")).toBeUndefined();
});

test("a tick is checked against the last tick and the newest manual runs, until one is stored", () => {
  const registry = new Registry(6);
  registry.step(
    encodeJobCommand({ op: "putSchedule", cron: "", everyMs: 1_000, overlap: "skip", ...SCHEDULE }),
  );
  let number = 0;
  const run = (mode: "send" | "manual", tickMs: number): readonly number[] | undefined => {
    registry.step(registry.fire(mode, tickMs));
    const view = registry.machine.jobs.registry;
    const [lane] = view.lanes.get(groupId(0)) ?? [];
    const [offer] = view.offers(must(lane, "a lane"), 0);
    number += 1;
    registry.step(settleRuns({ number, result: number }));
    return offer?.previous;
  };
  run("send", 1_000);
  for (let count = 0; count < PREVIOUS_MESSAGES_MAX; count++) run("manual", 5);
  expect(run("send", 2_000)).toEqual([1, 3, 4, 5, 6, 7, 8, 9]);
  expect(run("send", 3_000)).toEqual([10]);
});
