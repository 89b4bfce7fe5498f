/** Tests the job features that concern single messages: cancellation, slots, retries, expiry, length and results. */

import { decodeUtf8, logIndex } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { ATTEMPT_LISTS_MAX, HOUSEKEEPING_STEPS_MAX } from "../src/format/limits.ts";
import { DEAD_LETTER_NOW, queueId } from "../src/index.ts";
import { Driver, resumed } from "./driver.ts";
import { HOUR, leasesOf, send } from "./fixtures.ts";
import { deadLettersTo, FIFO_QUEUE, JobDriver, Level5Driver } from "./job-driver.ts";

const ONE = queueId(1);
const retry = { initialMs: 1_000, maxMs: 24 * HOUR, factorPercent: 1_000, jitterPercent: 0 };

function peekAll(driver: JobDriver, queue = 1) {
  return (
    driver.machine.peek(queueId(queue), { order: "all", after: 0, limit: 100 })?.messages ?? []
  );
}

function change(
  driver: JobDriver,
  action: "cancel" | "reschedule" | "retry",
  message: number | string,
  rest: { queue?: number; delayMs?: number; id?: string } = {},
): unknown {
  return driver.job({ op: "changeMessage", queue: 1, action, message, ...rest })["result"];
}

describe("acting on one message", () => {
  it("cancel removes a waiting message, and never one that is in flight", () => {
    const driver = new JobDriver({});
    driver.send({}, {}, { delayMs: 5_000 });
    driver.take(1);
    expect([1, 2, 3, 3, 9].map((number) => change(driver, "cancel", number))).toEqual([
      "in-flight",
      "cancelled",
      "cancelled",
      "gone",
      "gone",
    ]);
    expect(driver.depth()).toEqual([0, 1, 0]);
  });

  it("a retried cancel gets its first outcome", () => {
    const driver = new JobDriver({});
    driver.send({});
    expect(change(driver, "cancel", 1, { id: "a" })).toBe("cancelled");
    expect(change(driver, "cancel", 0, { id: "a" })).toBe("cancelled");
  });

  it("cancelling the delayed head of a FIFO group unblocks the group", () => {
    const driver = new JobDriver(FIFO_QUEUE);
    const messages = ["a", "b"].map((deduplicationId) => ({ group: "g", deduplicationId }));
    driver.job({ op: "sendFifoJobs", queue: 1, messages });
    change(driver, "reschedule", 1, { delayMs: HOUR });
    expect(driver.take()).toEqual([]);
    change(driver, "cancel", 1);
    expect(driver.take()).toEqual([2]);
  });

  it("a reschedule moves the due time either way, but not past the retention period", () => {
    const driver = new JobDriver({ retentionMs: HOUR });
    driver.send({ delayMs: 5_000 }, {});
    expect(change(driver, "reschedule", 2, { delayMs: HOUR })).toBe("too-late");
    change(driver, "reschedule", 2, { delayMs: 100 });
    change(driver, "reschedule", 1, { delayMs: 0 });
    expect(driver.take()).toEqual([1]);
    driver.advance(100);
    expect(driver.take()).toEqual([2]);
  });

  it("a retried dead letter returns with its priority and attempts, and its result follows it", () => {
    const driver = new JobDriver(deadLettersTo(2, 1), {});
    driver.send({ priority: "high", keepResultMs: HOUR });
    driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne(), failure: "boom" });
    expect(driver.result(1)).toMatchObject({ status: "dead", failure: "boom" });
    driver.send({});
    expect(change(driver, "retry", 2)).toBe("not-dead-letter");
    expect(change(driver, "retry", 1, { queue: 2 })).toBe("retried");
    expect(driver.result(1)?.status).toBe("waiting");
    const job = { priority: "high", attempts: [{ number: 1, failure: "boom" }] };
    expect(peekAll(driver)[1]).toMatchObject({ receiveCount: 0, originSequence: 1, job });
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), result: "at last" });
    expect(decodeUtf8(driver.result(1)?.value ?? new Uint8Array())).toBe("at last");
  });
});

describe("slots", () => {
  it("the newest send wins, including its due time", () => {
    const driver = new JobDriver({});
    driver.send({ slot: "s", delayMs: 100, keepResultMs: HOUR });
    driver.send({ slot: "s", delayMs: 500 });
    driver.advance(499);
    expect([driver.take(), driver.result(1)?.status]).toEqual([[], "cancelled"]);
    driver.advance(1);
    expect(driver.take()).toEqual([2]);
  });

  it("an update that arrives while the message runs is delivered after it", () => {
    const driver = new JobDriver({});
    driver.send({ slot: "s" });
    const lease = driver.leaseOne();
    driver.send({ slot: "s" }, { slot: "s" });
    expect([driver.take(), driver.depth()]).toEqual([[], [0, 1, 1]]);
    driver.run([{ op: "tombstone", queue: 1, leases: [lease] }]);
    expect(driver.take()).toEqual([3]);
  });

  it("the waiting message supersedes a running one that fails", () => {
    const driver = new JobDriver({});
    driver.send({ slot: "s" });
    driver.leaseOne(1, 100);
    driver.send({ slot: "s" });
    driver.advance(100);
    expect([driver.take(), driver.depth()]).toEqual([[2], [0, 1, 0]]);
  });

  it("constant updates postpone a message only up to the maximum delay", () => {
    const driver = new JobDriver({});
    for (let sent = 0; sent < 10; sent++) {
      expect(driver.take()).toEqual([]);
      driver.send({ slot: "s", delayMs: 500, maxDelayMs: 1_000 });
      driver.advance(100);
    }
    expect(driver.take()).toEqual([10]);
  });

  it.each([
    [6, JobDriver, 3],
    [5, Level5Driver, 1],
  ])(
    "at level %i, a replacement keeps the place in a backlog, and has the new body",
    (_, Machine, firstSequence) => {
      const driver = new Machine({});
      driver.send({ slot: "s" }, {});
      expect(driver.send({ slot: "s" })).toMatchObject({ firstSequence });
      expect(peekAll(driver).map(({ entry }) => entry)).toEqual([driver.index, driver.index - 1]);
      expect([...driver.bodies.values()]).toEqual([1, 1]);
    },
  );

  it("after a restore, storage still finds every body of a page in which a body was replaced", () => {
    const driver = new JobDriver({ ...deadLettersTo(9, 1, 7), jobs: { deadLetterExpired: true } });
    for (const job of [{ slot: "s" }, {}, { slot: "s", ttlMs: 5 }]) driver.send(job);
    // The message loses its job record in the outbox.
    driver.advance(5);
    const { machine } = resumed(driver);
    const found: number[] = [];
    for (const entry of [3, 4].map(logIndex))
      machine.visitLiveBodies({ from: entry, upTo: entry }, (index) => found.push(index));
    expect(found).toEqual([3, 4]);
  });

  it("cancelling a slot removes its waiting message only", () => {
    const driver = new JobDriver({});
    driver.send({ slot: "s" });
    driver.take();
    driver.send({ slot: "s" });
    const results = ["s", "s", "other"].map((slot) => change(driver, "cancel", slot));
    expect(results).toEqual(["cancelled", "in-flight", "gone"]);
  });
});

describe("retries", () => {
  it("an expired lease backs off by the queue's policy, up to its maximum", () => {
    const driver = new JobDriver({ jobs: { retry } });
    driver.run([send(1, 1)]);
    for (const delayMs of [1_000, 10_000, 100_000, 1_000_000, 10_000_000, 24 * HOUR, 24 * HOUR]) {
      driver.leaseOne(1, 10);
      driver.advance(10);
      driver.advance(delayMs - 1);
      expect(driver.depth()).toEqual([0, 0, 1]);
      driver.advance(1);
    }
    expect(peekAll(driver)[0]?.job?.attempts.at(-1)).toMatchObject({
      number: 7,
      failure: "lease expired",
    });
  });

  it("jitter spreads the retries below the policy's delay", () => {
    const driver = new JobDriver({ jobs: { retry: { ...retry, jitterPercent: 50 } } });
    driver.run([send(1, 50)]);
    driver.lease(50, 1, 10);
    driver.advance(10);
    const delays = peekAll(driver).map(({ untilMs = 0 }) => untilMs - driver.timeMs);
    expect(delays.filter((ms) => ms < 500 || ms > 1_000)).toEqual([]);
    expect(new Set(delays).size).toBeGreaterThan(30);
  });

  it("only the ten most recent attempts are kept", () => {
    const driver = new JobDriver({});
    driver.send({});
    for (let attempt = 1; attempt <= 12; attempt++)
      driver.run([
        { op: "fail", queue: 1, leases: [driver.leaseOne()], failure: `try ${attempt}` },
      ]);
    const failures = peekAll(driver)[0]?.job?.attempts.map(({ failure }) => failure);
    expect(failures).toEqual([3, 4, 5, 6, 7, 8, 9, 10, 11, 12].map((attempt) => `try ${attempt}`));
  });

  it("beyond the limit on messages with attempts, a failed message keeps only its last reason", () => {
    // This driver does not check the invariants after each of the many entries.
    const driver = new Driver();
    const creations = [deadLettersTo(2, 1), {}].map(
      (attributes, i) => ({ op: "create", queue: i + 1, attributes }) as const,
    );
    driver.run(creations);
    for (let failed = 0; failed <= ATTEMPT_LISTS_MAX; failed += 1_000) {
      driver.run([send(1, 1_000)]);
      driver.run([
        { op: "fail", queue: 1, leases: leasesOf(driver, 1, 1_000, 9), failure: "boom" },
      ]);
    }
    const around = driver.machine.peek(queueId(2), {
      order: "all",
      after: ATTEMPT_LISTS_MAX - 1,
      limit: 2,
    });
    expect(around?.messages.map(({ job, failure }) => [job?.attempts.length, failure])).toEqual([
      [1, "boom"],
      [undefined, "boom"],
    ]);
    expect(driver.machine.checkInvariants()).toBeUndefined();
  });

  it("a retry that retention would prevent is dead-lettered at once, like a final failure", () => {
    const driver = new JobDriver({ retentionMs: HOUR, ...deadLettersTo(2, 100) }, {});
    driver.send({}, {}, {});
    for (const ms of [HOUR - 1, HOUR, DEAD_LETTER_NOW]) {
      const [number, token] = driver.leaseOne();
      driver.job({ op: "releaseJobs", queue: 1, lease: [number, token, ms] });
    }
    expect([driver.depth(), driver.depth(2)]).toEqual([
      [0, 0, 1],
      [2, 0, 0],
    ]);
  });
});

describe("the time to live", () => {
  it("a message expires behind others, counted from the end of its delay", () => {
    const driver = new JobDriver({});
    driver.send({}, { ttlMs: 100, delayMs: 50, keepResultMs: HOUR });
    driver.advance(149);
    expect([driver.depth(), driver.machine.nextDue()]).toEqual([[2, 0, 0], driver.timeMs + 1]);
    driver.advance(1);
    expect([driver.depth(), driver.result(2)?.status]).toEqual([[1, 0, 0], "expired"]);
    const { machine } = driver;
    expect([machine.explain(ONE, driver.idOf(2))?.fate, machine.expired]).toEqual([
      "ttl-expired",
      0,
    ]);
  });

  it("a change of a FIFO queue's delay moves the start of the time to live", () => {
    const driver = new JobDriver({ ...FIFO_QUEUE, delayMs: 100 });
    const messages = [{ group: "g", deduplicationId: "d", ttlMs: 50 }];
    driver.job({ op: "sendFifoJobs", queue: 1, messages });
    driver.run([{ op: "set", queue: 1, attributes: { delayMs: 900 } }]);
    driver.advance(900);
    expect(driver.take()).toEqual([1]);
  });

  it.each([0, 900])(
    "a FIFO queue's new delay of %i ms does not shift a postponed job",
    (delayMs) => {
      const driver = new JobDriver({ ...FIFO_QUEUE, delayMs: 100 });
      driver.job({
        op: "sendFifoJobs",
        queue: 1,
        messages: [{ group: "g", deduplicationId: "d" }],
      });
      driver.advance(100);
      const [number, token] = driver.leaseOne();
      driver.job({ op: "releaseJobs", queue: 1, lease: [number, token, 500], isPostponed: true });
      driver.replace(resumed(driver).machine);
      driver.run([{ op: "set", queue: 1, attributes: { delayMs } }]);
      driver.advance(499);
      expect(driver.take()).toEqual([]);
      driver.advance(1);
      expect(driver.take()).toEqual([1]);
    },
  );

  it("a running handler may finish, but its message is not delivered again", () => {
    const driver = new JobDriver({ ...deadLettersTo(2, 5), jobs: { deadLetterExpired: true } }, {});
    driver.send({ ttlMs: 100 }, { ttlMs: 100 });
    const leases = driver.lease(2, 1, 500);
    driver.advance(200);
    const acknowledged = driver.run([{ op: "tombstone", queue: 1, leases: leases.slice(0, 1) }]);
    expect(acknowledged).toMatchObject([{ results: [0] }]);
    driver.advance(300);
    expect(peekAll(driver)).toEqual([]);
    expect(peekAll(driver, 2)).toMatchObject([{ originSequence: 2, failure: "expired" }]);
  });

  it("no lease begins while more messages are due to expire than one entry removes", () => {
    const driver = new JobDriver({});
    const messages = Array.from({ length: HOUSEKEEPING_STEPS_MAX / 2 }, () => ({ ttlMs: 10 }));
    for (let batch = 0; batch < 3; batch++) driver.send(...messages);
    driver.send({});
    driver.timeMs += 10;
    expect(driver.take()).toEqual([3 * messages.length + 1]);
  });
});

describe("the maximum length", () => {
  it("counts messages in every state, and refuses a whole send", () => {
    const driver = new JobDriver({ jobs: { maxMessages: 4 } });
    driver.send({}, { delayMs: 50 }, { slot: "s" });
    driver.take(1);
    const refused = { kind: "rejected", reason: "queue-full" };
    expect([driver.send({}, {}), ...driver.run([send(1, 2)])]).toEqual([refused, refused]);
    expect(driver.send({}, { slot: "s" })).toMatchObject({ kind: "sent" });
    expect(driver.machine.jobs.events(ONE)).toMatchObject({ refused: 4 });
  });

  it("a full FIFO queue still recognises a duplicate", () => {
    const driver = new JobDriver({ ...FIFO_QUEUE, jobs: { maxMessages: 1 } });
    const kinds = ["a", "a", "b"].map((deduplicationId) => {
      const messages = [{ size: 1, group: "g", deduplicationId }];
      return driver.run([{ op: "sendFifo", queue: 1, messages }])[0]?.["kind"];
    });
    expect(kinds).toEqual(["sent", "sent", "rejected"]);
  });

  it("dead letters exceed it, and a move task waits for room", () => {
    const jobs = { maxMessages: 1 };
    const driver = new JobDriver({ ...deadLettersTo(2, 1), jobs }, { jobs });
    for (let round = 0; round < 2; round++) {
      driver.send({});
      driver.run([{ op: "release", queue: 1, leases: [driver.leaseOne()] }]);
    }
    driver.run([{ op: "startMove", queue: 2, task: 1 }]);
    driver.advance(1_000);
    expect([driver.depth(), driver.depth(2)]).toEqual([
      [1, 0, 0],
      [1, 0, 0],
    ]);
    driver.run([{ op: "tombstone", queue: 1, leases: [driver.leaseOne()] }]);
    driver.advance(1_000);
    expect(driver.machine.moveTasks(queueId(2))).toMatchObject([{ status: "completed", moved: 2 }]);
  });
});

describe("results", () => {
  it("a result that was stored before the lookup is found until it is no longer kept", () => {
    const driver = new JobDriver({});
    driver.send({ keepResultMs: 1_000 });
    const [number, token] = driver.leaseOne();
    driver.job({ op: "extendJobs", queue: 1, lease: [number, token, 500], progress: "half" });
    expect(driver.result(1)).toMatchObject({ status: "running", progress: "half" });
    driver.run([{ op: "tombstone", queue: 1, leases: [[number, token]] }]);
    driver.advance(999);
    expect(driver.result(1)?.status).toBe("done");
    driver.advance(1);
    expect(driver.result(1)?.status).toBe("unknown");
  });

  it("retention and a purge end the wait for a result", () => {
    const driver = new JobDriver({ retentionMs: 1_000 });
    driver.send({ keepResultMs: HOUR });
    driver.advance(2_000);
    driver.send({ keepResultMs: HOUR });
    driver.run([{ op: "purge", queue: 1 }]);
    expect(driver.machine.jobs.drainEnded().map(({ sequence }) => sequence)).toEqual([1, 0]);
    expect([driver.result(1)?.status, driver.result(2)?.status]).toEqual(["expired", "unknown"]);
  });
});

describe("acknowledge and send", () => {
  it("of two workers with the same message, only the one with the current lease sends", () => {
    const driver = new JobDriver({}, {});
    driver.send({});
    const first = driver.leaseOne(1, 10);
    driver.advance(10);
    const results = [first, driver.leaseOne(), first].map((lease) => {
      return driver.job({ op: "complete", queue: 1, lease, messages: [{ target: 2 }] })["result"];
    });
    expect([results, driver.depth(2)]).toEqual([
      ["stale", "completed", "gone"],
      [1, 0, 0],
    ]);
  });

  it("in a log of level 5, a message for a full queue fails the whole command", () => {
    const driver = new Level5Driver({}, {}, { jobs: { maxMessages: 1 } });
    driver.send({});
    const messages = [{ target: 2 }, { target: 3 }, { target: 3 }];
    const outcome = driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
    expect(outcome).toEqual({ kind: "rejected", reason: "queue-full" });
    expect([driver.depth(), driver.depth(2)]).toEqual([
      [0, 1, 0],
      [0, 0, 0],
    ]);
  });

  it("a message for another Raft group waits unseen in the outbox, and is dropped if its queue is gone", () => {
    const driver = new JobDriver({});
    driver.send({});
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages: [{ target: 9 }] });
    expect(driver.machine.stats()).toMatchObject([{ taken: 1, removed: 1 }]);
    expect([peekAll(driver), driver.machine.describe(ONE)?.outbox]).toEqual([[], 1]);
    const items = [{ queue: 1, sequence: 2, target: 9 }];
    driver.run([{ op: "recall", reason: "target-gone", items }]);
    expect([driver.depth(), driver.bodies.size]).toEqual([[0, 0, 0], 0]);
    expect(driver.machine.jobs.events(ONE)).toEqual({ undeliverable: 1 });
  });
});
