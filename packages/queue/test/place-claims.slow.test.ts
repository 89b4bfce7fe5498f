/** Tests claims and closed parents. The driver checks the invariants after every entry. */

import { ByteWriter, groupId, must } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import {
  encodeRecoverGroup,
  firstLevelWith,
  messageId,
  PLACE,
  queueId,
  sequence,
  stateOfPlace,
} from "../src/index.ts";
import { Driver, entryOf } from "./driver.ts";
import { encodeJobCommand, reportOf } from "./job-driver.ts";
import { FIRST, ParentDriver } from "./parent-driver.ts";

const SECOND = { ...FIRST, sequence: sequence(2) };
const WAITING = [0, 0, 1];

class Level10Driver extends ParentDriver {
  protected static override readonly level: number = 10;
}

function withParent(children: number, allowFailures?: true): ParentDriver {
  const driver = new ParentDriver({});
  driver.send({ children, allowFailures });
  return driver;
}

describe("a claim", () => {
  it("adds one place for each fingerprint, and the parent waits for that place too", () => {
    const driver = withParent(2);
    expect([7, 8, 7].map((each) => driver.claim(each))).toEqual([
      { kind: "added", index: 2 },
      { kind: "added", index: 3 },
      { kind: "found", index: 2, state: PLACE.pending },
    ]);
    driver.report(PLACE.done, [0, 1, 2]);
    driver.report(PLACE.failed, [3]);
    driver.reload();
    expect([7, 8].map((each) => driver.claim(each))).toEqual([
      { kind: "found", index: 2, state: PLACE.done },
      { kind: "found", index: 3, state: PLACE.failed },
    ]);
    expect(driver.depth()).toEqual(WAITING);
    driver.report(PLACE.done, [3]);
    expect(driver.counts()).toEqual({ total: 4, done: 4, failed: 0, failedIndexes: [] });
    expect([driver.claim(7), driver.take()]).toEqual([{ kind: "not-waiting" }, [1]]);
  });

  it("starts as pending, even if a report has named its index before", () => {
    const driver = withParent(2);
    driver.report(PLACE.done, [0, 2]);
    driver.claim(7);
    expect(driver.claim(7)).toEqual({ kind: "found", index: 2, state: PLACE.pending });
  });

  it("keeps its index through checkpoints while other parents come and go", () => {
    const driver = withParent(1);
    driver.send({ children: 5 });
    for (let each = 0; each < 70; each++) {
      expect(driver.claim(each)).toEqual({ kind: "added", index: 1 + each });
      expect(driver.claim(69 - each, SECOND)).toEqual({ kind: "added", index: 5 + each });
      if (each % 16 === 15) driver.reload();
    }
    driver.change({ action: "cancel" });
    driver.reload();
    for (let each = 0; each < 70; each++)
      expect(driver.claim(69 - each, SECOND)).toMatchObject({ kind: "found", index: 5 + each });
  });

  it("is refused by a full parent, which still finds its earlier claims", () => {
    const driver = withParent(99_999);
    expect([1, 2, 1].map((each) => driver.claim(each))).toEqual([
      { kind: "added", index: 99_999 },
      { kind: "full" },
      { kind: "found", index: 99_999, state: PLACE.pending },
    ]);
  });

  it("changes nothing at an address where no parent waits", () => {
    const driver = withParent(1);
    driver.send({});
    const others = [
      { sequence: sequence(2) },
      { sequence: sequence(9) },
      { queueId: queueId(9) },
      { group: groupId(1) },
    ];
    for (const other of others)
      expect(driver.claim(1, { ...FIRST, ...other })).toEqual({ kind: "not-waiting" });
    expect(driver.counts()?.total).toBe(1);
  });

  it("changes the state hash by its fingerprint", () => {
    const hashes = [1, 2].map((fingerprint) => {
      const driver = withParent(1);
      driver.claim(fingerprint);
      return driver.machine.stateHash();
    });
    expect(hashes[0]).not.toBe(hashes[1]);
  });

  it.each<[string, (driver: ParentDriver) => unknown]>([
    ["its release", (driver) => driver.report(PLACE.done, [...Array(41).keys()])],
    ["a reschedule", (driver) => driver.change({ action: "reschedule", acceptsIncomplete: true })],
    ["a cancellation", (driver) => driver.change({ action: "cancel" })],
    ["a purge", (driver) => driver.run([{ op: "purge", queue: 1 }])],
    ["the deletion of its queue", (driver) => driver.run([{ op: "delete", queue: 1 }])],
  ])("counts as memory until its parent stops waiting through %s", (_, end) => {
    const driver = withParent(1);
    const before = driver.jobBytes();
    driver.claimMany(40);
    driver.reload();
    expect(driver.jobBytes()).toBeGreaterThan(before + 40 * 8);
    end(driver);
    expect(driver.jobBytes()).toBeLessThanOrEqual(before);
    driver.reload();
    expect(driver.claim(0)).toEqual({ kind: "not-waiting" });
  });
});

describe("a closed parent", () => {
  it.each([undefined, true] as const)(
    "keeps its counts and is never released (allowFailures: %s), but can be cancelled",
    (allowFailures) => {
      const driver = withParent(1, allowFailures);
      driver.claim(7);
      expect([driver.close(FIRST), driver.close(FIRST)]).toEqual([[true], [true]]);
      driver.reload();
      expect([7, 8].map((each) => driver.claim(each))).toEqual([
        { kind: "closed" },
        { kind: "closed" },
      ]);
      driver.report(PLACE.done, [0]);
      driver.report(allowFailures ? PLACE.failed : PLACE.done, [1]);
      for (const acceptsIncomplete of [undefined, true])
        expect(driver.change({ action: "reschedule", acceptsIncomplete })).toBe("parent-closed");
      driver.reload();
      expect(driver.depth()).toEqual(WAITING);
      expect(driver.result(1)?.children).toMatchObject({ total: 2, done: 0, failed: 0 });
      expect(driver.change({ action: "cancel" })).toBe("cancelled");
      expect(driver.depth()).toEqual([0, 0, 0]);
    },
  );

  it("is stalled at once, and the same command leaves all other messages as they are", () => {
    const driver = withParent(1);
    driver.send({ children: 1 }, { children: 0 }, {}, { children: 1 });
    const addresses = [1, 3, 4, 9, 5].map((each) => ({ ...FIRST, sequence: sequence(each) }));
    expect(driver.close(...addresses)).toEqual([true, false, false, false, true]);
    expect(driver.machine.jobs.counts(FIRST.queueId)?.stalledParents).toBe(2);
    driver.report(PLACE.done, [0], SECOND);
    expect(driver.take().sort()).toEqual([2, 3, 4]);
  });
});

describe("the lookup of a waiting parent", () => {
  it("shows the total with which it was sent, and the states of its places in all blocks", () => {
    const driver = withParent(2_049, true);
    driver.claim(7);
    driver.report(PLACE.done, [1, 2_049]);
    driver.report(PLACE.failed, [1_023, 2_048]);
    driver.close(FIRST);
    const places = must(driver.result(1)?.places, "the places");
    expect(places).toMatchObject({ isClosed: true, allowFailures: true, sentTotal: 2_049 });
    const states = [0, 1, 1_023, 1_025, 2_048, 2_049, 2_050].map((each) =>
      stateOfPlace(places, each),
    );
    expect(states).toEqual([0, PLACE.done, PLACE.failed, 0, PLACE.failed, PLACE.done, 0]);
  });

  it("has only the fields of 2.0.0 at feature level 10, where no parent is at risk", () => {
    const driver = new Level10Driver({});
    driver.send({ children: 1 });
    expect(driver.result(1)).toHaveProperty("waitingAt");
    expect(driver.result(1)).not.toHaveProperty("places");
    expect(driver.machine.jobs.parentsAtRisk().count).toBe(0);
  });
});

it("a recovery counts the waiting parents and names the first 100, even if they are released afterwards", () => {
  const group = groupId(1);
  const driver = new Driver(group);
  driver.run([
    { op: "init", secret: 1 },
    { op: "raise", level: firstLevelWith("hasFlows") },
    { op: "create", queue: 1, attributes: {} },
  ]);
  const messages = [{}, { children: 0 }, ...Array.from({ length: 120 }, () => ({ children: 1 }))];
  const recovery = new ByteWriter();
  encodeRecoverGroup(recovery, { shipmentFloor: 1, targets: [], queueIds: [FIRST.queueId] });
  for (const command of [
    encodeJobCommand({ op: "sendJobs", queue: 1, messages }),
    recovery.take(),
    reportOf({ ...FIRST, group, sequence: sequence(3) }, PLACE.done, [0]),
  ])
    driver.apply(entryOf(command, driver.timeMs));
  const { jobs, secret } = driver.machine;
  const { count, first } = must(jobs.recoveredParents, "the list");
  expect([count, first.length, jobs.parentsAtRisk().count]).toEqual([120, 100, 119]);
  expect(first[0]?.messageId).toBe(messageId(must(secret, "a secret"), FIRST.queueId, sequence(3)));
});
