/**
 * Runs random histories with job control. One property compares a standard queue with the reference model. The other
 * mixes in everything that the model leaves out, and compares a machine with one that is often restored from
 * checkpoints.
 */

import { must, Prng } from "@kqueuey/base";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { DEAD_LETTER_NOW, type JobAttributes, PRIORITIES, queueId } from "../../src/index.ts";
import { keyOf, type TestCommand, type TestLease } from "../commands.ts";
import { checkpoint, type PlainOutcome, restored, type UnitStore } from "../driver.ts";
import {
  atOnce,
  deadLettersTo,
  FIFO_QUEUE,
  type JobCommand,
  type JobDriver,
  Level5Driver,
  perSecond,
  type TestJob,
} from "../job-driver.ts";
import { runs } from "../scenario.ts";
import { JobModel } from "./job-model.ts";

const STEPS = 150;
const SETTLED_NAMES = ["ok", "gone", "stale", "not-in-flight"];

/** Draws attributes, messages and commands. */
class Draws {
  readonly #random: Prng;
  /** The recent leases of each queue. */
  readonly #leases = new Map<number, TestLease[]>();

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  below(end: number): number {
    return this.#random.between(0, end - 1);
  }

  one<Choice>(...choices: readonly [Choice, ...Choice[]]): Choice {
    const [chosen] = choices.map((choice) => ({ choice })).slice(this.below(choices.length));
    return must(chosen, "a choice").choice;
  }

  /** Returns one of the choices in one of `odds` cases. */
  rarely<Choice>(odds: number, ...choices: readonly [Choice, ...Choice[]]): Choice | undefined {
    return this.below(odds) === 0 ? this.one(...choices) : undefined;
  }

  attributes(): JobAttributes {
    const limit = () =>
      this.one(atOnce(0), atOnce(0), atOnce(2), perSecond(20, 3), {
        ...perSecond(5, 1),
        inFlight: 1,
      });
    const retry = { initialMs: this.one(0, 40), maxMs: 150, factorPercent: 200, jitterPercent: 0 };
    return {
      retry,
      limit: this.one(atOnce(0), limit()),
      groupLimit: limit(),
      groupOverrides: this.one([], [{ group: "a", key: keyOf("a"), limit: limit() }]),
      maxMessages: this.one(0, 0, 12),
      deadLetterExpired: this.one(false, true),
      strictPriority: this.one(false, false, true),
    };
  }

  job(): TestJob {
    return {
      priority: this.rarely(2, ...PRIORITIES),
      group: this.one(undefined, "a", "a", "b", "c"),
      delayMs: this.rarely(4, 30, 200),
      ttlMs: this.rarely(4, 50, 400),
      slot: this.rarely(3, "x", "y"),
      maxDelayMs: this.rarely(3, 0, 100),
      keepResultMs: this.rarely(2, 100, 5_000),
    };
  }

  remember(queue: number, leases: readonly TestLease[]): void {
    this.#leases.set(queue, [...(this.#leases.get(queue) ?? []), ...leases].slice(-5));
  }

  lease(queue: number, ms = 0): TestLease {
    const leases = this.#leases.get(queue) ?? [];
    const [number, token] = leases[this.below(Math.max(1, leases.length))] ?? [1, 1];
    return [number, token, ms];
  }

  /** Draws a command for a standard queue whose next sequence number is `end`. */
  command(queue: number, end: number, level: number): JobCommand {
    const jobs = () => Array.from({ length: 1 + this.below(3) }, () => this.job());
    const op = this.one("sendJobs", "sendJobs", "complete", "releaseJobs", "changeMessage");
    if (op === "sendJobs") return { op, queue, messages: jobs() };
    if (op === "complete") {
      const messages = this.one([], jobs()).map((job) => ({ ...job, target: queue }));
      return { op, queue, lease: this.lease(queue), result: "done", messages };
    }
    if (op === "changeMessage" && level >= 7 && this.below(3) === 0) {
      const sequence = Math.max(0, end - this.below(8));
      const originSequence = this.one(sequence, sequence, end - 1);
      return {
        op: "removeMessages",
        queue,
        removal: { sequence, originQueue: queue, originSequence },
      };
    }
    if (op === "changeMessage") {
      const action = this.one("cancel", "reschedule", "reschedule", "retry");
      const message = this.rarely(4, "x", "y") ?? Math.max(0, end - this.below(8));
      const includesRunning = level >= 6 && action === "cancel" ? this.rarely(2, true) : undefined;
      return { op, queue, action, message, includesRunning, delayMs: this.one(0, 80) };
    }
    const lease = this.lease(queue, this.one(0, 0, 60, DEAD_LETTER_NOW));
    const holdGroupMs = this.one(0, 0, 120);
    if (level >= 6 && lease[2] !== DEAD_LETTER_NOW && this.below(3) === 0)
      return { op, queue, lease, holdGroupMs, isPostponed: true };
    return { op, queue, lease, holdGroupMs, usesRetryPolicy: this.one(false, true), failure: "no" };
  }
}

/** Reduces an outcome to what `JobModel.apply` returns. */
function summary(outcome: PlainOutcome): unknown {
  const { kind, results, sequences, firstSequence, count } = outcome;
  if (kind === "settled" && Array.isArray(results)) return SETTLED_NAMES[Number(results[0])];
  if (kind !== "sent") return outcome["result"] ?? outcome["reason"];
  return sequences ?? Array.from({ length: Number(count) }, (_, i) => Number(firstSequence) + i);
}

/** Alters the input of the machine, to check that the comparison can fail. */
interface Deviation {
  readonly attributes?: Partial<JobAttributes>;
  readonly job?: TestJob;
  readonly acceptsEarlier?: false;
  readonly release?: { readonly holdGroupMs: number };
}

function deviate(command: JobCommand, { job, release }: Deviation): JobCommand {
  if (command.op === "releaseJobs") return { ...command, ...release };
  if (command.op !== "sendJobs") return command;
  return { ...command, messages: command.messages.map((message) => ({ ...message, ...job })) };
}

/** Throws at the first difference between the machine and the model. */
function compareWithModel(seed: number, deviation: Deviation = {}): void {
  const draw = new Draws(seed);
  const jobs = draw.attributes();
  const attributes = { ...deadLettersTo(2, 3), jobs: { ...jobs, ...deviation.attributes } };
  const driver = new Level5Driver(attributes, {});
  const level = 5 + (seed % 3);
  driver.run([{ op: "raise", level }]);
  const model = new JobModel(
    new Level5Driver({ jobs }).machine.attributes(queueId(1))?.jobs ?? {},
    3,
    level,
  );
  for (let step = 0; step < STEPS; step++) {
    driver.timeMs += draw.one(0, 0, 10, 50);
    model.advanceTo(driver.timeMs);
    const end = driver.machine.nextSequence(queueId(1)) ?? 1;
    if (draw.below(3) === 0) {
      const [limit, leaseMs] = [draw.one(1, 4), draw.one(60, 300)];
      const leases = driver.lease(limit, 1, leaseMs);
      draw.remember(1, leases);
      expect(leases.map(([number]) => number)).toEqual(model.receive(limit, leaseMs));
      // A receive that was not filled must leave nothing for the long polls, or they would spin.
      if (leases.length < limit) expect(driver.machine.receivable(queueId(1))).toBe(0);
    } else if (level >= 7 && draw.below(5) === 0) {
      const lease = draw.lease(1);
      const { acceptsEarlier = true } = deviation;
      const outcomes = driver.run([{ op: "tombstone", queue: 1, leases: [lease], acceptsEarlier }]);
      expect(outcomes.map(summary)).toEqual([model.acknowledgeEarlier(lease)]);
    } else {
      const command = draw.command(1, end, level);
      expect(summary(driver.job(deviate(command, deviation)))).toEqual(model.apply(command));
    }
    const probed = Math.max(1, end - draw.below(10));
    const actual = [driver.depth(), driver.depth(2)[0], driver.result(probed)?.status];
    expect(actual).toEqual([model.depth, model.deadLetters, model.status(probed)]);
  }
}

const STANDARD = 1;
const FIFO = 3;
/** A queue whose dead letters and follow-up messages go to another Raft group. */
const REMOTE = 5;

/** Draws one of the commands that the model does not cover. */
function otherCommand(draw: Draws, queue: number, driver: JobDriver): TestCommand | JobCommand {
  const lease = draw.lease(queue, draw.one(0, 70));
  const name = draw.one("m", "n");
  const { version = 0, nextTickMs = 0 } = driver.machine.jobs.schedule(queueId(queue), name) ?? {};
  const tick = { name, version, tickMs: nextTickMs, nextMs: nextTickMs + 5 };
  const job = { ...draw.job(), group: "a", delayMs: undefined };
  const target = draw.one(STANDARD, FIFO, 99);
  const [lane] = [...driver.machine.transfers.lanes].sort(
    (a, b) => a.source - b.source || a.target - b.target,
  );
  const items = [
    ...(lane ? driver.machine.transfers.messages(lane) : []),
    { queue, sequence: 1, target },
  ];
  return draw.one<TestCommand | JobCommand>(
    {
      op: draw.one("tombstone", "extend", "release", "undelivered", "fail"),
      queue,
      leases: [lease],
    },
    { op: "extend", queue, leases: [lease], revives: true },
    { op: "extendJobs", queue, lease, progress: "half" },
    { op: "complete", queue, lease, messages: [{ ...job, target, isFifo: target !== STANDARD }] },
    { op: "changeMessage", queue: draw.one(2, 4), action: "retry", message: 1 + draw.below(5) },
    { op: "putSchedule", queue, name, job, overlap: draw.one("allow", "skip") },
    { op: "fireSchedule", queue, mode: draw.one("send", "advance", "manual"), ...tick },
    draw.one<TestCommand | JobCommand>(
      { op: "changeSchedule", queue, name, action: draw.one("pause", "resume", "delete") },
      { op: "set", queue, attributes: { jobs: draw.attributes() } },
      { op: "startMove", queue: draw.one(2, 4), task: draw.below(200) },
      {
        op: "startMove",
        queue,
        task: draw.below(200),
        destination: queue === FIFO ? 4 : 2,
        perSecond: 20,
      },
      { op: "recall", reason: "target-gone", items },
      draw.rarely(3, { op: "purge", queue } as const) ?? {
        op: "receive",
        queue,
        limit: 2,
        visibilityMs: 0,
      },
    ),
  );
}

function anyCommand(draw: Draws, queue: number, driver: JobDriver): TestCommand | JobCommand {
  if (draw.below(3) === 0) return otherCommand(draw, queue, driver);
  const command = draw.command(
    queue,
    driver.machine.nextSequence(queueId(queue)) ?? 1,
    driver.machine.level,
  );
  if (queue !== FIFO || command.op !== "sendJobs") return command;
  const messages = command.messages.map((job) => {
    return { ...job, group: job.group ?? "d", deduplicationId: String(draw.below(200)) };
  });
  return { op: "sendFifoJobs", queue, messages };
}

function run(driver: JobDriver, command: TestCommand | JobCommand): unknown {
  return isJobCommand(command) ? driver.job(command) : driver.run([command]);
}

function isJobCommand(command: TestCommand | JobCommand): command is JobCommand {
  return /Jobs$|Schedule$|^complete$|^changeMessage$|^removeMessages$/.test(command.op);
}

function compareWithRestored(seed: number): void {
  const draw = new Draws(seed);
  const fairness = { inFlightMin: 1, inFlightPercent: 30 };
  const queues = [
    { ...deadLettersTo(2, 2), fairness, retentionMs: 2_000, jobs: draw.attributes() },
    {},
    { ...deadLettersTo(4, 2), ...FIFO_QUEUE, jobs: draw.attributes() },
    FIFO_QUEUE,
    deadLettersTo(98, 2, 7),
  ];
  const [original, copy] = [new Level5Driver(...queues), new Level5Driver(...queues)];
  const store: UnitStore = new Map();
  for (let step = 0; step < 2 * STEPS; step++) {
    if (step === STEPS) for (const each of [original, copy]) each.run([{ op: "raise", level: 6 }]);
    const queue = draw.one(STANDARD, STANDARD, FIFO, FIFO, REMOTE);
    original.timeMs += draw.one(0, 0, 10, 40);
    copy.timeMs = original.timeMs;
    if (draw.below(3) === 0) {
      const [limit, leaseMs] = [draw.one(1, 4), draw.one(60, 400)];
      const leases = original.lease(limit, queue, leaseMs);
      draw.remember(queue, leases);
      expect(copy.lease(limit, queue, leaseMs)).toEqual(leases);
    } else {
      const command = anyCommand(draw, queue, original);
      expect(run(copy, command)).toEqual(run(original, command));
    }
    if (draw.below(8) > 0) continue;
    checkpoint(copy.machine, store, { mode: "changed" });
    copy.replace(restored(store));
    expect(copy.machine.stateHash()).toBe(original.machine.stateHash());
  }
  while (original.machine.sweep(100)) original.countBodies();
  original.countBodies();
  const counted = new Map(original.bodies);
  original.replace(original.machine);
  expect(counted).toEqual(original.bodies);
}

describe("job control in random histories", () => {
  it("a standard queue has the outcomes, depths and results of the reference model", () => {
    fc.assert(
      fc.property(fc.noShrink(fc.nat()), (seed) => compareWithModel(seed)),
      { numRuns: runs(60) },
    );
  });

  it.each<[string, Deviation]>([
    ["an ignored priority", { job: { priority: undefined } }],
    ["an ignored slot", { job: { slot: undefined } }],
    ["an ignored maximum delay", { job: { maxDelayMs: undefined } }],
    ["an ignored time to live", { job: { ttlMs: undefined } }],
    ["a result that is not kept", { job: { keepResultMs: undefined } }],
    ["an ignored hold", { release: { holdGroupMs: 0 } }],
    ["an ignored queue limit", { attributes: { limit: atOnce(0) } }],
    ["an ignored group limit", { attributes: { groupLimit: atOnce(0) } }],
    ["an ignored maximum length", { attributes: { maxMessages: 0 } }],
    ["an ignored earlier receipt", { acceptsEarlier: false }],
    ["starvation", { attributes: { strictPriority: true } }],
  ])("the comparison with the model detects %s", (_what, deviation) => {
    expect(() => {
      for (let seed = 1; seed <= 40; seed++) compareWithModel(seed, deviation);
    }).toThrow(/expected/);
  });

  it("a machine that is often restored from checkpoints stays equal to one that never is", () => {
    fc.assert(fc.property(fc.noShrink(fc.nat()), compareWithRestored), { numRuns: runs(20) });
  });
});
