/** Tests cluster time on leaders and followers, and how a new leader accounts for an outage of all nodes. */
import { clusterTime, monotonic, nodeId, term, wallTime } from "@kqueuey/base";
import { CLUSTER_TIME_END } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { ClusterClock } from "./cluster-clock.ts";

const at = monotonic;

describe("cluster time", () => {
  test("a leader counts on from the log's tail", () => {
    const clock = new ClusterClock();
    clock.raiseFloor(clusterTime(5_000));
    clock.startLeading(term(1), at(100));
    expect(clock.now(at(100))).toBe(5_000);
    expect(clock.now(at(350.7))).toBe(5_250);
  });

  test("a leader whose log turns out to hold a later time counts on from that, and never stands still", () => {
    const clock = new ClusterClock();
    clock.startLeading(term(1), at(0));
    expect(clock.now(at(40))).toBe(40);
    clock.raiseFloor(clusterTime(60_000)); // the end of the log, applied after the election
    expect(clock.now(at(50))).toBe(60_000);
    expect(clock.now(at(80))).toBe(60_030);
    expect(clock.now(at(1_050))).toBe(61_000);
  });

  test("a leader's time goes on however often it is asked for and written down", () => {
    const clock = new ClusterClock();
    clock.startLeading(term(1), at(0));
    for (let now = 0; now <= 100; now += 0.25) clock.raiseFloor(clock.now(at(now)));
    expect(clock.now(at(100))).toBe(100);
  });

  test("a follower's estimate is the fastest pairing, never ahead of the leader", () => {
    const clock = new ClusterClock();
    clock.hear(clusterTime(1_000), term(1), at(50)); // 0 ms of latency
    clock.hear(clusterTime(1_010), term(1), at(90)); // 30 ms of latency
    expect(clock.now(at(100))).toBe(1_050);
  });

  test("a frame that lay in a buffer during a pause does not set the estimate back", () => {
    const clock = new ClusterClock();
    clock.hear(clusterTime(1_000), term(1), at(0));
    clock.hear(clusterTime(1_100), term(1), at(9_000));
    expect(clock.now(at(9_000))).toBe(10_000);
  });

  test("pairings age out, so that a fast local clock cannot run ahead for ever", () => {
    const clock = new ClusterClock();
    clock.hear(clusterTime(0), term(1), at(0));
    // The local clock runs twice as fast as the leader's.
    for (let now = 100; now <= 60_000; now += 100) {
      clock.hear(clusterTime(Math.floor(now / 2)), term(1), at(now));
    }
    expect(clock.now(at(60_000))).toBeLessThanOrEqual(30_000 + 5_100);
  });

  test("a time that no clock shows, from a garbled frame or entry, is not believed", () => {
    const clock = new ClusterClock();
    clock.hear(clusterTime(1_000), term(1), at(50));
    clock.hear(clusterTime(2 ** 47), term(1), at(60));
    clock.raiseFloor(clusterTime(2 ** 40));
    clock.startLeading(term(2), at(70));
    expect(clock.now(at(80))).toBe(1_030);
  });

  test("a newer term's leader replaces what older ones said", () => {
    const clock = new ClusterClock();
    clock.startLeading(term(1), at(0));
    clock.stopLeading(at(1_000));
    expect(clock.now(at(2_000))).toBe(2_000);
    clock.hear(clusterTime(1_990), term(2), at(2_000));
    expect(clock.now(at(2_000))).toBe(1_990);
    clock.hear(clusterTime(9_000), term(1), at(2_000)); // a delayed frame from the deposed leader
    expect(clock.now(at(2_000))).toBe(1_990);
  });

  test("a time at the very end, which no clock shows, is no time", () => {
    const clock = new ClusterClock();
    clock.raiseFloor(clusterTime(CLUSTER_TIME_END));
    clock.hear(clusterTime(CLUSTER_TIME_END), term(1), at(0));
    expect(clock.now(at(0))).toBe(0);
    clock.hear(clusterTime(CLUSTER_TIME_END - 1), term(1), at(0));
    expect(clock.now(at(0))).toBe(CLUSTER_TIME_END - 1);
  });

  test("a pairing is trusted until a whole half of the window has passed after its own", () => {
    const clock = new ClusterClock();
    clock.hear(clusterTime(1_000), term(1), at(0));
    clock.hear(clusterTime(5_000), term(1), at(5_000));
    clock.hear(clusterTime(5_000), term(1), at(5_000.4));
    clock.hear(clusterTime(10_000), term(1), at(10_000.4));
    expect(clock.now(at(10_000.4))).toBe(11_000);
    clock.hear(clusterTime(10_000), term(1), at(10_000.8));
    expect(clock.now(at(10_001))).toBe(10_000);
  });

  test("a leader counts by itself, whatever a newer one says, until it is told that it leads no more", () => {
    const clock = new ClusterClock();
    clock.startLeading(term(1), at(0));
    clock.hear(clusterTime(9_000), term(2), at(1_000));
    expect(clock.now(at(1_000))).toBe(1_000);
    clock.stopLeading(at(1_000));
    expect(clock.now(at(1_500))).toBe(1_500);
    clock.hear(clusterTime(600), term(2), at(1_500));
    expect(clock.now(at(1_500))).toBe(600);
  });
});

/** Creates a restarted node whose catch-up estimate is `estimateMs` at monotonic time 0. */
function started(reckonedMs: number): ClusterClock {
  const clock = new ClusterClock();
  const anchor = { term: term(1), clusterMs: clusterTime(1_000), wallMs: wallTime(50_000) };
  clock.recall(anchor, { ms: at(0), wallMs: wallTime(50_000 + reckonedMs + 50 - 1_000) });
  return clock;
}

describe("a follower reckons that time has passed", () => {
  test("by its own clock since it wrote down a moment, and says so while its leader is far behind", () => {
    const clock = new ClusterClock();
    const anchor = { term: term(1), clusterMs: clusterTime(1_000), wallMs: wallTime(50_000) };
    clock.recall(anchor, { ms: at(10), wallMs: wallTime(54_000) });
    expect(clock.reckoning(at(10))).toBe(4_950);
    expect(clock.reckoning(at(20.5))).toBe(4_960);
    clock.hear(clusterTime(4_850), term(2), at(10));
    expect(clock.reckoning(at(10))).toBe(4_950);
    clock.hear(clusterTime(4_851), term(2), at(10));
    expect(clock.reckoning(at(10))).toBeUndefined();
  });

  test("not back, though its clock was set back, and not past the end", () => {
    const clock = new ClusterClock();
    const moment = { term: term(1), clusterMs: clusterTime(1_000), wallMs: wallTime(50_000) };
    clock.recall(moment, { ms: at(0), wallMs: wallTime(1) });
    expect(clock.reckoning(at(0))).toBe(950);
    const last = clusterTime(CLUSTER_TIME_END - 1);
    clock.recall({ ...moment, clusterMs: last }, { ms: at(0), wallMs: wallTime(1) });
    expect(clock.reckoning(at(49))).toBe(CLUSTER_TIME_END - 2);
    expect(clock.reckoning(at(51))).toBeUndefined();
  });

  test("until a leader that has heard the others is in the log", () => {
    const clock = started(5_000);
    clock.hearSettled(term(1)); // An entry from before the restart.
    expect(clock.reckoning(at(0))).toBe(5_000);
    clock.hear(clusterTime(2_000), term(3), at(0));
    clock.hearSettled(term(2));
    expect(clock.reckoning(at(0))).toBe(5_000);
    clock.hearSettled(term(3));
    expect(clock.reckoning(at(0))).toBeUndefined();
  });

  test.each([
    ["now", 0, 5_000],
    ["a while ago", 5_001, 5_000],
  ])("as far as an earlier leader's time came that it heard %s", (_, nowMs, offset) => {
    const clock = started(4_000);
    clock.hear(clusterTime(offset), term(2), at(0));
    clock.hear(clusterTime(nowMs), term(2), at(nowMs));
    clock.hear(clusterTime(100), term(3), at(nowMs));
    expect(clock.now(at(nowMs))).toBe(100);
    expect(clock.reckoning(at(nowMs))).toBe(offset + nowMs);
  });

  test("as its own clock says where that is later than an earlier leader's time", () => {
    const clock = started(4_000);
    clock.hear(clusterTime(3_000), term(2), at(0));
    clock.hear(clusterTime(100), term(3), at(0));
    expect(clock.reckoning(at(0))).toBe(4_000);
  });
});

describe("a new leader", () => {
  const four = [2, 3, 4, 5].map(nodeId);
  /** The monotonic time at which the node becomes leader. */
  const began = 700;
  /** Creates a new leader at cluster time 0 with the estimate `own`, and the given estimates from nodes 2 onwards. */
  function leading(
    own: number | undefined,
    ...told: readonly (number | undefined)[]
  ): ClusterClock {
    const clock = own === undefined ? new ClusterClock() : started(own - began);
    clock.startLeading(term(2), at(began));
    told.forEach((ms, index) => {
      const reckoned = ms === undefined ? undefined : clusterTime(ms);
      clock.hearReckoning(nodeId(index + 2), reckoned, at(began));
    });
    return clock;
  }
  const settled = (clock: ClusterClock, others = four): number => {
    clock.settle(others, at(began));
    return clock.now(at(began));
  };

  test.each([
    ["all have answered", leading(9_000, 50_000, 20_000, 90_000, undefined), 0, true],
    ["nobody says that time has passed", leading(undefined, 999), 0, true],
    ["one says so, and others may not", leading(undefined, 1_000), 0, false],
    ["a majority agrees", leading(9_000, 8_001, 8_500), 0, true],
    ["a majority is too far apart", leading(9_000, 8_000, 8_500), 0, false],
    ["a minority agrees", leading(9_000, 9_000), 0, false],
    ["it has waited for most of a second", leading(9_000), 999, false],
    ["it has waited for a second", leading(9_000), 1_000, true],
  ])("may go on when %s: %#", (_, clock, passedMs, may) => {
    expect(clock.maySettle(four, at(began + passedMs))).toBe(may);
  });

  test("waits for a second although its log turns out to hold a later time", () => {
    const clock = leading(90_000);
    clock.raiseFloor(clusterTime(60_000));
    expect(clock.maySettle(four, at(began + 600))).toBe(false);
    expect(clock.maySettle(four, at(began + 1_000))).toBe(true);
  });

  test("does nothing of this before it leads, and asks anew each time", () => {
    const clock = started(9_000);
    for (const id of four) clock.hearReckoning(id, clusterTime(90_000), at(0));
    expect(clock.maySettle([], at(0))).toBe(false);
    clock.settle(four, at(0));
    expect([clock.now(at(0)), clock.ledSince]).toEqual([0, Number.POSITIVE_INFINITY]);
    clock.startLeading(term(2), at(0));
    expect(clock.maySettle(four, at(0))).toBe(false);
    clock.settle(four, at(0));
    expect(clock.now(at(0))).toBe(0);
  });

  test("goes on from what a majority says at least, never back, and by a day at most", () => {
    expect(settled(leading(7_000, 9_000, 8_000, 1_000, 2_000))).toBe(7_000);
    expect(settled(leading(7_000, 9_000, undefined, 1_000, undefined))).toBe(1_000);
    expect(settled(leading(7_000, 9_000, undefined, undefined, undefined))).toBe(0);
    expect(settled(leading(7_000), [])).toBe(7_000);
    expect(settled(leading(100_000_000), [])).toBe(86_400_000);
    const last = leading(CLUSTER_TIME_END + 5, CLUSTER_TIME_END + 5);
    last.raiseFloor(clusterTime(CLUSTER_TIME_END - 9));
    expect(settled(last, [nodeId(2)])).toBe(CLUSTER_TIME_END - 1);
  });

  test("has granted alone since it settled, for as long as it leads", () => {
    const clock = leading(7_000);
    expect(clock.ledSince).toBe(Number.POSITIVE_INFINITY);
    clock.settle([], at(began + 500));
    expect(clock.ledSince).toBe(7_500);
    expect(clock.now(at(began + 600))).toBe(7_600);
    clock.stopLeading(at(began + 700));
    expect(clock.ledSince).toBe(Number.POSITIVE_INFINITY);
    expect(clock.reckoning(at(began + 700))).toBeUndefined();
  });

  test("a new leader makes up for an outage as a majority of the voters reckons it, learners aside", () => {
    const voters = [nodeId(2), nodeId(3)];
    const anHourLate = clusterTime(3_605_000);
    const clock = new ClusterClock();
    const anchor = { term: term(1), clusterMs: clusterTime(1_000), wallMs: wallTime(50_000) };
    clock.recall(anchor, { ms: at(0), wallMs: wallTime(54_000) });
    clock.startLeading(term(2), at(0));
    clock.hearReckoning(nodeId(2), anHourLate, at(0));
    clock.hearReckoning(nodeId(4), anHourLate, at(0));
    clock.hearReckoning(nodeId(5), anHourLate, at(0));
    expect(clock.maySettle(voters, at(0)), "node 3 has not said yet how late it is").toBe(false);
    clock.hearReckoning(nodeId(3), clusterTime(4_990), at(0));
    expect(clock.maySettle(voters, at(0))).toBe(true);
    clock.settle(voters, at(0));
    expect(clock.now(at(0))).toBe(4_990);
  });
});

test("a moment is written down once for each term that is settled, and again when somebody sets the clock", () => {
  const clock = new ClusterClock();
  const next = (nowMs: number, wallMs: number) => clock.nextAnchor(at(nowMs), wallTime(wallMs));
  expect(next(0, 5_000)).toBeUndefined();
  clock.hear(clusterTime(1_000), term(1), at(0));
  expect(next(0, 5_000)).toBeUndefined();
  clock.hearSettled(term(1));
  expect(next(0, 5_000)).toEqual({ term: 1, clusterMs: 1_000, wallMs: 5_000 });
  expect(next(10, 5_059)).toBeUndefined();
  expect(next(10, 4_961)).toBeUndefined();
  expect(next(10, 4_960)).toEqual({ term: 1, clusterMs: 1_010, wallMs: 4_960 });
  clock.hear(clusterTime(1_010), term(3), at(10));
  expect(next(10, 9_000)).toBeUndefined();
  clock.hearSettled(term(3));
  expect(next(10, 4_960)).toEqual({ term: 3, clusterMs: 1_010, wallMs: 4_960 });
  clock.anchorFailed();
  expect(next(10, 4_960)).toBeDefined();
});
