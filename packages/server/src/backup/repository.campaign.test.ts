/** Tests backup repositories: pruning, locking, verification and lookup. */
import { ByteWriter } from "@kqueuey/base";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { ChunkWriter } from "./chunk-writer.ts";
import { KnownParts } from "./known-parts.ts";
import { pruneBackups } from "./prune.ts";
import {
  type BackupSummary,
  digestOf,
  encodePart,
  openRepository,
  PartList,
  writeBackup,
} from "./repository-format.ts";
import { RepositoryLock } from "./repository-lock.ts";
import { checkRepository, findBackup, listBackups } from "./repository-reader.ts";
import { MemoryStore } from "./testing/memory-store.ts";

let store: MemoryStore;
beforeEach(async () => {
  store = new MemoryStore();
  await openRepository(store, true);
});

/** Adds a backup made at the given hour, with one chunk file per text. */
async function add(
  hour: number,
  texts: readonly string[],
  clusterId = "a",
): Promise<BackupSummary> {
  const parts = new ByteWriter();
  const pieces = texts.map((text) => ({
    digest: digestOf(Buffer.from(text)),
    length: text.length,
  }));
  for (const [piece, { digest, length }] of pieces.entries()) {
    await store.write(`pieces/${digest}`, Buffer.from(texts[piece] ?? ""));
    encodePart(parts, {
      piece,
      offset: 0,
      length,
      digest: Buffer.from(digest, "hex").subarray(0, 16),
    });
  }
  const madeAt = new Date(Date.UTC(2026, 0, 31, hour)).toISOString();
  const counts = { node: 1, queues: 1, messages: 1, bytes: 1, addedBytes: 1, lostMessages: 0 };
  const summary = { id: `${madeAt.slice(0, 13)}-${clusterId}`, madeAt, clusterId, ...counts };
  await writeBackup(store, summary, { pieces, parts: new PartList(parts.take()) });
  return summary;
}

async function ids(): Promise<readonly string[]> {
  return (await listBackups(store)).map(({ id }) => id);
}

test("pruning by count removes old backups and the chunk files that only they needed", async () => {
  await add(1, ["first", "shared"]);
  await add(1, ["of another cluster"], "b");
  await add(2, ["second", "shared"]);
  const newest = await add(3, ["third", "shared"]);
  const removed = await pruneBackups(store, { count: 2 }, newest);
  expect(removed).toEqual({ backups: ["2026-01-31T01-a"], pieces: 1, bytes: 5, isPartial: false });
  expect(await ids()).toEqual(["2026-01-31T01-b", "2026-01-31T02-a", "2026-01-31T03-a"]);
  expect((await checkRepository(store, () => undefined)).whole).toHaveLength(3);
  expect(await store.list("running")).toEqual([]);
});

test("pruning by age never removes the newest backup", async () => {
  for (const hour of [1, 2, 3]) await add(hour, [String(hour)]);
  const newest = await add(9, ["9"]);
  await pruneBackups(store, { ageMs: 0 }, newest);
  expect(await ids()).toEqual(["2026-01-31T09-a"]);
  expect(store.pieces).toBe(1);
});

test("two simultaneous prunes do not remove each other's backups", async () => {
  await add(1, ["old"]);
  const both = [await add(2, ["manual"]), await add(3, ["automatic"])];
  await Promise.all(both.map((backup) => pruneBackups(store, { count: 1 }, backup)));
  expect(await ids()).toEqual(both.map(({ id }) => id));
});

test("a prune keeps a backup that its writer has not confirmed yet", async () => {
  await add(1, ["old"]);
  const running = await RepositoryLock.acquire(store, "backup");
  const unconfirmed = await add(2, ["manual"]);
  const newest = await add(3, ["automatic"]);
  await pruneBackups(store, { count: 1 }, newest);
  expect(await ids()).toEqual([unconfirmed.id, newest.id]);
  await running.release();
  await pruneBackups(store, { count: 1 }, newest);
  expect(await ids()).toEqual([newest.id]);
});

test("no chunk file is pruned while a backup is running, until its lock expires", async () => {
  await add(1, ["old"]);
  const newest = await add(2, ["new"]);
  const running = await RepositoryLock.acquire(store, "backup");
  expect(await pruneBackups(store, { count: 1 }, newest)).toMatchObject({
    pieces: 0,
    isPartial: true,
  });
  await running.check();
  expect(store.pieces).toBe(2);
  store.nowMs += 3_600_000;
  expect(await pruneBackups(store, { count: 1 }, newest)).toMatchObject({
    pieces: 1,
    isPartial: false,
  });
  // The stalled backup resumes.
  await expect(running.check()).rejects.toThrow("lock expired");
  await running.release();
});

test("a prune does not remove the lock of a backup that has just started", async () => {
  const removal = await RepositoryLock.acquire(store, "removal");
  const begun = await RepositoryLock.acquire(store, "backup");
  await removal.removeExpired();
  await begun.check();
  for (const lock of [removal, begun]) await lock.release();
});

test("a slow lock renewal does not recreate a released lock", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const lock = await RepositoryLock.acquire(store, "backup");
  const write = store.write.bind(store);
  let resume = (): void => undefined;
  store.write = async (...file) => {
    store.write = write;
    await new Promise<void>((resolve) => {
      resume = resolve;
    });
    await write(...file);
  };
  await vi.advanceTimersByTimeAsync(60_000);
  const cleared = lock.release();
  await vi.advanceTimersByTimeAsync(0);
  resume();
  await cleared;
  expect(await store.list("running")).toEqual([]);
});

test("a stalled prune does not remove chunk files of a backup made in the meantime", async () => {
  await add(1, ["first", "again"]);
  const newest = await add(2, ["new"]);
  const remove = store.remove.bind(store);
  store.remove = async (name) => {
    await remove(name);
    if (!name.startsWith("pieces/")) return;
    store.remove = remove;
    store.nowMs += 3_600_000;
    const backup = await RepositoryLock.acquire(store, "backup");
    await backup.waitForPrunes(new AbortController().signal);
    await add(3, ["again"]);
    await backup.release();
  };
  const removed = await pruneBackups(store, { count: 1 }, newest);
  expect(removed).toMatchObject({ pieces: 1, isPartial: true });
  const { whole, damaged } = await checkRepository(store, () => undefined);
  expect([whole.length, damaged]).toEqual([2, []]);
});

test("ChunkWriter copies a buffered part, so the caller may overwrite its buffer", async () => {
  const writer = new ChunkWriter(store, new KnownParts());
  const memory = Buffer.from("one and much else");
  await writer.add(memory.subarray(0, 3));
  memory.fill(0);
  const { pieces } = await writer.finish();
  expect(pieces.map(({ digest }) => digest)).toEqual([digestOf(Buffer.from("one"))]);
});

test("a prune removes the files left by an interrupted backup", async () => {
  const newest = await add(1, ["kept"]);
  await store.write("pieces/unfinished", Buffer.from("x"));
  await store.write("backups/2026-01-31T00-x.pieces", Buffer.from("x"));
  await pruneBackups(store, { count: 5 }, newest);
  expect(store.pieces).toBe(1);
  expect(await store.list("backups")).toHaveLength(3);
});

test("verification reports the backups that need a corrupt chunk, and a corrupt chunk list prevents the pruning of chunks", async () => {
  await add(1, ["one", "shared"]);
  const newest = await add(2, ["two", "shared"]);
  const one = digestOf(Buffer.from("one"));
  await store.write(`pieces/${one}`, Buffer.from("eno"));
  const checked = await checkRepository(store, () => undefined);
  expect(checked).toMatchObject({ damaged: ["2026-01-31T01-a"], pieces: [one] });
  await store.write("backups/2026-01-31T01-a.pieces", Buffer.from("x"));
  expect((await checkRepository(store, () => undefined)).damaged).toEqual(["2026-01-31T01-a"]);
  expect(await pruneBackups(store, { count: 5 }, newest)).toMatchObject({ pieces: 0 });
});

test("a backup pruned during verification is not reported as corrupt", async () => {
  const { id } = await add(1, ["first", "later"]);
  const newest = await add(2, ["new"]);
  const later = digestOf(Buffer.from("later"));
  const checked = await checkRepository(store, () => {
    for (const name of [`backups/${id}.json`, `pieces/${later}`]) store.files.delete(name);
  });
  expect(checked).toEqual({ whole: [newest], incomplete: [], damaged: [], pieces: [] });
});

test("a backup is found by an id prefix, which must select a single cluster", async () => {
  await expect(findBackup(store, undefined)).rejects.toThrow("holds no backup yet");
  await add(1, ["1"]);
  await add(2, ["2"]);
  expect((await findBackup(store, undefined)).id).toBe("2026-01-31T02-a");
  expect((await findBackup(store, "2026-01-31T01")).id).toBe("2026-01-31T01-a");
  await expect(findBackup(store, "2027")).rejects.toThrow("holds no backup 2027");
  await add(3, ["3"], "b");
  await expect(findBackup(store, undefined)).rejects.toThrow("select one with --at");
  await add(3, ["4"]);
  await expect(findBackup(store, "2026-01-31T03")).rejects.toThrow("2 clusters whose ids begin");
  expect((await findBackup(store, "2026-01-31T03-a")).clusterId).toBe("a");
});

test("a store with unrelated files or a newer format is rejected", async () => {
  const other = new MemoryStore();
  await expect(openRepository(other, false)).rejects.toThrow("is not a backup repository");
  await other.write("photo.jpg", Buffer.from("x"));
  await expect(openRepository(other, true)).rejects.toThrow(
    "is neither empty nor a backup repository",
  );
  await other.write("kqueuey-backups.json", Buffer.from('{"format":2}'));
  await expect(openRepository(other, true)).rejects.toThrow(
    "has format 2, but this version reads only 1",
  );
});

test("a foreign file among the locks does not delay pruning", async () => {
  await add(1, ["old"]);
  await store.write("running/.DS_Store", new Uint8Array(1));
  const removed = await pruneBackups(store, { count: 1 }, await add(2, ["new"]));
  expect(removed).toMatchObject({ pieces: 1, isPartial: false });
});
