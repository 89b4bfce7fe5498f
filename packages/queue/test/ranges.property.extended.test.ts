/**
 * Tests that processing consecutive messages as ranges has no effect on outcomes, state or hashes. Earlier versions
 * process each message separately, and share a cluster with this one during an upgrade.
 */
import { groupId, Prng } from "@kqueuey/base";
import fc from "fast-check";
import { afterEach, expect, it, vi } from "vitest";
import { DeadlineIndex } from "../src/state/order/deadline-index.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import { checkpoint, Driver, observableState, restored, type UnitStore } from "./driver.ts";
import { filled, HOUR, leasesIn } from "./fixtures.ts";
import { deadLettersTo } from "./job-driver.ts";
import { histories, runs, Scenario } from "./scenario.ts";

afterEach(() => vi.restoreAllMocks());

/** Applies each entry with and without ranges and ranges, and requires the same result. */
class Pair {
  readonly #separate = new Driver(groupId(0), { usesRanges: false });
  readonly withRanges = new Driver();

  run(...entry: Parameters<Driver["run"]>): ReturnType<Driver["run"]> {
    const [commands, ...times] = entry;
    // Ranges change the length of a command, and thus the offsets of any bodies after it.
    const plain = commands.map((each, at) =>
      at === commands.length - 1 && each.op === "tombstone" ? { ...each, usesRanges: false } : each,
    );
    const outcomes = this.#separate.run(plain, ...times);
    const actual = observableState(this.withRanges, this.withRanges.run(...entry));
    expect(actual).toEqual(observableState(this.#separate, outcomes));
    return outcomes;
  }
}

it.each([false, true])(
  "a batch is leased and acknowledged with one range for each page (worker: %s)",
  (claimsLastAttempts) => {
    const inserts = vi.spyOn(DeadlineIndex.prototype, "insert");
    const removals = vi.spyOn(DeadlineIndex.prototype, "remove");
    const driver = filled(1_000);
    const [grant] = driver.run([{ op: "receive", queue: 1, limit: 1_000, claimsLastAttempts }]);
    driver.run([{ op: "tombstone", queue: 1, leases: leasesIn(grant) }]);
    expect(driver.bodies.size).toBe(0);
    expect([inserts.mock.calls.length, removals.mock.calls.length]).toEqual([2, 2]);
  },
);

it("moved messages are leased in ranges, and keep their origins", () => {
  const pair = new Pair();
  const messages = Array.from({ length: 40 }, () => ({ size: 1 }));
  pair.run(
    [
      { op: "create", queue: 1, attributes: {} },
      { op: "create", queue: 2, attributes: {} },
      { op: "send", queue: 1, messages },
    ],
    0,
  );
  pair.run(
    [
      { op: "send", queue: 2, messages },
      { op: "startMove", queue: 1, task: 1, destination: 2 },
    ],
    0,
  );
  pair.run([], 1_000);
  const rangeInserts = vi.spyOn(DeadlineIndex.prototype, "insertRange");
  const [grant] = pair.run([{ op: "receive", queue: 2, limit: 80 }], 1_000);
  expect(rangeInserts.mock.calls.reduce((sum, [, , count]) => sum + count + 1, 0)).toBe(80);
  pair.run([{ op: "tombstone", queue: 2, leases: leasesIn(grant) }], 1_000);
  expect(pair.withRanges.bodies.size).toBe(0);
});

it("ranges change nothing in histories of all commands", () => {
  fc.assert(
    fc.property(histories(60), (history) => {
      const scenario = new Scenario();
      const pair = new Pair();
      pair.run(scenario.begin(), scenario.timeMs);
      for (const entry of history) {
        const commands = scenario.read(entry);
        scenario.learn(pair.run(commands, scenario.timeMs, scenario.wallMs(entry)));
      }
    }),
    { numRuns: runs(40) },
  );
});

it("ranges change nothing when large batches are split by delays, expiry and wrong receipts", () => {
  fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = new Prng(seed);
      const pair = new Pair();
      const store: UnitStore = new Map();
      const grants: TestLease[][] = [];
      // In some histories, the deadlines cross 2^32.
      let timeMs = random.pick([1_000, 2 ** 32 - 3_000]);
      const attributes = random.pick([{}, deadLettersTo(2, 1), deadLettersTo(2, 3)]);
      pair.run(
        [
          { op: "create", queue: 2, attributes: {} },
          { op: "create", queue: 1, attributes },
        ],
        timeMs,
      );
      for (let step = 0; step < 50; step++) {
        timeMs += random.pick([0, 1, 1, 700]);
        const [outcome] = pair.run([drawCommand(random, grants.slice(-3))], timeMs);
        if (outcome?.["kind"] === "granted" && outcome["count"] !== 0)
          grants.push(leasesIn(outcome));
        checkpoint(pair.withRanges.machine, store, { mode: "changed" });
      }
      expect(restored(store).stateHash()).toBe(pair.withRanges.machine.stateHash());
      // Every remaining lease must still be in the deadline index.
      for (let step = 0; step < 5; step++) pair.run([], timeMs + 2 * HOUR);
    }),
    { numRuns: runs(30) },
  );
});

function drawCommand(random: Prng, grants: readonly TestLease[][]): TestCommand {
  const count = random.pick([1, 2, 17, 100, 600]);
  const isRare = (): boolean => random.chance(1, 40);
  const kind = random.between(0, grants.length === 0 ? 1 : 3);
  if (kind === 0) {
    const messages = Array.from({ length: count }, () => ({
      size: random.between(0, 100),
      delayMs: isRare() ? random.pick([0, 500]) : undefined,
    }));
    if (random.chance(1, 2)) return { op: "send", queue: 1, messages };
    return {
      op: "send",
      queue: 1,
      messages: messages.map(({ size }) => ({ size })),
      isBatch: true,
    };
  }
  if (kind === 1) {
    const visibilityMs = random.pick([0, 300, 2_000, HOUR, HOUR]);
    const maxBytes = random.chance(1, 3) ? 3_000 : undefined;
    return {
      op: "receive",
      queue: 1,
      limit: count,
      visibilityMs,
      maxBytes,
      claimsLastAttempts: random.chance(1, 2),
    };
  }
  const grant = random.pick(grants);
  const from = random.pick([0, random.between(0, grant.length - 1)]);
  const leases = grant
    .slice(from, from + count)
    .map(
      ([sequence, token]): TestLease => [
        sequence + Number(isRare()),
        token + Number(isRare()),
        400,
      ],
    );
  const other = random.pick(["extend", "release", "undelivered", "fail"] as const);
  return {
    op: kind === 2 ? "tombstone" : other,
    queue: 1,
    leases,
    usesRanges: random.chance(1, 2),
    isFlagged: random.chance(1, 2),
  };
}
