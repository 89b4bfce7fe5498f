/** Tests cluster time on leaders and followers, and how a new leader accounts for an outage of all nodes. */
import { clusterTime, monotonic, nodeId, term, wallTime } from "@kqueuey/base";
import { CLUSTER_TIME_END } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { ClusterClock } from "./cluster-clock.ts";

const at = monotonic;

describe("cluster time", () => {
  test("a new leader continues counting from the latest time in the log", () => {
    const clock = new ClusterClock();
    clock.raiseFloor(clusterTime(5_000));
    clock.startLeading(term(1), at(100));
    expect(clock.now(at(100))).toBe(5_000);
    expect(clock.now(at(350.7))).toBe(5_250);
  });

  test("a leader jumps to a later time found in its log and keeps counting", () => {
    const clock = new ClusterClock();
    clock.startLeading(term(1), at(0));
    expect(clock.now(at(40))).toBe(40);
    clock.raiseFloor(clusterTime(60_000)); // the end of the log, applied after the election
    expect(clock.now(at(50))).toBe(60_000);
    expect(clock.now(at(80))).toBe(60_030);
    expect(clock.now(at(1_050))).toBe(61_000);
  });

  test("a leader's time does not lose fractions when it is read and logged frequently", () => {
    const clock = new ClusterClock();
    clock.startLeading(term(1), at(0));
    for (let now = 0; now <= 100; now += 0.25) clock.raiseFloor(clock.now(at(now)));
    expect(clock.now(at(100))).toBe(100);
  });

  test("a follower uses the sample with the lowest latency and is never ahead of the leader", () => {
    const clock = new ClusterClock();
    clock.observeLeaderTime(clusterTime(1_000), term(1), at(50)); // 0 ms of latency
    clock.observeLeaderTime(clusterTime(1_010), term(1), at(90)); // 30 ms of latency
    expect(clock.now(at(100))).toBe(1_050);
  });

  test("a frame that was buffered during a pause does not lower the follower's estimate", () => {
    const clock = new ClusterClock();
    clock.observeLeaderTime(clusterTime(1_000), term(1), at(0));
    clock.observeLeaderTime(clusterTime(1_100), term(1), at(9_000));
    expect(clock.now(at(9_000))).toBe(10_000);
  });

  test("samples expire, which bounds how far a fast local clock runs ahead", () => {
    const clock = new ClusterClock();
    clock.observeLeaderTime(clusterTime(0), term(1), at(0));
    // The local clock runs twice as fast as the leader's.
    for (let now = 100; now <= 60_000; now += 100) {
      clock.observeLeaderTime(clusterTime(Math.floor(now / 2)), term(1), at(now));
    }
    expect(clock.now(at(60_000))).toBeLessThanOrEqual(30_000 + 5_100);
  });

  test("an out-of-range time from a corrupt frame or entry is ignored", () => {
    const clock = new ClusterClock();
    clock.observeLeaderTime(clusterTime(1_000), term(1), at(50));
    clock.observeLeaderTime(clusterTime(2 ** 47), term(1), at(60));
    clock.raiseFloor(clusterTime(2 ** 40));
    clock.startLeading(term(2), at(70));
    expect(clock.now(at(80))).toBe(1_030);
  });

  test("the time from a newer term's leader replaces that of older leaders", () => {
    const clock = new ClusterClock();
    clock.startLeading(term(1), at(0));
    clock.stopLeading(at(1_000));
    expect(clock.now(at(2_000))).toBe(2_000);
    clock.observeLeaderTime(clusterTime(1_990), term(2), at(2_000));
    expect(clock.now(at(2_000))).toBe(1_990);
    clock.observeLeaderTime(clusterTime(9_000), term(1), at(2_000)); // a delayed frame from the deposed leader
    expect(clock.now(at(2_000))).toBe(1_990);
  });

  test("CLUSTER_TIME_END is rejected and the time just before it is accepted", () => {
    const clock = new ClusterClock();
    clock.raiseFloor(clusterTime(CLUSTER_TIME_END));
    clock.observeLeaderTime(clusterTime(CLUSTER_TIME_END), term(1), at(0));
    expect(clock.now(at(0))).toBe(0);
    clock.observeLeaderTime(clusterTime(CLUSTER_TIME_END - 1), term(1), at(0));
    expect(clock.now(at(0))).toBe(CLUSTER_TIME_END - 1);
  });

  test("a sample of the leader's time stays valid for its own five-second period and the next one", () => {
    const clock = new ClusterClock();
    clock.observeLeaderTime(clusterTime(1_000), term(1), at(0));
    clock.observeLeaderTime(clusterTime(5_000), term(1), at(5_000));
    clock.observeLeaderTime(clusterTime(5_000), term(1), at(5_000.4));
    clock.observeLeaderTime(clusterTime(10_000), term(1), at(10_000.4));
    expect(clock.now(at(10_000.4))).toBe(11_000);
    clock.observeLeaderTime(clusterTime(10_000), term(1), at(10_000.8));
    expect(clock.now(at(10_001))).toBe(10_000);
  });

  test("a leader ignores a newer leader's time until it steps down", () => {
    const clock = new ClusterClock();
    clock.startLeading(term(1), at(0));
    clock.observeLeaderTime(clusterTime(9_000), term(2), at(1_000));
    expect(clock.now(at(1_000))).toBe(1_000);
    clock.stopLeading(at(1_000));
    expect(clock.now(at(1_500))).toBe(1_500);
    clock.observeLeaderTime(clusterTime(600), term(2), at(1_500));
    expect(clock.now(at(1_500))).toBe(600);
  });
});

/** Creates a restarted node whose catch-up estimate is `estimateMs` at monotonic time 0. */
function started(estimateMs: number): ClusterClock {
  const clock = new ClusterClock();
  const anchor = { term: term(1), clusterMs: clusterTime(1_000), wallMs: wallTime(50_000) };
  clock.restoreAnchor(anchor, { ms: at(0), wallMs: wallTime(50_000 + estimateMs + 50 - 1_000) });
  return clock;
}

describe("a follower's catch-up estimate", () => {
  test("a restarted follower estimates time from its anchor and reports it while the leader is behind", () => {
    const clock = new ClusterClock();
    const anchor = { term: term(1), clusterMs: clusterTime(1_000), wallMs: wallTime(50_000) };
    clock.restoreAnchor(anchor, { ms: at(10), wallMs: wallTime(54_000) });
    expect(clock.catchUpEstimate(at(10))).toBe(4_950);
    expect(clock.catchUpEstimate(at(20.5))).toBe(4_960);
    clock.observeLeaderTime(clusterTime(4_850), term(2), at(10));
    expect(clock.catchUpEstimate(at(10))).toBe(4_950);
    clock.observeLeaderTime(clusterTime(4_851), term(2), at(10));
    expect(clock.catchUpEstimate(at(10))).toBeUndefined();
  });

  test("the estimate neither falls below the anchor nor exceeds CLUSTER_TIME_END", () => {
    const clock = new ClusterClock();
    const moment = { term: term(1), clusterMs: clusterTime(1_000), wallMs: wallTime(50_000) };
    clock.restoreAnchor(moment, { ms: at(0), wallMs: wallTime(1) });
    expect(clock.catchUpEstimate(at(0))).toBe(950);
    const last = clusterTime(CLUSTER_TIME_END - 1);
    clock.restoreAnchor({ ...moment, clusterMs: last }, { ms: at(0), wallMs: wallTime(1) });
    expect(clock.catchUpEstimate(at(49))).toBe(CLUSTER_TIME_END - 2);
    expect(clock.catchUpEstimate(at(51))).toBeUndefined();
  });

  test("the estimate is dropped once commands of the current leader are applied", () => {
    const clock = started(5_000);
    clock.observeSynchronized(term(1)); // An entry from before the restart.
    expect(clock.catchUpEstimate(at(0))).toBe(5_000);
    clock.observeLeaderTime(clusterTime(2_000), term(3), at(0));
    clock.observeSynchronized(term(2));
    expect(clock.catchUpEstimate(at(0))).toBe(5_000);
    clock.observeSynchronized(term(3));
    expect(clock.catchUpEstimate(at(0))).toBeUndefined();
  });

  test.each([
    ["now", 0, 5_000],
    ["a while ago", 5_001, 5_000],
  ])(
    "the estimate includes the time of a previous leader that was heard %s",
    (_, nowMs, offset) => {
      const clock = started(4_000);
      clock.observeLeaderTime(clusterTime(offset), term(2), at(0));
      clock.observeLeaderTime(clusterTime(nowMs), term(2), at(nowMs));
      clock.observeLeaderTime(clusterTime(100), term(3), at(nowMs));
      expect(clock.now(at(nowMs))).toBe(100);
      expect(clock.catchUpEstimate(at(nowMs))).toBe(offset + nowMs);
    },
  );

  test("the estimate from the anchor wins if it is later than a previous leader's time", () => {
    const clock = started(4_000);
    clock.observeLeaderTime(clusterTime(3_000), term(2), at(0));
    clock.observeLeaderTime(clusterTime(100), term(3), at(0));
    expect(clock.catchUpEstimate(at(0))).toBe(4_000);
  });
});

describe("a new leader", () => {
  const four = [2, 3, 4, 5].map(nodeId);
  /** The monotonic time at which the node becomes leader. */
  const began = 700;
  /** Creates a new leader at cluster time 0 with the estimate `own`, and the given estimates from nodes 2 onwards. */
  function leading(
    own: number | undefined,
    ...estimates: readonly (number | undefined)[]
  ): ClusterClock {
    const clock = own === undefined ? new ClusterClock() : started(own - began);
    clock.startLeading(term(2), at(began));
    estimates.forEach((ms, index) => {
      const estimatedTime = ms === undefined ? undefined : clusterTime(ms);
      clock.recordEstimate(nodeId(index + 2), estimatedTime, at(began));
    });
    return clock;
  }
  const synchronizedTime = (clock: ClusterClock, others = four): number => {
    clock.synchronize(others, at(began));
    return clock.now(at(began));
  };

  test.each([
    ["all voters have responded", leading(9_000, 50_000, 20_000, 90_000, undefined), 0, true],
    ["no node reports elapsed time", leading(undefined, 999), 0, true],
    ["one node reports elapsed time and others are silent", leading(undefined, 1_000), 0, false],
    ["a majority agrees", leading(9_000, 8_001, 8_500), 0, true],
    ["a majority disagrees", leading(9_000, 8_000, 8_500), 0, false],
    ["only a minority agrees", leading(9_000, 9_000), 0, false],
    ["it has waited for 999 ms", leading(9_000), 999, false],
    ["it has waited for a second", leading(9_000), 1_000, true],
  ])(
    "canSynchronize waits only while the estimates disagree, for at most a second: %s (case %#)",
    (_, clock, passedMs, may) => {
      expect(clock.canSynchronize(four, at(began + passedMs))).toBe(may);
    },
  );

  test("a new leader still waits a second if its log contains a later time", () => {
    const clock = leading(90_000);
    clock.raiseFloor(clusterTime(60_000));
    expect(clock.canSynchronize(four, at(began + 600))).toBe(false);
    expect(clock.canSynchronize(four, at(began + 1_000))).toBe(true);
  });

  test("a node cannot synchronize before it leads, and discards estimates received before then", () => {
    const clock = started(9_000);
    for (const id of four) clock.recordEstimate(id, clusterTime(90_000), at(0));
    expect(clock.canSynchronize([], at(0))).toBe(false);
    clock.synchronize(four, at(0));
    expect([clock.now(at(0)), clock.leaderSince]).toEqual([0, Number.POSITIVE_INFINITY]);
    clock.startLeading(term(2), at(0));
    expect(clock.canSynchronize(four, at(0))).toBe(false);
    clock.synchronize(four, at(0));
    expect(clock.now(at(0))).toBe(0);
  });

  test("a new leader advances to the time that a majority supports, never backwards and by at most a day", () => {
    expect(synchronizedTime(leading(7_000, 9_000, 8_000, 1_000, 2_000))).toBe(7_000);
    expect(synchronizedTime(leading(7_000, 9_000, undefined, 1_000, undefined))).toBe(1_000);
    expect(synchronizedTime(leading(7_000, 9_000, undefined, undefined, undefined))).toBe(0);
    expect(synchronizedTime(leading(7_000), [])).toBe(7_000);
    expect(synchronizedTime(leading(100_000_000), [])).toBe(86_400_000);
    const last = leading(CLUSTER_TIME_END + 5, CLUSTER_TIME_END + 5);
    last.raiseFloor(clusterTime(CLUSTER_TIME_END - 9));
    expect(synchronizedTime(last, [nodeId(2)])).toBe(CLUSTER_TIME_END - 1);
  });

  test("leaderSince is the time of synchronization until the leader steps down", () => {
    const clock = leading(7_000);
    expect(clock.leaderSince).toBe(Number.POSITIVE_INFINITY);
    clock.synchronize([], at(began + 500));
    expect(clock.leaderSince).toBe(7_500);
    expect(clock.now(at(began + 600))).toBe(7_600);
    clock.stopLeading(at(began + 700));
    expect(clock.leaderSince).toBe(Number.POSITIVE_INFINITY);
    expect(clock.catchUpEstimate(at(began + 700))).toBeUndefined();
  });

  test("a new leader accounts for an outage using the voters' estimates and ignores learners", () => {
    const voters = [nodeId(2), nodeId(3)];
    const anHourLate = clusterTime(3_605_000);
    const clock = new ClusterClock();
    const anchor = { term: term(1), clusterMs: clusterTime(1_000), wallMs: wallTime(50_000) };
    clock.restoreAnchor(anchor, { ms: at(0), wallMs: wallTime(54_000) });
    clock.startLeading(term(2), at(0));
    clock.recordEstimate(nodeId(2), anHourLate, at(0));
    clock.recordEstimate(nodeId(4), anHourLate, at(0));
    clock.recordEstimate(nodeId(5), anHourLate, at(0));
    expect(clock.canSynchronize(voters, at(0)), "node 3 has not sent its estimate yet").toBe(false);
    clock.recordEstimate(nodeId(3), clusterTime(4_990), at(0));
    expect(clock.canSynchronize(voters, at(0))).toBe(true);
    clock.synchronize(voters, at(0));
    expect(clock.now(at(0))).toBe(4_990);
  });
});

test("a new clock anchor is produced once per synchronized term and again when the wall clock drifts", () => {
  const clock = new ClusterClock();
  const next = (nowMs: number, wallMs: number) => clock.nextAnchor(at(nowMs), wallTime(wallMs));
  expect(next(0, 5_000)).toBeUndefined();
  clock.observeLeaderTime(clusterTime(1_000), term(1), at(0));
  expect(next(0, 5_000)).toBeUndefined();
  clock.observeSynchronized(term(1));
  expect(next(0, 5_000)).toEqual({ term: 1, clusterMs: 1_000, wallMs: 5_000 });
  expect(next(10, 5_059)).toBeUndefined();
  expect(next(10, 4_961)).toBeUndefined();
  expect(next(10, 4_960)).toEqual({ term: 1, clusterMs: 1_010, wallMs: 4_960 });
  clock.observeLeaderTime(clusterTime(1_010), term(3), at(10));
  expect(next(10, 9_000)).toBeUndefined();
  clock.observeSynchronized(term(3));
  expect(next(10, 4_960)).toEqual({ term: 3, clusterMs: 1_010, wallMs: 4_960 });
  clock.anchorFailed();
  expect(next(10, 4_960)).toBeDefined();
});
