/**
 * Tests that cluster time advances across an outage of all nodes, so that delays and leases expire neither late nor
 * early.
 */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { Desk } from "../harness/scripted-cluster.ts";

const OUTAGE_MS = 30_000;
const DAY_MS = 86_400_000;

/** Cuts the power of all nodes and restarts them later. `meanwhile` runs just before the restart. */
function outage(desk: Desk, lastsMs = OUTAGE_MS, meanwhile: () => void = () => undefined): void {
  const { cluster } = desk;
  for (const id of cluster.ids) cluster.crash(id, "power");
  cluster.world.runFor(lastsMs);
  meanwhile();
  cluster.startAll();
  cluster.awaitLeader(30_000);
}

/** Sends a message with a 20 s delay, causes an outage, and returns the time until the message is delivered. */
function delayedUntil(desk: Desk, lastsMs = OUTAGE_MS, meanwhile?: () => void): number {
  const { world } = desk.cluster;
  desk.createQueue();
  const sentAt = world.nowMs;
  desk.send(desk.leader, "later", { delayMs: 20_000 });
  world.runFor(2_000);
  outage(desk, lastsMs, meanwhile);
  expect(desk.receive(desk.leader, { waitMs: 40_000 }).count).toBe(1);
  return world.nowMs - sentAt;
}

test("a delay that expires during an outage of all nodes has elapsed when they restart", () => {
  expect(delayedUntil(new Desk())).toBeLessThan(OUTAGE_MS + 5_000);
});

test("an outage right after an election counts, although the new leader's time was not yet persisted", () => {
  const desk = new Desk();
  const { cluster } = desk;
  desk.createQueue();
  const sentAt = cluster.world.nowMs;
  desk.send(desk.leader, "later", { delayMs: 20_000 });
  cluster.world.runFor(2_000);
  const setDisks = (slowSyncMs: number): void => {
    for (const id of cluster.ids) {
      Object.assign(cluster.disk(id).faults, { slowSync: { of: 1, outOf: 1 }, slowSyncMs });
    }
  };
  setDisks(700);
  desk.loseLeader();
  const { machine } = must(cluster.replica(desk.leader), "the new leader's replica");
  const before = machine.appliedIndex;
  expect(cluster.world.runUntil(() => machine.appliedIndex > before, 5_000)).toBe(true);
  outage(desk, OUTAGE_MS, () => setDisks(0));
  expect(desk.receive(desk.leader, { waitMs: 40_000 }).count).toBe(1);
  expect(cluster.world.nowMs - sentAt).toBeLessThan(OUTAGE_MS + 10_000);
});

test("a lease that spans a shorter outage expires at its original deadline", () => {
  const desk = new Desk();
  const { world } = desk.cluster;
  desk.createQueue();
  desk.send(desk.leader, "job");
  const grantedAt = world.nowMs;
  expect(desk.receive(desk.leader, { leaseMs: 60_000 }).count).toBe(1);
  world.runFor(1_000);
  outage(desk);
  expect(desk.receive(desk.leader, { waitMs: 60_000 }).count).toBe(1);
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
  const tookMs = delayedUntil(new Desk({ clocks }), 10_000);
  expect(tookMs).toBeGreaterThanOrEqual(20_000);
  expect(tookMs).toBeLessThan(22_000);
});

test("one wall clock stepped by a year during an outage does not affect a delay", () => {
  for (const years of [1, -1]) {
    const desk = new Desk();
    const [wrong = desk.leader] = desk.followers;
    const jump = (): void => desk.cluster.jumpClock(wrong, years * 365 * DAY_MS);
    const tookMs = delayedUntil(desk, 10_000, jump);
    expect(tookMs).toBeGreaterThanOrEqual(20_000);
    expect(tookMs).toBeLessThan(22_000);
  }
});

test("when all wall clocks jump a year ahead during an outage, cluster time advances by at most a day", () => {
  const desk = new Desk();
  desk.createQueue({ retentionMs: 2 * DAY_MS });
  desk.send(desk.leader, "kept");
  desk.cluster.world.runFor(2_000);
  outage(desk, 1_000, () => {
    for (const id of desk.cluster.ids) desk.cluster.jumpClock(id, 365 * DAY_MS);
  });
  expect(desk.receive(desk.leader).count).toBe(1);
});

test("when all wall clocks jump back during an outage, cluster time does not go back", () => {
  const desk = new Desk();
  const before = Number(desk.cluster.replica(desk.leader)?.machine.now);
  outage(desk, 1_000, () => {
    for (const id of desk.cluster.ids) desk.cluster.jumpClock(id, -365 * DAY_MS);
  });
  desk.createQueue();
  expect(Number(desk.cluster.replica(desk.leader)?.machine.now)).toBeGreaterThanOrEqual(before);
});

test("wall clocks stepped while the nodes run do not affect a delay across a later outage", () => {
  const desk = new Desk();
  desk.cluster.world.runFor(2_000);
  for (const id of desk.cluster.ids) desk.cluster.jumpClock(id, 7_200_000);
  desk.cluster.world.runFor(2_000);
  const tookMs = delayedUntil(desk, 10_000);
  expect(tookMs).toBeGreaterThanOrEqual(20_000);
  expect(tookMs).toBeLessThan(22_000);
});
