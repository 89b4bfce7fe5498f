/** Tests that backups recover from a full store, and from expired, archived and foreign files. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { beforeEach, expect, test } from "vitest";
import type { RetentionRule } from "../config/backup-syntax.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { backUpOrFreeSpace } from "./full-repository.ts";
import { pruneBackups } from "./prune.ts";
import { type BackupSummary, readChunkList } from "./repository-format.ts";
import { RepositoryLock } from "./repository-lock.ts";
import { checkRepository, findBackup, listBackups, readBackup } from "./repository-reader.ts";
import { backUp, restoreCluster, settle } from "./testing/group-backups.ts";
import { MemoryStore } from "./testing/memory-store.ts";

const MARKER = "kqueuey-backups.json";
const NOTHING_FREED = "pruning can free nothing more";

class LimitedStore extends MemoryStore {
  capacityBytes = Infinity;
  readonly archived = new Set<string>();

  get usedBytes(): number {
    return [...this.files.values()].reduce((sum, { bytes }) => sum + bytes.length, 0);
  }
  override async write(name: string, bytes: Uint8Array): Promise<void> {
    if (this.usedBytes + bytes.length > this.capacityBytes)
      throw new KQueueyError("INVALID_ARGUMENT", "no space", { details: { reason: "full" } });
    this.archived.delete(name);
    await super.write(name, bytes);
  }
  override async read(name: string): Promise<Uint8Array | undefined> {
    if (!this.archived.has(name)) return super.read(name);
    throw new KQueueyError("ACCESS_DENIED", "archived", { details: { reason: "archived" } });
  }
}

let cluster: MemoryCluster;
/** It starts with the `earlier` backups and zero free bytes. */
let store: LimitedStore;
let earlier: readonly [BackupSummary, BackupSummary, BackupSummary, BackupSummary];

beforeEach(async () => {
  cluster = new MemoryCluster();
  await settle(cluster, cluster.node.settings.put("cluster/identity", "first"));
  store = new LimitedStore();
  earlier = [await save(), await save(), await save(), await save()];
  store.capacityBytes = store.usedBytes;
});

async function save(retain?: RetentionRule, canRetry = true): Promise<BackupSummary> {
  cluster.advance(1_000);
  const file = await backUp(cluster);
  return backUpOrFreeSpace(store, {
    retain,
    canRetry,
    clusterId: "prod",
    identity: "first",
    withSource: (run) => run({ node: 1, source: Readable.from([file]) }),
    signal: new AbortController().signal,
    progress: () => undefined,
  });
}

async function intact(): Promise<readonly BackupSummary[]> {
  return (await checkRepository(store, () => undefined)).whole;
}

/** Corrupts the chunk file with the backup's header, which no earlier backup uses. */
async function corrupt({ id }: BackupSummary): Promise<void> {
  const { digest, length } = must((await readChunkList(store, id))?.[0], "a chunk file");
  store.files.set(`pieces/${digest}`, { bytes: new Uint8Array(length), changedAtMs: store.nowMs });
}

test.each([{ count: 1 }, { ageMs: 1 }])(
  "a store with zero free bytes is pruned by %j, and the backup is retried",
  async (rule) => {
    const added = await save(rule);
    expect(await intact()).toEqual([earlier[3], added]);
  },
);

test("a backup that cannot be retried frees space for the next one", async () => {
  await expect(save({ count: 1 }, false)).rejects.toThrow("freed space for the next attempt");
  await save({ count: 1 }, false);
});

test("a full store keeps what the rule retains, and the error says that nothing can be freed", async () => {
  for (const rule of [{ count: 4 }, undefined])
    await expect(save(rule)).rejects.toThrow(NOTHING_FREED);
  expect(await intact()).toEqual(earlier);
});

test("a store over its quota refuses even the lock, and the error says to raise the quota", async () => {
  store.capacityBytes -= 1;
  await expect(save({ count: 1 })).rejects.toThrow(/lock file was refused: raise the quota/);
  expect(await listBackups(store)).toEqual(earlier);
  store.capacityBytes += 1;
  const added = await save({ count: 1 });
  expect(await intact()).toEqual([earlier[3], added]);
});

test("the files of a failed attempt are removed, and do not count as freed space", async () => {
  const { usedBytes } = store;
  store.capacityBytes += earlier[3].addedBytes + 200;
  await expect(save({ count: 4 }, false)).rejects.toThrow(NOTHING_FREED);
  expect(store.usedBytes).toBe(usedBytes);
});

test("deleting summaries frees a full store without a rule, even beside a foreign JSON file", async () => {
  for (const { id } of earlier.slice(0, 3)) await store.remove(`backups/${id}.json`);
  await store.write("backups/notes.json", Buffer.from("{}"));
  store.capacityBytes = store.usedBytes;
  await save();
  expect(store.files.has("backups/notes.json")).toBe(true);
});

test("a full store keeps the last restorable backup if the newest one is corrupt", async () => {
  await corrupt(earlier[3]);
  await expect(save({ count: 1 }, false)).rejects.toThrow("freed space");
  expect(await listBackups(store)).toEqual(earlier.slice(2));
  expect(await intact()).toEqual([earlier[2]]);
});

test("a full store keeps all backups if none can be verified", async () => {
  for (const backup of earlier) await corrupt(backup);
  await expect(save({ count: 1 })).rejects.toThrow(NOTHING_FREED);
  expect(await listBackups(store)).toEqual(earlier);
});

test("a restored cluster does not free space at the expense of its predecessor", async () => {
  const startMs = Date.parse(earlier[3].madeAt) + 60_000;
  cluster = await restoreCluster(await backUp(cluster), { nodes: 1, startMs });
  await expect(save({ count: 1 })).rejects.toThrow(NOTHING_FREED);
  expect(await intact()).toEqual(earlier);
});

test("a full store is not pruned until the lock of another backup has expired", async () => {
  const lock = await RepositoryLock.acquire(store, "backup");
  await expect(save({ count: 1 })).rejects.toThrow("the repository is in use");
  expect(await intact()).toEqual(earlier);
  store.nowMs += 3_600_000;
  await save({ count: 1 });
  await lock.release();
});

test("a repository without its marker can be read, and the next backup writes the marker again", async () => {
  store.capacityBytes = Infinity;
  await store.remove(MARKER);
  expect(await findBackup(store, undefined)).toEqual(earlier[3]);
  expect(store.files.has(MARKER)).toBe(false);
  await save();
  expect(store.files.has(MARKER)).toBe(true);
});

test.each([/^pieces/, /recipe$|^kqueuey/])(
  "backups continue after the files %s were archived",
  async (pattern) => {
    store.capacityBytes = Infinity;
    for (const name of store.files.keys()) if (pattern.test(name)) store.archived.add(name);
    await expect(buffer(readBackup(store, earlier[3].id))).rejects.toThrow("archived");
    const added = await save();
    expect(await intact()).toEqual([added]);
    expect((await pruneBackups(store, { count: 1 }, added)).backups).toHaveLength(4);
  },
);

test("a prune reports a store that refuses to delete its lock", async () => {
  store.remove = () => Promise.reject(new KQueueyError("ACCESS_DENIED", "refused to delete"));
  await expect(pruneBackups(store, { count: 9 }, earlier[3])).rejects.toThrow("refused to delete");
});

test("a foreign JSON file is not reported as a damaged backup, and may be archived", async () => {
  store.capacityBytes = Infinity;
  await store.write("backups/notes.json", Buffer.from("{}"));
  expect((await checkRepository(store, () => undefined)).damaged).toEqual([]);
  store.archived.add("backups/notes.json");
  await save();
});
