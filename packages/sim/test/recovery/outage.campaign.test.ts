/**
 * Tests that cluster time (the replicated clock) advances across an outage of all nodes, so that delays and leases
 * expire neither late nor early.
 */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { backupOf, clusterFromBackup } from "../harness/backups.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";

const OUTAGE_MS = 30_000;
const DAY_MS = 86_400_000;

/** Cuts the power of all nodes and restarts them later. `meanwhile` runs just before the restart. */
function outage(
  sim: ScriptedCluster,
  durationMs = OUTAGE_MS,
  meanwhile: () => void = () => undefined,
): void {
  const { cluster } = sim;
  for (const id of cluster.ids) cluster.crash(id, "power");
  cluster.world.runFor(durationMs);
  meanwhile();
  cluster.startAll();
  cluster.awaitLeader(30_000);
}

/** Sends a message with a 20 s delay, causes an outage, and returns the time until the message is delivered. */
function delayedUntil(
  sim: ScriptedCluster,
  durationMs = OUTAGE_MS,
  meanwhile?: () => void,
): number {
  const { world } = sim.cluster;
  sim.createQueue();
  const sentAt = world.nowMs;
  sim.send(sim.leader, "later", { delayMs: 20_000 });
  world.runFor(2_000);
  outage(sim, durationMs, meanwhile);
  expect(sim.receive(sim.leader, { waitMs: 40_000 }).count).toBe(1);
  return world.nowMs - sentAt;
}

test("a delay that expires during an outage of all nodes has elapsed when they restart", () => {
  expect(delayedUntil(new ScriptedCluster())).toBeLessThan(OUTAGE_MS + 5_000);
});

test("a delay expires during an outage that begins right after an election, before the new leader has persisted its time", () => {
  const sim = new ScriptedCluster();
  const { cluster } = sim;
  sim.createQueue();
  const sentAt = cluster.world.nowMs;
  sim.send(sim.leader, "later", { delayMs: 20_000 });
  cluster.world.runFor(2_000);
  const setDisks = (slowSyncMs: number): void => {
    for (const id of cluster.ids) {
      Object.assign(cluster.disk(id).faults, { slowSync: { of: 1, outOf: 1 }, slowSyncMs });
    }
  };
  setDisks(700);
  sim.crashLeader();
  const { machine } = must(cluster.replica(sim.leader), "the new leader's replica");
  const before = machine.appliedIndex;
  expect(cluster.world.runUntil(() => machine.appliedIndex > before, 5_000)).toBe(true);
  outage(sim, OUTAGE_MS, () => setDisks(0));
  expect(sim.receive(sim.leader, { waitMs: 40_000 }).count).toBe(1);
  expect(cluster.world.nowMs - sentAt).toBeLessThan(OUTAGE_MS + 10_000);
});

test("a lease that outlasts an outage of all nodes expires at its original deadline", () => {
  const sim = new ScriptedCluster();
  const { world } = sim.cluster;
  sim.createQueue();
  sim.send(sim.leader, "job");
  const grantedAt = world.nowMs;
  expect(sim.receive(sim.leader, { leaseMs: 60_000 }).count).toBe(1);
  world.runFor(1_000);
  outage(sim);
  expect(sim.receive(sim.leader, { waitMs: 60_000 }).count).toBe(1);
  const leasedFor = world.nowMs - grantedAt;
  expect(leasedFor).toBeGreaterThan(60_000 * 0.999);
  expect(leasedFor).toBeLessThan(62_000);
});

test("wall clocks that are hours apart do not affect a delay across an outage", () => {
  const clocks = [3_600_000, -7_200_000, 500_000].map((wallOffsetMs) => ({
    driftPpm: 0,
    originMs: 0,
    wallOffsetMs,
  }));
  const tookMs = delayedUntil(new ScriptedCluster({ clocks }), 10_000);
  expect(tookMs).toBeGreaterThanOrEqual(20_000);
  expect(tookMs).toBeLessThan(22_000);
});

test("one wall clock stepped by a year during an outage does not affect a delay", () => {
  for (const years of [1, -1]) {
    const sim = new ScriptedCluster();
    const [wrong = sim.leader] = sim.followers;
    const jump = (): void => sim.cluster.jumpClock(wrong, years * 365 * DAY_MS);
    const tookMs = delayedUntil(sim, 10_000, jump);
    expect(tookMs).toBeGreaterThanOrEqual(20_000);
    expect(tookMs).toBeLessThan(22_000);
  }
});

test("when all wall clocks jump a year ahead during an outage, retention deletes nothing", () => {
  const sim = new ScriptedCluster();
  sim.createQueue({ retentionMs: 2 * DAY_MS });
  sim.send(sim.leader, "kept");
  sim.cluster.world.runFor(2_000);
  outage(sim, 1_000, () => {
    for (const id of sim.cluster.ids) sim.cluster.jumpClock(id, 365 * DAY_MS);
  });
  expect(sim.receive(sim.leader).count).toBe(1);
});

test.each([
  { retentionDays: 14, countedDays: 10 },
  { retentionDays: 4, countedDays: 3 },
  { retentionDays: 1.5, countedDays: 1 },
])(
  "at feature level 6, ten days of outage count as $countedDays with a retention of $retentionDays",
  ({ retentionDays, countedDays }) => {
    const cluster = new SimCluster({ seed: 5, nodes: 3 });
    cluster.pinnedLevel = 6;
    const sim = ScriptedCluster.at(cluster);
    sim.createQueue({ retentionMs: retentionDays * DAY_MS });
    sim.send(sim.leader, "kept");
    cluster.world.runFor(2_000);
    outage(sim, 10 * DAY_MS);
    const { count, nowMs } = sim.receive(sim.leader);
    expect(count).toBe(1);
    expect(nowMs / DAY_MS).toBeCloseTo(countedDays);
  },
);

test("the age of a restored backup counts toward delays, but not toward retention", () => {
  const sim = new ScriptedCluster();
  sim.createQueue({ retentionMs: 14 * DAY_MS });
  sim.send(sim.leader, "due", { delayMs: 10 * DAY_MS });
  const restored = clusterFromBackup(backupOf(sim.cluster, sim.leader), 200 * DAY_MS);
  expect(restored.receive(restored.leader, { waitMs: 1_000 }).count).toBe(1);
});

test("when all wall clocks jump back during an outage, cluster time does not go back", () => {
  const sim = new ScriptedCluster();
  const before = Number(sim.cluster.replica(sim.leader)?.machine.now);
  outage(sim, 1_000, () => {
    for (const id of sim.cluster.ids) sim.cluster.jumpClock(id, -365 * DAY_MS);
  });
  sim.createQueue();
  expect(Number(sim.cluster.replica(sim.leader)?.machine.now)).toBeGreaterThanOrEqual(before);
});

test("wall clocks stepped while the nodes run do not affect a delay across a later outage", () => {
  const sim = new ScriptedCluster();
  sim.cluster.world.runFor(2_000);
  for (const id of sim.cluster.ids) sim.cluster.jumpClock(id, 7_200_000);
  sim.cluster.world.runFor(2_000);
  const tookMs = delayedUntil(sim, 10_000);
  expect(tookMs).toBeGreaterThanOrEqual(20_000);
  expect(tookMs).toBeLessThan(22_000);
});
