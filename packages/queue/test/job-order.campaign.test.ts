/** Tests the job features that decide when messages are delivered: limits, priorities and schedules. */

import { describe, expect, it } from "vitest";
import { encodeLimitMemory, type JobAttributes, queueId } from "../src/index.ts";
import { PAGE_POSITIONS_MAX } from "../src/state/pages/page-layout.ts";
import { keyOf } from "./commands.ts";
import { entryOf, resumed, WALL_AHEAD_MS } from "./driver.ts";
import { HOUR, send } from "./fixtures.ts";
import { encoded } from "./group-commands.ts";
import { atOnce, FIFO_QUEUE, JobDriver, Level5Driver, perSecond } from "./job-driver.ts";

const ONE = queueId(1);

describe.each(["standard", "FIFO"])("limits in a %s queue", (type) => {
  let sent = 0;

  function limited(jobs: JobAttributes): JobDriver {
    return new JobDriver({ jobs, ...(type === "FIFO" && FIFO_QUEUE) });
  }

  function sendTo(driver: JobDriver, ...groups: readonly string[]): void {
    const messages = groups.map((group) => ({ group, deduplicationId: String(sent++) }));
    driver.job({ op: type === "FIFO" ? "sendFifoJobs" : "sendJobs", queue: 1, messages });
  }

  /** Leases and acknowledges what is available. */
  function work(driver: JobDriver): number[] {
    const leases = driver.lease(100);
    if (leases.length > 0) driver.run([{ op: "tombstone", queue: 1, leases }]);
    return leases.map(([number]) => number);
  }

  it("the rate holds across receives, and the next token wakes the long polls, also after a restart", () => {
    const driver = limited({ limit: perSecond(10, 2) });
    sendTo(driver, "a", "b", "c", "d");
    expect([driver.take(1), driver.take(), driver.take()]).toEqual([[1], [2], []]);
    driver.replace(resumed(driver).machine);
    expect([driver.machine.receivable(ONE), driver.machine.nextDue()]).toEqual([0, 1_100]);
    driver.advance(100);
    expect([driver.machine.drainWoken(), driver.take()]).toEqual([[1], [3]]);
  });

  it("the end of a lease frees a place and wakes the long polls", () => {
    const driver = limited({ limit: atOnce(1) });
    sendTo(driver, "a", "b");
    const leases = driver.lease(5);
    expect([leases.length, driver.machine.receivable(ONE)]).toEqual([1, 0]);
    driver.machine.drainWoken();
    driver.run([{ op: "tombstone", queue: 1, leases }]);
    expect([driver.machine.drainWoken(), driver.take()]).toEqual([[1], [2]]);
  });

  it("a limited group does not delay the others, and an override replaces its limit", () => {
    const groupOverrides = [{ group: "vip", key: keyOf("vip"), limit: atOnce(0) }];
    const driver = limited({ groupLimit: perSecond(1), groupOverrides });
    sendTo(driver, "a", "a", "a", "b", "vip", "vip");
    expect([work(driver), work(driver)]).toEqual([[1, 4, 5, 6], []]);
    expect([
      driver.machine.receivable(ONE),
      driver.machine.jobs.counts(ONE)?.limitedGroups,
    ]).toEqual([0, 1]);
    const restriction = { reason: "group-rate", untilMs: 2_000 };
    expect(driver.machine.explain(ONE, driver.idOf(2))).toMatchObject({ restriction });
    driver.replace(resumed(driver).machine);
    driver.advance(1_000);
    expect(work(driver)).toEqual([2]);
  });

  it("a group that sends one message at a time does not escape its rate", () => {
    const driver = limited({ groupLimit: perSecond(1) });
    sendTo(driver, "a");
    work(driver);
    sendTo(driver, "a");
    driver.advance(999);
    expect(work(driver)).toEqual([]);
    driver.advance(1);
    expect(work(driver)).toEqual([2]);
    driver.advance(1_000);
    expect(driver.machine.nextDue()).toBeUndefined();
  });

  it("a group has no more messages in flight than its limit", () => {
    const driver = limited({ groupLimit: atOnce(2) });
    sendTo(driver, "a", "a", "a");
    const leases = driver.lease(10);
    expect([leases.length, driver.take()]).toEqual([2, []]);
    driver.run([{ op: "tombstone", queue: 1, leases }]);
    expect([driver.machine.receivable(ONE), driver.take()]).toEqual([1, [3]]);
  });

  it("raising a rate takes effect without waiting for the old interval", () => {
    const hourly = { inFlight: 0, rate: { count: 1, perMs: HOUR, burst: 1 } };
    const driver = limited({ limit: hourly, groupLimit: hourly });
    sendTo(driver, "a", "a");
    work(driver);
    const jobs = { limit: perSecond(10, 1), groupLimit: perSecond(10, 1) };
    driver.run([{ op: "set", queue: 1, attributes: { jobs } }]);
    driver.advance(100);
    expect(work(driver)).toEqual([2]);
  });

  it("a hold suspends one group of a queue without limits", () => {
    const driver = limited({});
    sendTo(driver, "a", "b");
    driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne(), holdGroupMs: 500 });
    expect(work(driver)).toEqual([2]);
    driver.advance(500);
    expect(work(driver)).toEqual([1]);
  });

  /** Postpones the next job for an hour, and holds its group for as long. */
  function postponeWithHold(driver: JobDriver): void {
    const [sequence, token] = driver.leaseOne();
    const lease = [sequence, token, HOUR] as const;
    driver.job({ op: "releaseJobs", queue: 1, lease, isPostponed: true, holdGroupMs: HOUR });
  }

  it("a postponed job keeps its delay if its hold is dropped for lack of memory", () => {
    const driver = limited({});
    sendTo(driver, "a");
    const cap = encoded((writer) =>
      encodeLimitMemory(writer, ONE, { isCapped: true, evictBytes: 0 }),
    );
    driver.apply(entryOf(cap, driver.timeMs));
    postponeWithHold(driver);
    expect(driver.machine.describe(ONE)).toMatchObject({ available: 0, delayed: 1 });
    driver.advance(HOUR);
    expect(work(driver)).toEqual([1]);
  });

  it("jobs that are postponed behind their holds do not hide the age of another group's job", () => {
    const driver = limited({});
    // Each postponed job is alone in its page, and there are more such pages than a view of the backlog reads.
    for (const group of "abcdef") {
      sendTo(driver, group);
      postponeWithHold(driver);
      sendTo(driver, ...Array.from({ length: PAGE_POSITIONS_MAX }, (_, at) => `done${at}`));
      while (work(driver).length > 0);
    }
    const sentSecond = Math.floor(driver.timeMs / 1_000);
    sendTo(driver, "waiting");
    driver.advance(600_000);
    expect(driver.machine.oldestSecond(ONE)).toBe(sentSecond);
  });

  it("a grant tells workers not to prefetch until the limit is removed", () => {
    const driver = limited({ limit: atOnce(5) });
    const pacing = (): unknown =>
      driver.run([{ op: "receive", queue: 1, limit: 1 }])[0]?.["pacing"];
    expect(pacing()).toBe("limited");
    driver.run([{ op: "set", queue: 1, attributes: { jobs: { limit: atOnce(0) } } }]);
    expect(pacing()).toBeUndefined();
    expect(driver.machine.attributes(ONE)).not.toHaveProperty("jobs");
  });

  it("workers may prefetch only while the queue's limit is far away and no group has a limit", () => {
    const pacingOfTwoReceives = (jobs: JobAttributes): unknown[] => {
      const driver = limited(jobs);
      sendTo(driver, "a", "b");
      return [1, 2].map(() => driver.run([{ op: "receive", queue: 1, limit: 1 }])[0]?.["pacing"]);
    };
    expect(pacingOfTwoReceives({ limit: perSecond(10_001, 10_001) })).toEqual([
      undefined,
      "limited",
    ]);
    expect(pacingOfTwoReceives({ limit: atOnce(10_001) })).toEqual([undefined, "limited"]);
    expect(pacingOfTwoReceives({ groupLimit: atOnce(100_000) })).toEqual(["limited", "limited"]);
  });
});

describe("limits and expired leases", () => {
  it("an expired lease cannot be revived, because another message may have its place", () => {
    const driver = new JobDriver({ jobs: { limit: atOnce(1) } });
    driver.send({});
    const [number, token] = driver.leaseOne(1, 10);
    driver.advance(10);
    driver.run([{ op: "extend", queue: 1, leases: [[number, token, 100]], revives: true }]);
    expect(driver.depth()).toEqual([1, 0, 0]);
  });
});

describe("priorities", () => {
  it("a message without a priority comes between high and low, in peeks and explanations too", () => {
    const driver = new JobDriver({});
    driver.send({ priority: "low" }, {}, { priority: "high", group: "g" }, { priority: "high" });
    const next = driver.machine.peek(ONE, { order: "next", after: 0, limit: 9 })?.messages;
    expect(next?.map(({ sequence }) => sequence)).toEqual([4, 3, 2, 1]);
    const ahead = [1, 2, 3, 4].map((n) => driver.machine.explain(ONE, driver.idOf(n))?.ahead);
    expect(ahead).toEqual([3, 2, 1, 0]);
    expect(driver.machine.jobs.counts(ONE)).toMatchObject({ availableHigh: 2, availableLow: 1 });
    expect(driver.take()).toEqual([4, 3, 2, 1]);
  });

  it.each([
    [false, [9, 19]],
    [true, [25, 26]],
  ])(
    "with strict priority %s, two old messages are delivered at the positions %j",
    (strictPriority, positions) => {
      const driver = new JobDriver({ jobs: { strictPriority } });
      driver.send({ priority: "low" });
      driver.run([send(1, 1)]);
      driver.send(...Array.from({ length: 25 }, () => ({ priority: "high" as const })));
      expect(driver.take().flatMap((number, position) => (number <= 2 ? [position] : []))).toEqual(
        positions,
      );
    },
  );

  it("a limit applies before the priority", () => {
    const driver = new JobDriver({ jobs: { groupLimit: atOnce(1) } });
    driver.send({ priority: "low" }, { group: "a" }, { group: "a", priority: "high" });
    expect(driver.take()).toEqual([3, 1]);
  });
});

describe("replaying the schedules of feature level 5", () => {
  const TICK = WALL_AHEAD_MS + 5_000;

  function planned(attributes: { overlap?: "skip" } = {}, jobs: JobAttributes = {}): JobDriver {
    const driver = new Level5Driver({ jobs });
    driver.job({ op: "putSchedule", queue: 1, name: "n", ...attributes });
    expect(driver.machine.jobs.dueSchedules(0, 9)).toMatchObject([{ name: "n", nextTickMs: 0 }]);
    fire(driver, 0, { mode: "advance", nextMs: TICK });
    return driver;
  }

  function fire(
    driver: JobDriver,
    tickMs: number,
    rest: { mode?: "advance" | "manual"; nextMs?: number; version?: number } = {},
  ): unknown {
    const version = driver.machine.jobs.schedule(ONE, "n")?.version ?? 0;
    const tick = { name: "n", mode: "send", version, tickMs, nextMs: tickMs + 1_000 } as const;
    const outcome = driver.job({ op: "fireSchedule", queue: 1, ...tick, ...rest });
    return outcome["result"] ?? outcome["reason"];
  }

  it("a tick that two leaders propose sends one message", () => {
    const driver = planned();
    expect([driver.machine.jobs.dueSchedules(TICK - 1, 9), driver.machine.jobs.nextTickMs]).toEqual(
      [[], TICK],
    );
    expect([fire(driver, TICK), fire(driver, TICK)]).toEqual(["sent", "not-as-expected"]);
    expect(driver.depth()).toEqual([1, 0, 0]);
  });

  it("a put keeps the next tick unless it changes the timing, and a tick of the old definition is rejected", () => {
    const driver = planned();
    const { version = 0 } = driver.machine.jobs.schedule(ONE, "n") ?? {};
    const changes = [
      {},
      { everyMs: 9_000, onlyIfMissing: true },
      { job: { ttlMs: 5 } },
      { everyMs: 9_000 },
    ];
    const seen = changes.map((change) => [
      driver.job({ op: "putSchedule", queue: 1, name: "n", ...change })["result"],
      driver.machine.jobs.schedule(ONE, "n")?.nextTickMs,
    ]);
    expect(seen).toEqual([
      ["unchanged", TICK],
      ["unchanged", TICK],
      ["updated", TICK],
      ["updated", 0],
    ]);
    expect(fire(driver, 0, { version })).toBe("not-as-expected");
  });

  it("a paused schedule is not due, but can be run by hand", () => {
    const driver = planned();
    driver.job({ op: "changeSchedule", queue: 1, name: "n", action: "pause" });
    expect(driver.machine.jobs.dueSchedules(TICK, 9)).toEqual([]);
    expect([fire(driver, 0), fire(driver, 1, { mode: "manual" })]).toEqual([
      "not-as-expected",
      "sent",
    ]);
  });

  it("a resumed schedule is planned from after its last tick, even if the leader's clock is behind", () => {
    const driver = planned();
    fire(driver, TICK);
    for (const action of ["pause", "resume"] as const)
      driver.job({ op: "changeSchedule", queue: 1, name: "n", action });
    expect(driver.machine.jobs.schedule(ONE, "n")).toMatchObject({ nextTickMs: 0, fromMs: TICK });
  });

  it.each([
    ["the previous message is still there", planned.bind(undefined, { overlap: "skip" })],
    ["the queue is full", planned.bind(undefined, {}, { maxMessages: 1 })],
  ])("a tick is skipped and counted while %s", (_when, create) => {
    const driver = create();
    expect([fire(driver, TICK), fire(driver, TICK + 1_000)]).toEqual(["sent", "skipped"]);
    driver.run([{ op: "tombstone", queue: 1, leases: driver.lease(1) }]);
    expect(fire(driver, TICK + 2_000)).toBe("sent");
    expect(driver.machine.jobs.events(ONE)).toEqual({ scheduled: 2, tickSkipped: 1 });
  });

  it("schedules are listed by name in pages, survive a purge, and are deleted with their queue", () => {
    const driver = new Level5Driver({});
    for (const name of "hcfadgbe") driver.job({ op: "putSchedule", queue: 1, name });
    driver.run([{ op: "purge", queue: 1 }]);
    const page = driver.machine.jobs.schedules(ONE, { after: "b", limit: 2 });
    expect(page?.map(({ name }) => name)).toEqual(["c", "d"]);
    expect(driver.machine.jobs.dueSchedules(0, 3)).toHaveLength(3);
    driver.run([{ op: "delete", queue: 1 }]);
    expect(resumed(driver).machine.jobs.dueSchedules(TICK, 9)).toEqual([]);
  });
});
