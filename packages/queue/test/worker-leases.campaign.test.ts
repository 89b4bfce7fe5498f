/**
 * Tests claims, suspects, interruptions, the crash backoff and graces. Every entry is followed by a restore from a
 * checkpoint.
 */
import { must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { KEEP_DEADLINE, KEEP_DEADLINE_STOPPING } from "../src/format/commands/job-commands.ts";
import { HOUSEKEEPING_STEPS_MAX, LEASE_TOTAL_MS_MAX } from "../src/format/limits.ts";
import { LAST_ATTEMPT, type QueueAttributeChanges, SETTLED } from "../src/index.ts";
import type { TestLease } from "./commands.ts";
import { type PlainOutcome, resumed } from "./driver.ts";
import { leasesIn } from "./fixtures.ts";
import { atOnce, deadLettersTo, FIFO_QUEUE, JobDriver } from "./job-driver.ts";

const LEASE_MS = 1_000;
const GRACE_MS = 15_000;
const RECEIVE = {
  op: "receive",
  queue: 1,
  limit: 1_000,
  visibilityMs: LEASE_MS,
  claimsLastAttempts: true,
} as const;
const RETRY = { initialMs: 5_000, maxMs: 5_000, factorPercent: 100, jitterPercent: 0 };

/** A worker of a queue with one message. */
class WorkerDriver extends JobDriver {
  held: TestLease = [1, 1];

  constructor(attempts: number, attributes: QueueAttributeChanges = {}, group?: string) {
    super({ ...deadLettersTo(2, attempts), ...attributes }, attributes);
    if (attributes.fifo === undefined)
      this.run([{ op: "send", queue: 1, messages: [{ size: 1, group }] }]);
    else
      this.run([
        { op: "sendFifo", queue: 1, messages: [{ size: 1, group: "g", deduplicationId: "d" }] },
      ]);
  }

  override apply(data: Uint8Array): readonly PlainOutcome[] {
    const outcomes = super.apply(data);
    this.replace(resumed(this).machine);
    return outcomes;
  }

  receive(
    fields: { id?: string; claimsLastAttempts?: boolean; visibilityMs?: number } = {},
  ): PlainOutcome {
    const [grant = {}] = this.run([{ ...RECEIVE, ...fields }]);
    this.held = must(leasesIn(grant).at(-1), "a lease");
    return grant;
  }

  /** Acts on the lease that was received last. */
  settle(
    op: "extend" | "release" | "fail" | "undelivered",
    ms: number,
    flags: { isFlagged?: boolean; revives?: boolean } = {},
  ): unknown {
    const lease = [this.held[0], this.held[1], ms] as const;
    if (ms === KEEP_DEADLINE || ms === KEEP_DEADLINE_STOPPING)
      return this.job({ op: "extendJobs", queue: 1, lease, progress: "", ...flags })["results"];
    return this.run([{ op, queue: 1, leases: [lease], ...flags }])[0]?.["results"];
  }
}

describe.each([
  ["a plain queue", {}, undefined],
  ["a fair queue", {}, "g"],
  ["a FIFO queue", FIFO_QUEUE, undefined],
  ["a queue with a retry policy", { jobs: { retry: RETRY, historyMs: 60_000 } }, undefined],
])("a last attempt in %s", (_, attributes, group) => {
  const LAST = { requiresClaims: true, isLastAttempt: [LAST_ATTEMPT.yes], receiveCounts: [1] };

  test("a lease that was renewed but not claimed is undone when it expires", () => {
    const driver = new WorkerDriver(1, attributes, group);
    expect(driver.receive({ id: "a" })).toMatchObject(LAST);
    expect(driver.receive({ id: "a", claimsLastAttempts: false })).toMatchObject(LAST);
    driver.settle("extend", LEASE_MS);
    driver.advance(LEASE_MS);
    expect(driver.settle("extend", LEASE_MS, { isFlagged: true })).toEqual([SETTLED.stale]);
    expect(driver.receive()).toMatchObject(LAST);
  });

  test.each([LEASE_MS, KEEP_DEADLINE])(
    "a lease that was claimed for %i ms is counted when it expires",
    (ms) => {
      const driver = new WorkerDriver(1, attributes, group);
      driver.receive();
      for (let i = 0; i < 2; i++)
        expect(driver.settle("extend", ms, { isFlagged: true })).toEqual([SETTLED.ok]);
      driver.advance(LEASE_MS);
      expect([driver.take(), driver.take(1, 2)]).toEqual([[], [1]]);
    },
  );

  test("a claimed lease can be returned, and the next consumer's lease is counted without a claim", () => {
    const driver = new WorkerDriver(1, attributes, group);
    driver.receive();
    driver.settle("extend", LEASE_MS, { isFlagged: true });
    driver.settle("undelivered", 0);
    expect(driver.receive({ claimsLastAttempts: false })["requiresClaims"]).toBeUndefined();
    driver.advance(LEASE_MS);
    expect([driver.take(), driver.take(1, 2)]).toEqual([[], [1]]);
  });

  test.each(["interrupt", "stop expire", "stop renew expire", "stop interrupt"])(
    "a job that ends with %s ten times uses no attempt, and is dead-lettered the next time",
    (steps) => {
      const driver = new WorkerDriver(1, attributes, group);
      for (let delivery = 1; delivery <= 11; delivery++) {
        expect(driver.receive()).toMatchObject(LAST);
        driver.settle("extend", KEEP_DEADLINE, { isFlagged: true });
        endDelivery(driver, steps);
      }
      expect([driver.take(), driver.take(1, 2)]).toEqual([[], [1]]);
    },
  );
});

test("a claim does not revive an expired lease", () => {
  const driver = new WorkerDriver(3);
  driver.receive();
  driver.advance(LEASE_MS);
  expect(driver.settle("extend", LEASE_MS, { isFlagged: true, revives: true })).toEqual([
    SETTLED.notInFlight,
  ]);
});

const ENDINGS: Readonly<Record<string, (driver: WorkerDriver) => unknown>> = {
  expire: (driver) => driver.advance(LEASE_MS),
  wait: (driver) => driver.advance(60_000),
  crash: (driver) => driver.settle("release", 0, { isFlagged: true }),
  crashWithReason: (driver) => driver.settle("fail", 0, { isFlagged: true }),
  crashWithPolicy: (driver) =>
    driver.job({
      op: "releaseJobs",
      queue: 1,
      lease: driver.held,
      usesRetryPolicy: true,
      isFlagged: true,
    }),
  fail: (driver) => driver.settle("fail", 0),
  postpone: (driver) =>
    driver.job({ op: "releaseJobs", queue: 1, lease: driver.held, isPostponed: true }),
  undo: (driver) => driver.settle("undelivered", 0),
  revive: (driver) => driver.settle("extend", LEASE_MS, { revives: true }),
  renew: (driver) => driver.settle("extend", LEASE_MS),
  stop: (driver) => driver.settle("extend", KEEP_DEADLINE_STOPPING),
  interrupt: (driver) =>
    driver.job({ op: "releaseJobs", queue: 1, lease: driver.held, isInterrupted: true }),
};

function endDelivery(driver: WorkerDriver, steps: string): void {
  for (const step of steps.split(" ")) must(ENDINGS[step], step)(driver);
}

test.each([
  ["expire, expire", "suspect"],
  ["crash, crashWithReason", "suspect"],
  ["crashWithPolicy, postpone, undo, expire, expire, postpone", "suspect"],
  ["expire, interrupt, stop expire, expire", "suspect"],
  ["stop undo, stop postpone, expire, expire", "suspect"],
  [`${"interrupt, ".repeat(11)}stop expire`, "suspect"],
  ["stop fail revive expire, expire", "suspect"],
  ["expire, fail", "yes"],
  ["fail, expire, expire", "yes"],
  ["fail, expire revive expire", "yes"],
  ["fail, expire undo, expire", "yes"],
] as const)(
  "after the deliveries %s, the third attempt is reported as %s",
  (deliveries, expected) => {
    const driver = new WorkerDriver(3);
    for (const steps of deliveries.split(", ")) {
      driver.receive();
      endDelivery(driver, `${steps} wait`);
    }
    expect(driver.receive()).toMatchObject({
      receiveCounts: [3],
      isLastAttempt: [LAST_ATTEMPT[expected]],
    });
  },
);

test("a worker learns that the previous two attempts have crashed, also before the last attempt", () => {
  const driver = new WorkerDriver(9);
  const reported = ["fail", "expire", "crash", "expire", "fail", "expire"].map((ending) => {
    const { crashedTwice } = driver.receive();
    endDelivery(driver, `${ending} wait`);
    return crashedTwice;
  });
  expect(reported).toEqual([undefined, undefined, undefined, [1], [1], undefined]);
});

describe("the crash backoff", () => {
  /** Ends the deliveries one after another, and returns for how many whole seconds the message waited after each. */
  function secondsAfter(driver: WorkerDriver, deliveries: string): number[] {
    return deliveries.split(", ").map((delivery) => {
      const [consumer, steps = ""] = delivery.split(": ");
      driver.receive({ claimsLastAttempts: consumer === "worker" });
      endDelivery(driver, steps);
      let seconds = 0;
      for (; driver.depth()[2] === 1; seconds++) driver.advance(1_000);
      return seconds;
    });
  }
  const killed = (count: number): string => Array(count).fill("worker: expire").join(", ");

  test.each([
    ["a plain queue", {}, undefined],
    ["a fair queue", {}, "g"],
    ["a FIFO queue", FIFO_QUEUE, undefined],
    ["a queue with a limit", { jobs: { limit: atOnce(1) } }, undefined],
  ])("the delay in %s doubles from five seconds to a minute", (_, attributes, group) => {
    const waits = secondsAfter(new WorkerDriver(25, attributes, group), killed(7));
    for (const [at, longest] of [0, 5, 10, 20, 40, 60, 60].entries()) {
      expect(waits[at]).toBeGreaterThanOrEqual(0.8 * longest);
      expect(waits[at]).toBeLessThanOrEqual(longest);
    }
  });

  test.each([
    ["worker: crash, worker: expire", true],
    ["worker: expire, worker: postpone, worker: interrupt, worker: expire", true],
    ["worker: expire, worker: fail, worker: expire", false],
    ["worker: expire, worker: stop expire", false],
    ["worker: expire revive expire", false],
    ["other: expire, other: expire, other: expire", false],
    ["other: expire, worker: expire", false],
    ["worker: expire, worker: expire, other: expire", false],
  ])("after the deliveries %s, the message is delayed: %s", (deliveries, isDelayed) => {
    expect(secondsAfter(new WorkerDriver(25), deliveries).at(-1) !== 0).toBe(isDelayed);
  });

  test("a retry policy replaces it", () => {
    const driver = new WorkerDriver(25, { jobs: { retry: { ...RETRY, initialMs: 1, maxMs: 1 } } });
    expect(secondsAfter(driver, killed(3))).toEqual([1, 1, 1]);
  });

  test("a job in the last hour of its retention period is neither delayed nor dead-lettered", () => {
    const driver = new WorkerDriver(25, { retentionMs: 3_600_000 });
    expect(secondsAfter(driver, killed(8))).toEqual(Array(8).fill(0));
    expect(driver.depth()).toEqual([1, 0, 0]);
  });

  test("a job in the last hour of its time to live is not delayed", () => {
    const driver = new WorkerDriver(25);
    driver.run([{ op: "tombstone", queue: 1, leases: driver.lease(1) }]);
    driver.send({ ttlMs: 3_600_000 });
    expect(secondsAfter(driver, killed(3))).toEqual([0, 0, 0]);
  });

  test("a worker that was only frozen can renew its lease during the delay", () => {
    const driver = new WorkerDriver(25);
    secondsAfter(driver, killed(1));
    driver.receive();
    endDelivery(driver, "expire");
    expect(driver.depth()).toEqual([0, 0, 1]);
    endDelivery(driver, "revive");
    expect(driver.depth()).toEqual([0, 1, 0]);
  });

  test("it does not apply at feature level 10", () => {
    class Level10Driver extends WorkerDriver {
      protected static override readonly level: number = 10;
    }
    expect(secondsAfter(new Level10Driver(25), killed(3))).toEqual([0, 0, 0]);
  });
});

test("the lease of a stopping worker keeps its share of a limit until it expires", () => {
  const driver = new WorkerDriver(3, { jobs: { limit: atOnce(1) } });
  driver.send({});
  driver.receive();
  endDelivery(driver, "stop");
  driver.advance(LEASE_MS - 1);
  expect(driver.take()).toEqual([]);
  driver.advance(1);
  expect(driver.receive()).toMatchObject({ sequences: [1], receiveCounts: [1] });
});

test("a message that replaces an interrupted one in its slot has all of its own interruptions", () => {
  const driver = new WorkerDriver(1);
  driver.receive();
  driver.run([{ op: "tombstone", queue: 1, leases: [driver.held] }]);
  for (let message = 0; message < 2; message++) {
    driver.send({ slot: "s" });
    for (let count = 0; count < 10; count++) {
      expect(driver.receive()).toMatchObject({ receiveCounts: [1] });
      endDelivery(driver, "interrupt");
    }
  }
  expect(driver.depth()).toEqual([1, 0, 0]);
});

test("a grace protects more leases than two entries can move", () => {
  const driver = new WorkerDriver(3);
  for (let leased = 0; leased <= 2 * HOUSEKEEPING_STEPS_MAX; leased += 900) {
    driver.run([
      { op: "send", queue: 1, messages: Array.from({ length: 900 }, () => ({ size: 1 })) },
    ]);
    driver.receive();
  }
  driver.resumeAfter(60_000);
  expect(driver.settle("extend", 60_000)).toEqual([SETTLED.ok]);
  expect(driver.machine.pending()).toBe(true);
  driver.advance(GRACE_MS - 1);
  expect(driver.depth()[0]).toBe(0);
  driver.advance(1);
  expect(driver.depth()[0]).toBe(HOUSEKEEPING_STEPS_MAX);
});

test("a grace does not extend a lease that is granted after its start", () => {
  const driver = new WorkerDriver(3);
  driver.resumeAfter(60_000);
  driver.receive();
  driver.advance(LEASE_MS);
  expect(driver.depth()).toEqual([1, 0, 0]);
});

test("a grace does not extend a lease beyond 12 hours", () => {
  const driver = new WorkerDriver(3);
  driver.receive();
  driver.resumeAfter(LEASE_TOTAL_MS_MAX - 1);
  expect(driver.depth()).toEqual([0, 1, 0]);
  driver.advance(1);
  expect(driver.depth()).toEqual([1, 0, 0]);
});

test("a lease gets 15 graces after each renewal", () => {
  const driver = new WorkerDriver(3);
  driver.receive();
  for (let renewals = 0; renewals < 2; renewals++) {
    driver.settle("extend", LEASE_MS);
    for (let i = 0; i < 15; i++) driver.resumeAfter(60_000);
    expect(driver.depth()).toEqual([0, 1, 0]);
  }
  driver.resumeAfter(60_000);
  expect(driver.depth()).toEqual([1, 0, 0]);
});
