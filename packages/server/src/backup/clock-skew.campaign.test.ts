/**
 * Tests that a wrong clock, on the node or in the backup repository, neither hides the newest backup nor causes a
 * backup to be pruned too early.
 */
import { beforeEach, expect, test } from "vitest";
import type { RetentionRule } from "../config/backup-syntax.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { pruneBackups } from "./prune.ts";
import type { BackupSummary } from "./repository-format.ts";
import { findBackup, listBackups } from "./repository-reader.ts";
import { backUpTo } from "./repository-writer.ts";
import { backupStreamOf } from "./testing/backup-stream.ts";
import { MemoryStore } from "./testing/memory-store.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const NOON_MS = Date.UTC(2026, 0, 31, 12);

let cluster: MemoryCluster;
let store: MemoryStore;
beforeEach(() => {
  cluster = new MemoryCluster();
  store = new MemoryStore();
});

/** Appends one Raft log entry and takes a backup. `node` and `repository` are the errors of the two clocks in ms. */
async function backUp(
  hour: number,
  { node = 0, repository = 0 }: { readonly node?: number; readonly repository?: number } = {},
): Promise<BackupSummary> {
  const entry = cluster.node.settings.put("hour", String(hour));
  cluster.advance(1_000);
  await entry;
  const nowMs = NOON_MS + hour * HOUR_MS;
  store.nowMs = nowMs + 60_000 + repository;
  return backUpTo(store, {
    clusterId: "a",
    withSource: (run) => run({ node: 1, source: backupStreamOf(cluster, nowMs + node) }),
    signal: new AbortController().signal,
    progress: () => undefined,
  });
}

test("a backup from a node whose clock was ahead does not hide a later backup", async () => {
  await backUp(1);
  const ahead = await backUp(2, { node: 40 * DAY_MS });
  const last = await backUp(3);
  expect((await listBackups(store)).at(-1)).toEqual(ahead);
  expect(await findBackup(store, undefined)).toEqual(last);
  expect(await findBackup(store, "2026-03")).toEqual(ahead);
});

test("backups of the same second are listed in the order in which they were made", async () => {
  const made: BackupSummary[] = [];
  for (let ms = 0; ms < 12; ms++) made.push(await backUp(1, { node: ms }));
  expect(await listBackups(store)).toEqual(made);
});

test("a backup written while the repository's clock was behind is still found as the newest", async () => {
  await backUp(1);
  const last = await backUp(2, { repository: -400 * DAY_MS });
  expect(await findBackup(store, undefined)).toEqual(last);
});

test.each<[string, RetentionRule]>([
  ["by age", { ageMs: 30 * DAY_MS }],
  ["by count", { count: 3 }],
])(
  "a node clock that is ahead does not cause the pruning of backups retained %s",
  async (_, rule) => {
    await backUp(1);
    await backUp(2);
    const ahead = await backUp(3, { node: 40 * DAY_MS });
    expect(await pruneBackups(store, rule, ahead)).toMatchObject({ backups: [] });
    const after = [await backUp(4), await backUp(5)];
    const { keptFuture } = await pruneBackups(store, rule, await backUp(6));
    expect(keptFuture).toEqual([ahead.id]);
    const kept = (await listBackups(store)).map(({ id }) => id);
    expect(kept).toEqual(expect.arrayContaining(after.map(({ id }) => id)));
  },
);

test("a backup whose lock expires just before it completes fails and is not listed", async () => {
  const first = await backUp(1);
  const write = store.write.bind(store);
  store.write = async (name, bytes) => {
    await write(name, bytes);
    if (!/^backups\/.*recipe$/.test(name)) return;
    store.nowMs += HOUR_MS;
    await pruneBackups(store, { count: 5 }, first);
  };
  await expect(backUp(2)).rejects.toThrow("lock expired");
  expect(await listBackups(store)).toEqual([first]);
});
