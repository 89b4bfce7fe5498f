/** Tests which node takes an automatic backup and when, with a virtual clock and backups that take ten seconds. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { memorySettings } from "../../broker/settings/cluster-settings.ts";
import { lastBackup, storeLastBackup } from "../../broker/settings/last-backup.ts";
import type { BackupOutcome } from "./backup-process.ts";
import { BackupScheduler } from "./backup-scheduler.ts";

const INTERVAL_S = 600;
const SUMMARY = {
  id: "a",
  clusterId: "c",
  node: 1,
  queues: 0,
  messages: 0,
  bytes: 0,
  addedBytes: 0,
};

function createCluster() {
  let nowMs = 0;
  const settings = memorySettings();
  const faults = new Map<number, "down" | "fails" | "damaged" | "prune" | "unmounted">();
  const attempts: number[] = [];
  const conditions = new Set<string>();
  const timers = new Map<() => void, number>();
  const searches: number[] = [];
  /** The time of the newest backup on the share, which has the key 0, and on each node's own disk. */
  const newest = new Map<number, number>();
  const diskOf = (id: number): number => (faults.get(id) === "unmounted" ? id : 0);
  const takeBackup = async (id: number): Promise<BackupOutcome> => {
    attempts.push(id);
    const madeAt = new Date(nowMs).toISOString();
    await new Promise<void>((resolve) => timers.set(resolve, nowMs + 10_000));
    const fault = faults.get(id);
    if (fault === "fails" || fault === "down") throw new Error("not mounted");
    newest.set(diskOf(id), Date.parse(madeAt));
    const summary = { ...SUMMARY, madeAt, lostMessages: fault === "damaged" ? 1 : 0 };
    return { summary, ...(fault === "prune" && { pruneError: "denied" }) };
  };
  const nodes = new Map<number, BackupScheduler>();
  const running = () => [...nodes].filter(([id]) => faults.get(id) !== "down");
  for (const nodeId of [1, 2, 3]) {
    const scheduler = new BackupScheduler(
      { nodeId, location: "/mnt/a", intervalMs: INTERVAL_S * 1_000 },
      {
        settings,
        conditions: {
          set: (name, isActive) => conditions[isActive ? "add" : "delete"](`${nodeId} ${name}`),
        },
        logger: { info: () => undefined },
        clock: { monotonicMs: () => nowMs, nowMs: () => nowMs },
        isReady: () => true,
        peers: () =>
          running().flatMap(([id, { priority }]) => (id === nodeId ? [] : { id, priority })),
        takeBackup: () => takeBackup(nodeId),
        findBackup: async (madeAtMs) => {
          searches.push(nodeId);
          if ((newest.get(diskOf(nodeId)) ?? -1) < madeAtMs) throw new Error("not found");
        },
      },
    );
    nodes.set(nodeId, scheduler);
  }
  const advance = async (seconds: number): Promise<void> => {
    for (let left = seconds; left > 0; left--) {
      nowMs += 1_000;
      for (const [fire, atMs] of timers) if (atMs === nowMs) fire();
      for (const [, node] of running()) node.tick();
      await nextTurn();
    }
  };
  return { settings, faults, attempts, searches, conditions, advance };
}

test("one node takes one backup in each interval, and each other node looks for it once", async () => {
  const { searches, advance, attempts, conditions } = createCluster();
  await advance(3 * INTERVAL_S);
  expect(attempts).toEqual([1, 1, 1]);
  expect(searches).toEqual([2, 3, 2, 3, 2, 3]);
  expect([...conditions]).toEqual([]);
});

test.each(["down", "fails", "damaged"] as const)(
  "another node repeats a backup after the fault %s",
  async (fault) => {
    const { advance, attempts, faults, settings } = createCluster();
    await advance(8);
    faults.set(1, fault);
    await advance(120);
    expect(attempts).toEqual([1, 2]);
    expect(lastBackup(settings)?.place).toBe("/mnt/a");
  },
);

test("a node that starts during another node's backup does not take a second one", async () => {
  const { advance, attempts, faults } = createCluster();
  faults.set(1, "down");
  await advance(6);
  faults.clear();
  await advance(60);
  expect(attempts).toEqual([2]);
});

test("backups that have never worked are reported until one succeeds", async () => {
  const { advance, conditions, faults } = createCluster();
  for (const id of [1, 2, 3]) faults.set(id, "fails");
  await advance(60);
  expect([...conditions]).toEqual(["1 backup.failed", "2 backup.failed", "3 backup.failed"]);
  await advance(INTERVAL_S);
  expect(conditions).toContain("2 backup.late");
  faults.clear();
  await advance(INTERVAL_S);
  expect([...conditions]).toEqual([]);
});

test("a backup to another location does not hide that the automatic one is late", async () => {
  const { advance, conditions, faults, settings } = createCluster();
  await advance(60);
  for (const id of [1, 2, 3]) faults.set(id, "fails");
  await advance(2 * INTERVAL_S);
  await storeLastBackup(settings, { place: "/srv/a.kq", madeAtMs: 2_000 * INTERVAL_S });
  await advance(1);
  expect(conditions).toContain("3 backup.late");
});

test("a backup dated in the future postpones the next by only one interval", async () => {
  const { advance, attempts, settings } = createCluster();
  await storeLastBackup(settings, { place: "/mnt/a", madeAtMs: 1e12 });
  await advance(INTERVAL_S + 60);
  expect(attempts).toEqual([1]);
});

test("a failed prune is reported, but the backup is not repeated", async () => {
  const { advance, attempts, conditions, faults } = createCluster();
  faults.set(1, "prune");
  await advance(120);
  expect(attempts).toEqual([1]);
  expect([...conditions]).toEqual(["1 backup.failed"]);
});

test("backups to one node's own disk are reported without interruption until one reaches the share", async () => {
  const { advance, conditions, faults } = createCluster();
  faults.set(1, "unmounted");
  await advance(90);
  for (let seconds = 0; seconds < INTERVAL_S; seconds += 10) {
    expect([...conditions]).toEqual(["2 backup.missing", "3 backup.missing"]);
    await advance(10);
  }
  faults.clear();
  await advance(INTERVAL_S);
  expect([...conditions]).toEqual([]);
});

test("a node that takes no backups reports its missing mount, and recovers before the next backup", async () => {
  const { advance, attempts, conditions, faults } = createCluster();
  faults.set(3, "unmounted");
  await advance(90);
  expect([...conditions]).toEqual(["3 backup.missing"]);
  faults.clear();
  await advance(90);
  expect([...conditions]).toEqual([]);
  expect(attempts).toEqual([1]);
});
