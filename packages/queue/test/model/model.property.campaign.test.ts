/**
 * Compares the machine with the reference model after every entry of random histories, and checks that the comparison
 * detects injected deviations.
 */

import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { LEVEL_MAX } from "../../src/format/limits.ts";
import type { TestCommand } from "../commands.ts";
import { type Driver, driverAtLevel, type PlainOutcome, withMoreTokens } from "../driver.ts";
import { type DrawnEntry, histories, runs, Scenario } from "../scenario.ts";
import { Model } from "./model.ts";

/** Removes the body offsets, which the model does not track. */
function comparable(outcome: PlainOutcome): PlainOutcome {
  const { offsets: _, ...rest } = outcome;
  return rest;
}

interface EntryInput {
  readonly commands: readonly TestCommand[];
  readonly timeMs: number;
  readonly wallMs: number;
}

/**
 * Runs a history on the machine and the model and describes the first difference. `mutate` may alter the machine's
 * input.
 */
function firstDifference(
  history: readonly DrawnEntry[],
  mutate: (input: EntryInput) => EntryInput = (input) => input,
  level: number = LEVEL_MAX,
): string | undefined {
  const scenario = new Scenario();
  const driver = driverAtLevel(level);
  const model = new Model(level);
  for (let i = -1; i < history.length; i++) {
    const entry = history[i];
    const commands = entry === undefined ? scenario.begin() : scenario.read(entry);
    const { timeMs } = scenario;
    const wallMs = entry === undefined ? timeMs : scenario.wallMs(entry);
    if (entry !== undefined) skipTokens(entry, scenario.queueOf(entry), { driver, model });
    const expected = model.apply(commands, timeMs, wallMs);
    const input = mutate({ commands, timeMs, wallMs });
    const actual = driver.run(input.commands, input.timeMs, input.wallMs).map(comparable);
    scenario.learn(expected);
    const difference =
      differ("outcomes", actual, expected) ??
      differ("counters", counters(driver, model), modelCounters(model)) ??
      differ("move tasks", moveTasks(driver, model), modelMoveTasks(model)) ??
      driver.machine.checkInvariants();
    if (difference !== undefined) return `entry ${i}: ${difference}`;
  }
  while (driver.machine.sweep(100)) driver.countBodies();
  driver.countBodies();
  const sorted = (bodies: Map<number, number>) => [...bodies].sort(([a], [b]) => a - b);
  const live = new Map<number, number>();
  driver.machine.forEachLiveBody((index, count) => live.set(index, (live.get(index) ?? 0) + count));
  return (
    differ("bodies", sorted(driver.bodies), sorted(model.bodies())) ??
    differ("live bodies", sorted(live), sorted(model.bodies()))
  );
}

/** Simulates days of receives by restoring the machine with an advanced token counter. */
function skipTokens(
  entry: DrawnEntry,
  queue: number,
  on: { readonly driver: Driver; readonly model: Model },
): void {
  if (entry.tokens === 0 || !on.model.queues.has(queue)) return;
  on.model.skipTokens(queue, entry.tokens);
  on.driver.replace(withMoreTokens(on.driver.machine, queue, entry.tokens));
}

function counters(driver: Driver, model: Model): unknown {
  return [...model.queues.keys()].map((id) => {
    const view = driver.machine.describe(id as never);
    if (view === undefined) return undefined;
    const { available, inFlight, delayed, outbox, noisyGroups, availableQuiet } = view;
    return { available, inFlight, delayed, outbox, noisyGroups, availableQuiet };
  });
}

function moveTasks(driver: Driver, model: Model): unknown {
  return [...model.queues.keys()].map((id) =>
    driver.machine.moveTasks(id as never)?.map(({ taskId, status, failure, moved }) => ({
      task: taskId[0],
      status: failure === "none" ? status : `${status} ${failure}`,
      moved,
    })),
  );
}

function modelMoveTasks(model: Model): unknown {
  return [...model.queues.keys()].map((id) => model.tasks(id));
}

function modelCounters(model: Model): unknown {
  return [...model.queues.keys()].map((id) => model.counters(id));
}

function differ(what: string, actual: unknown, expected: unknown): string | undefined {
  const a = JSON.stringify(actual);
  const e = JSON.stringify(expected);
  return a === e ? undefined : `${what}\n  machine ${a}\n  model   ${e}`;
}

describe("the machine compared with the reference model", () => {
  it("the machine and the model have equal outcomes and counters after every entry", () => {
    fc.assert(
      fc.property(histories(60), (history) => {
        expect(firstDifference(history)).toBeUndefined();
      }),
      { numRuns: runs(150) },
    );
  });

  it("the machine replays a log of feature level 1 as the model does", () => {
    fc.assert(
      fc.property(histories(60), (history) => {
        expect(firstDifference(history, undefined, 1)).toBeUndefined();
      }),
      { numRuns: runs(40) },
    );
  });

  /** Whether random histories reveal a difference when the machine's input is altered by `mutate`. */
  function isDetected(mutate: (input: EntryInput) => EntryInput): boolean {
    const property = fc.property(histories(60), (history) => {
      return firstDifference(history, mutate) === undefined;
    });
    return fc.check(property, { numRuns: runs(400), endOnFailure: true }).failed;
  }

  it("the comparison detects a clock that is off by one millisecond", () => {
    expect(isDetected((input) => ({ ...input, timeMs: input.timeMs - 1 }))).toBe(true);
  });

  it("the comparison detects an undone receive that keeps its receive count", () => {
    const keepCount = (command: TestCommand): TestCommand =>
      command.op === "undelivered" ? { ...command, op: "release" } : command;
    expect(isDetected((input) => ({ ...input, commands: input.commands.map(keepCount) }))).toBe(
      true,
    );
  });

  it("the comparison detects a retry that is executed twice", () => {
    const dropId = ({ id: _, ...command }: TestCommand): TestCommand => command as TestCommand;
    expect(isDetected((input) => ({ ...input, commands: input.commands.map(dropId) }))).toBe(true);
  });

  it("the comparison detects a move task with a different rate", () => {
    const raiseRate = (command: TestCommand): TestCommand =>
      command.op === "startMove" && command.perSecond !== undefined
        ? { ...command, perSecond: command.perSecond + 1 }
        : command;
    expect(isDetected((input) => ({ ...input, commands: input.commands.map(raiseRate) }))).toBe(
      true,
    );
  });

  it("the comparison detects an ignored deduplication id", () => {
    let ids = 0;
    const uniqueIds = (command: TestCommand): TestCommand => {
      if (command.op !== "sendFifo") return command;
      const messages = command.messages.map((message) => {
        return { ...message, deduplicationId: `own ${ids++}` };
      });
      return { ...command, messages };
    };
    expect(isDetected((input) => ({ ...input, commands: input.commands.map(uniqueIds) }))).toBe(
      true,
    );
  });

  it("the comparison detects an ignored receive attempt id", () => {
    const dropId = (command: TestCommand): TestCommand =>
      command.op === "receive" ? { ...command, attempt: undefined } : command;
    expect(isDetected((input) => ({ ...input, commands: input.commands.map(dropId) }))).toBe(true);
  });

  it("the comparison detects messages that are assigned to the wrong group", () => {
    const mix = (command: TestCommand): TestCommand => {
      if (command.op !== "sendFifo") return command;
      const messages = command.messages.map((message) => ({ ...message, group: "group 0" }));
      return { ...command, messages };
    };
    expect(isDetected((input) => ({ ...input, commands: input.commands.map(mix) }))).toBe(true);
  });

  it("the comparison detects disabled fairness", () => {
    const off = { inFlightMin: 1, inFlightPercent: 100 };
    const disableFairness = (command: TestCommand): TestCommand =>
      command.op === "create" && command.attributes.fifo === undefined
        ? { ...command, attributes: { ...command.attributes, fairness: off } }
        : command;
    expect(
      isDetected((input) => ({ ...input, commands: input.commands.map(disableFairness) })),
    ).toBe(true);
  });

  it("the comparison detects one delivery too many before dead-lettering", () => {
    const raise = (command: TestCommand): TestCommand => {
      if (command.op !== "create" || command.attributes.deadLetter === undefined) return command;
      const { deadLetter } = command.attributes;
      const maximumReceives = deadLetter.maximumReceives + 1;
      return {
        ...command,
        attributes: { ...command.attributes, deadLetter: { ...deadLetter, maximumReceives } },
      };
    };
    expect(isDetected((input) => ({ ...input, commands: input.commands.map(raise) }))).toBe(true);
  });
});
