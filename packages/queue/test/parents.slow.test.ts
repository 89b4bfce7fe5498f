/** Tests the parent's side of fan-in: waiting, reports, the release and the views. */

import { groupId, must } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { BLOCK_BYTES } from "../src/format/fan-in/place-block.ts";
import { PLACE, queueId, sequence } from "../src/index.ts";
import type { PlainOutcome } from "./driver.ts";
import { HOUR } from "./fixtures.ts";
import { deadLettersTo } from "./job-driver.ts";
import { FIRST, ParentDriver } from "./parent-driver.ts";

const DAY = 24 * HOUR;
const QUEUE = queueId(1);
const WAITING = [0, 0, 1];
const AVAILABLE = [1, 0, 0];

function range(first: number, end: number): number[] {
  return Array.from({ length: end - first }, (_, i) => first + i);
}

describe("a waiting parent", () => {
  it("outlasts its retention period and its time to live, which both count from the release", () => {
    for (const ttlMs of [undefined, 2 * HOUR]) {
      const driver = new ParentDriver({ retentionMs: 4 * HOUR, delayMs: 60_000 });
      driver.send({ children: 1, ttlMs });
      driver.advance(400 * DAY);
      driver.reload();
      driver.advance(400 * DAY);
      expect([driver.depth(), driver.take()]).toEqual([WAITING, []]);
      driver.report(PLACE.done, [0]);
      expect(driver.machine.oldestSecond(QUEUE)).toBe(driver.timeMs / 1_000);
      driver.advance((ttlMs ?? 4 * HOUR) - 1);
      expect(driver.depth()).toEqual(AVAILABLE);
      driver.advance(2_000);
      expect(driver.depth()).toEqual([0, 0, 0]);
    }
  });

  it("does not keep the other messages of its page from expiring", () => {
    const driver = new ParentDriver({ retentionMs: HOUR });
    driver.send({ children: 1 }, {});
    driver.advance(2 * HOUR);
    expect(driver.depth()).toEqual(WAITING);
  });

  it("stays where it is through a move task, an export, new attributes and a restore", () => {
    const driver = new ParentDriver({}, {});
    driver.send({ children: 2, ttlMs: 1, group: "g" });
    driver.report(PLACE.done, [1]);
    driver.run([{ op: "startMove", queue: 1, task: 1, destination: 2 }]);
    const removal = { sequence: 1, originQueue: 1, originSequence: 1 };
    driver.job({ op: "removeMessages", queue: 1, removal });
    const jobs = { deadLetterExpired: true };
    const attributes = { delayMs: 1, retentionMs: 60_000, jobs, ...deadLettersTo(2, 1) };
    driver.run([{ op: "set", queue: 1, attributes }]);
    expect(driver.change({ action: "retry" })).toBe("not-dead-letter");
    driver.advance(DAY);
    driver.reload();
    driver.machine.markRestored("backup");
    driver.machine.endLeases();
    driver.resumeAfter(DAY);
    expect([driver.depth(), driver.depth(2)]).toEqual([WAITING, [0, 0, 0]]);
    expect(driver.result(1)?.waitingAt).toEqual(FIRST);
    driver.report(PLACE.done, [0]);
    expect(driver.take()).toEqual([1]);
  });

  it("is rescheduled only by a call that accepts incomplete work, and then stops counting", () => {
    const driver = new ParentDriver({ retentionMs: HOUR });
    driver.send({ children: 3 });
    driver.report(PLACE.done, [0]);
    for (const retainsFromDue of [undefined, true])
      expect(driver.change({ action: "reschedule", retainsFromDue })).toBe("waits-for-children");
    expect(driver.depth()).toEqual(WAITING);
    const forced = { action: "reschedule", acceptsIncomplete: true, delayMs: DAY } as const;
    expect(driver.change(forced)).toBe("rescheduled");
    expect(driver.report(PLACE.done, [1, 2])).toMatchObject({ changed: false });
    expect([driver.depth(), driver.result(1)?.waitingAt]).toEqual([WAITING, undefined]);
    driver.advance(DAY);
    expect(driver.depth()).toEqual(AVAILABLE);
    expect(driver.counts()).toEqual({ total: 3, done: 1, failed: 0, failedIndexes: [] });
  });

  it("has no deadline in a peek, nor one that a step of the wall clock could shift", () => {
    const driver = new ParentDriver({});
    const place = { ...FIRST, sequence: sequence(9), index: 0 };
    driver.send({ children: 1, ttlMs: DAY, place }, { delayMs: DAY });
    const [message] =
      driver.machine.peek(QUEUE, { order: "delayed", after: 0, limit: 1 })?.messages ?? [];
    const job = { waitsForChildren: true, hasPlace: true, expiresAt: 0, children: { total: 1 } };
    expect(message).toMatchObject({ state: "delayed", untilMs: undefined, job });
    expect(message?.job?.childrenChangedAt).toBe(driver.timeMs);
    const steps = [{ index: 1, afterMs: driver.timeMs, steppedMs: HOUR }];
    const shifted = (): number => {
      const survey = driver.machine.surveyDeadlines(steps);
      for (let step = survey.next(); ; step = survey.next())
        if (step.done) return step.value.messages;
    };
    expect(shifted()).toBe(1);
    driver.advance(1_000);
    driver.report(PLACE.done, [0]);
    expect(shifted()).toBe(1);
  });

  it("is stalled after a day in which none of its places has changed", () => {
    const driver = new ParentDriver({});
    const stalled = (): number => driver.machine.jobs.counts(QUEUE)?.stalledParents ?? 0;
    driver.send({ children: 2 }, { children: 2 });
    driver.advance(23 * HOUR);
    driver.report(PLACE.failed, [0]);
    expect(stalled()).toBe(0);
    driver.advance(HOUR);
    expect(stalled()).toBe(1);
    driver.report(PLACE.failed, [0]);
    driver.advance(23 * HOUR);
    driver.reload();
    expect(stalled()).toBe(2);
    driver.report(PLACE.done, [0, 1]);
    driver.change({ action: "cancel", message: 2 });
    expect(stalled()).toBe(0);
  });

  it("is stalled at once if it has a failed place and no pending one", () => {
    const driver = new ParentDriver({});
    const stalled = (): number => driver.machine.jobs.counts(QUEUE)?.stalledParents ?? 0;
    driver.send({ children: 3 });
    driver.report(PLACE.failed, [0, 1]);
    expect(stalled()).toBe(0);
    driver.report(PLACE.done, [2]);
    expect(stalled()).toBe(1);
    driver.reload();
    driver.report(PLACE.done, [0]);
    expect(stalled()).toBe(1);
    driver.report(PLACE.done, [1]);
    expect(stalled()).toBe(0);
  });

  it.each(["release", "cancel", "purge", "delete"] as const)("frees its blocks at a %s", (op) => {
    const driver = new ParentDriver({});
    driver.send({ children: 3_000 });
    const before = driver.jobBytes();
    driver.report(PLACE.done, [0, 1_024, 2_999]);
    expect(driver.jobBytes()).toBeGreaterThan(before + 3 * BLOCK_BYTES);
    driver.reload();
    if (op === "release") {
      driver.report(PLACE.done, range(0, 3_000));
      expect(driver.jobBytes()).toBe(before);
    } else {
      if (op === "cancel") driver.change({ action: op });
      else driver.run([{ op, queue: 1 }]);
      expect(driver.jobBytes()).toBe(0);
    }
    expect(driver.report(PLACE.done, [5])).toMatchObject({ kind: "done", changed: false });
    driver.reload();
  });
});

describe("reportChildren", () => {
  it("releases a parent once, when its last place is done", () => {
    const driver = new ParentDriver({});
    driver.send({ children: 3 });
    driver.report(PLACE.done, [2]);
    driver.report(PLACE.failed, [0, 1, 2]);
    expect(driver.counts()).toEqual({ total: 3, done: 1, failed: 2, failedIndexes: [0, 1] });
    driver.report(PLACE.done, [0, 2]);
    expect(driver.report(PLACE.failed, [0])).toMatchObject({ changed: false });
    expect(driver.depth()).toEqual(WAITING);
    driver.report(PLACE.done, [1]);
    expect(driver.take()).toEqual([1]);
    driver.report(PLACE.done, [1]);
    expect(driver.depth()).toEqual([0, 1, 0]);
  });

  it("releases a parent that allows failures when no place is pending", () => {
    const driver = new ParentDriver({});
    driver.send({ children: 2, allowFailures: true });
    driver.report(PLACE.failed, [1]);
    expect(driver.depth()).toEqual(WAITING);
    driver.report(PLACE.done, [0]);
    expect(driver.depth()).toEqual(AVAILABLE);
  });

  it("is not needed for a parent without places, even in a queue with a delay", () => {
    const driver = new ParentDriver({ delayMs: 60_000 });
    driver.send({ children: 0 });
    expect(driver.depth()).toEqual(AVAILABLE);
    expect(driver.counts()).toEqual({ total: 0, done: 0, failed: 0, failedIndexes: [] });
  });

  it("drops the places beyond the total, and the reports for any other address", () => {
    const driver = new ParentDriver({});
    driver.send({ children: 2 }, { delayMs: HOUR });
    const others = [{ group: groupId(1) }, { queueId: queueId(2) }, { sequence: sequence(2) }];
    for (const other of [...others, { sequence: sequence(3) }])
      expect(driver.report(PLACE.done, [0, 1], { ...FIRST, ...other })["changed"]).toBe(false);
    expect(driver.report(PLACE.done, [2, 3, 4, 1_024, 99_999])["changed"]).toBe(false);
    driver.report(PLACE.done, [1, 2]);
    expect([driver.counts()?.done, driver.depth()]).toEqual([1, [0, 0, 2]]);
  });

  it("lists the 100 lowest failed indexes while failed places become done", () => {
    const driver = new ParentDriver({});
    const failed = range(0, 300).map((i) => i * 333);
    driver.send({ children: 100_000 });
    driver.report(PLACE.failed, failed.slice(150));
    expect(driver.counts()?.failedIndexes).toEqual(failed.slice(150, 250));
    driver.report(PLACE.failed, failed.slice(0, 150).reverse());
    expect(driver.counts()?.failedIndexes).toEqual(failed.slice(0, 100));
    driver.reload();
    driver.report(PLACE.done, failed.slice(1, 120));
    expect(driver.counts()?.failedIndexes).toEqual([0, ...failed.slice(120, 219)]);
    driver.reload();
    driver.report(PLACE.done, range(0, 99_567));
    expect(driver.counts()).toMatchObject({ done: 99_567, failed: 1, failedIndexes: [99_567] });
    driver.report(PLACE.done, range(99_567, 100_000));
    expect(driver.depth()).toEqual(AVAILABLE);
  });
});

describe("a released parent", () => {
  it("keeps its counts in its grants, its dead letter, its redrive and its result", () => {
    const driver = new ParentDriver(deadLettersTo(2, 1), {});
    const children = { total: 2, done: 1, failed: 1, failedIndexes: [1] };
    const receive = (): PlainOutcome =>
      must(driver.run([{ op: "receive", queue: 1, limit: 2, visibilityMs: 1 }])[0], "a grant");
    const place = { ...FIRST, sequence: sequence(9), index: 0 };
    driver.send({ children: 2, allowFailures: true, keepResultMs: DAY }, { place });
    driver.report(PLACE.done, [0]);
    driver.report(PLACE.failed, [1]);
    expect(receive()).toMatchObject({ children: [children, undefined], hasPlace: [0, 1] });
    driver.advance(1);
    driver.report(PLACE.done, [1]);
    driver.reload();
    expect(driver.result(1)).toMatchObject({ status: "dead", children });
    expect(driver.machine.explain(QUEUE, driver.idOf(1))?.message?.job?.children).toEqual(children);
    expect(driver.change({ action: "retry", queue: 2 })).toBe("retried");
    const grant = receive();
    expect([grant["children"], grant["hasPlace"]]).toEqual([[children], undefined]);
    driver.job({ op: "complete", queue: 1, lease: [3, 3] });
    driver.reload();
    expect(driver.result(1)).toMatchObject({ status: "done", children });
  });
});
