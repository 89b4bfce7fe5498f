/** Tests that clusters with the same cluster id neither prune nor supersede each other's backups. */
import { Readable } from "node:stream";
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { pruneBackups } from "./prune.ts";
import { type BackupSummary, readRecipe, writeBackup } from "./repository-format.ts";
import { checkRepository, findBackup } from "./repository-reader.ts";
import { backUpTo } from "./repository-writer.ts";
import { backUp, restoreCluster, settle } from "./testing/group-backups.ts";
import { MemoryStore } from "./testing/memory-store.ts";

async function install(identity: string): Promise<MemoryCluster> {
  const cluster = new MemoryCluster();
  await settle(cluster, cluster.node.settings.put("cluster/identity", identity));
  return cluster;
}

async function save(cluster: MemoryCluster, store: MemoryStore): Promise<BackupSummary> {
  cluster.advance(2_000);
  const source = Readable.from([await backUp(cluster)]);
  return backUpTo(store, {
    clusterId: "prod",
    withSource: (run) => run({ node: 1, source }),
    signal: new AbortController().signal,
    progress: () => undefined,
  });
}

test("a restored cluster prunes only its own backups, even before it has renewed its identity", async () => {
  const store = new MemoryStore();
  const production = await install("first");
  const original = await save(production, store);
  const startMs = Date.parse(original.madeAt) + 60_000;
  const drill = await restoreCluster(await backUp(production), { nodes: 1, startMs });
  const [older, newer] = [await save(drill, store), await save(drill, store)];
  expect((await pruneBackups(store, { count: 1 }, newer)).backups).toEqual([older.id]);
  expect((await checkRepository(store, () => undefined)).whole).toEqual([original, newer]);
  for (const { id } of [original, newer])
    await expect(findBackup(store, undefined)).rejects.toThrow(`--at ${id}`);
  expect(await findBackup(store, original.id)).toEqual(original);
});

test("a backup whose summary has no origin is pruned by its cluster, but not by a reinstalled one", async () => {
  const store = new MemoryStore();
  const production = await install("first");
  const { origin: _origin, ...old } = await save(production, store);
  await writeBackup(store, old, must(await readRecipe(store, old.id), "the backup is intact"));
  const empty = await save(await install("second"), store);
  expect((await pruneBackups(store, { count: 1 }, empty)).backups).toEqual([]);
  await expect(findBackup(store, undefined)).rejects.toThrow("2 clusters");
  const next = await save(production, store);
  expect((await pruneBackups(store, { count: 1 }, next)).backups).toEqual([old.id]);
});

test("only a manual prune removes a backup of unknown origin", async () => {
  const store = new MemoryStore();
  const old = await save(new MemoryCluster(), store);
  const newest = await save(await install("first"), store);
  expect(
    (await pruneBackups(store, { count: 1 }, newest, { keepsUnidentified: true })).backups,
  ).toEqual([]);
  expect((await pruneBackups(store, { count: 1 }, newest)).backups).toEqual([old.id]);
});
