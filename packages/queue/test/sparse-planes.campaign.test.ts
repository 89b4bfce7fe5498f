/** Tests that the form of a page's planes has no effect on outcomes, state or checkpoints, for jobs of every kind. */
import { groupId, Prng } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { TestLease } from "./commands.ts";
import { Driver, encodeEntry, entryOf, resumed } from "./driver.ts";
import { leasesIn } from "./fixtures.ts";
import { deadLettersTo, encodeJobCommand, type JobCommand, type TestJob } from "./job-driver.ts";

const ENTRIES = 300;
const queue = 1;

function drawJob(random: Prng, hasGroups: boolean): TestJob {
  const plain = hasGroups ? { group: `tenant-${random.between(0, 3)}` } : {};
  if (!random.chance(1, 12)) return plain;
  const options = [
    { delayMs: 700 },
    { priority: "high" },
    { ttlMs: 9_000 },
    { slot: "s" },
  ] as const;
  return { ...plain, ...random.pick(hasGroups ? options : options.slice(0, 1)) };
}

function drawEntry(
  random: Prng,
  leases: TestLease[],
  hasGroups: boolean,
  timeMs: number,
): Uint8Array {
  const job = (command: JobCommand) => entryOf(encodeJobCommand(command), timeMs);
  const step = random.between(0, 99);
  if (step < 6) {
    const messages = Array.from({ length: random.between(1, 150) }, () =>
      drawJob(random, hasGroups),
    );
    return job({ op: "sendJobs", queue, messages });
  }
  if (step === 6 && random.chance(1, 3)) return encodeEntry([{ op: "purge", queue }], timeMs);
  const taken = leases.splice(random.between(0, leases.length), random.pick([1, 1, 30]));
  const [first] = taken;
  if (step < 30 || first === undefined) {
    const limit = random.pick([1, 2, 5, 40]);
    const receive = { queue, limit, visibilityMs: 2_000, claimsLastAttempts: random.chance(3, 4) };
    return encodeEntry([{ op: "receive", ...receive }], timeMs);
  }
  if (step < 65) {
    const op = step < 58 ? "tombstone" : "undelivered";
    return encodeEntry([{ op, queue, leases: taken, usesRanges: op === "tombstone" }], timeMs);
  }
  const [message, token] = first;
  const lease: TestLease = [message, token, random.pick([0, 1_500])];
  return job(
    random.pick<JobCommand>([
      { op: "releaseJobs", queue, lease, failure: "boom" },
      { op: "releaseJobs", queue, lease, isPostponed: true },
      { op: "releaseJobs", queue, lease, isInterrupted: true },
      { op: "extendJobs", queue, lease, progress: "half", isFlagged: true },
      { op: "changeMessage", queue, action: "cancel", message: message + 3 },
      {
        op: "changeMessage",
        queue,
        action: "reschedule",
        message: message + 5,
        delayMs: 1_200,
        retainsFromDue: true,
      },
    ]),
  );
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  "a machine with sparse planes behaves like one with dense planes (seed %i)",
  (seed) => {
    const random = new Prng(seed);
    const hasGroups = seed % 4 !== 0;
    const history = seed % 2 === 1 ? { jobs: { historyMs: 1_000 } } : {};
    const attributes = { ...history, ...deadLettersTo(2, 3, seed % 3) };
    const dense = new Driver(groupId(0), { sparsePositions: 1_024 });
    const sparse = new Driver(groupId(0), { reviewsEagerly: true });
    const drivers = [dense, sparse];
    for (const each of drivers)
      each.run([
        { op: "create", queue: 2, attributes: {} },
        { op: "create", queue, attributes },
      ]);
    const leases: TestLease[] = [];
    let smaller = 0;
    for (let entry = 0; entry < ENTRIES; entry++) {
      if (entry === ENTRIES / 2) drivers.push(resumed(sparse));
      const data = drawEntry(random, leases, hasGroups, entry * 100);
      const [expected, ...others] = drivers.map((driver) => {
        const outcomes = driver.apply(data);
        if (driver === dense && outcomes[0]?.["kind"] === "granted")
          leases.push(...leasesIn(outcomes[0]));
        const { machine, bodies } = driver;
        const state = entry % 10 === 9 ? [machine.stateHash(), machine.checkInvariants()] : [];
        // A restored history counts its pinned bodies differently, but keeps the same entries.
        return { outcomes, chain: machine.chainHash, state, entries: new Set(bodies.keys()) };
      });
      for (const other of others) expect(other).toEqual(expected);
      if (sparse.machine.memory().planeBytes < dense.machine.memory().planeBytes) smaller += 1;
    }
    expect(smaller).toBeGreaterThan(ENTRIES / 2);
  },
);
