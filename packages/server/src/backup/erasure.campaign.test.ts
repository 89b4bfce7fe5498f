/** Tests that deleted bodies leave new backups, including the unused parts of the chunk files that they reference. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { encodeUtf8, must } from "@kqueuey/base";
import { beforeEach, expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { pruneBackups } from "./prune.ts";
import type { BackupSummary } from "./repository-format.ts";
import { readBackup } from "./repository-reader.ts";
import { backUpTo } from "./repository-writer.ts";
import { backUp, settle } from "./testing/group-backups.ts";
import { MemoryStore } from "./testing/memory-store.ts";
import { CALL, User } from "./testing/user.ts";

const DAY_MS = 86_400_000;
const SECRET = "a body that must be erased";
const BODY_BYTES = 20_000;

let user: User;
let store: MemoryStore;
beforeEach(async () => {
  user = new User(new MemoryCluster());
  store = new MemoryStore();
  await user.create("backlog");
  await user.create("secrets");
  for (let at = 0; at < 10; at++) await user.send("backlog", String(at).repeat(BODY_BYTES));
});

/** Takes a backup, checks that it reads back unchanged, and prunes all files that it does not need. */
async function replaceBackup(): Promise<BackupSummary> {
  const file = await backUp(user.cluster);
  const summary = await backUpTo(store, {
    clusterId: "a",
    withSource: (run) => run({ node: 1, source: Readable.from([file]) }),
    signal: new AbortController().signal,
    progress: () => undefined,
  });
  await pruneBackups(store, { count: 1 }, summary);
  expect(file.equals(await buffer(readBackup(store, summary.id)))).toBe(true);
  return summary;
}

function fileWithSecret(): string | undefined {
  return [...store.files].find(([, { bytes }]) => Buffer.from(bytes).includes(SECRET))?.[0];
}

/** Leaves the secret in a chunk file, and removes it from the node's snapshots. */
async function backUpAndDeleteSecret(): Promise<void> {
  await user.send("secrets", SECRET);
  await replaceBackup();
  await user.acknowledge("secrets", (await user.receive("secrets"))[0]);
  await backUp(user.cluster);
  user.cluster.advance(120_000);
  expect((await backUp(user.cluster)).includes(SECRET)).toBe(false);
}

test("a partly used chunk file is reused for seven days and no longer", async () => {
  await backUpAndDeleteSecret();
  store.nowMs += 7 * DAY_MS - 1;
  expect((await replaceBackup()).addedBytes).toBeLessThan(2 * BODY_BYTES);
  expect(fileWithSecret()).toBeDefined();
  store.nowMs += 1;
  await replaceBackup();
  expect(fileWithSecret()).toBeUndefined();
});

test.each([
  ["a month old", 30 * DAY_MS],
  ["dated in the future", -DAY_MS],
])("the first backup after a deletion replaces a chunk file that is %s", async (_, ageMs) => {
  await backUpAndDeleteSecret();
  store.nowMs += ageMs;
  await replaceBackup();
  expect(fileWithSecret()).toBeUndefined();
});

test("a body that shared its batch with a backlog leaves full backups within 7 days and incremental ones within 14", async () => {
  const { cluster } = user;
  const changes = { attributes: { retentionMs: 14 * DAY_MS }, extra: {} };
  for (const name of ["backlog", "secrets"])
    await settle(cluster, cluster.broker.setQueueAttributes(CALL, name, changes));
  const batch = [SECRET, "stays"].map((text) => ({ body: encodeUtf8(text), attributes: [] }));
  await settle(cluster, cluster.broker.send(CALL, "secrets", batch));
  await user.acknowledge("secrets", (await user.receive("secrets"))[0]);
  await replaceBackup();
  expect(fileWithSecret()).toBeDefined();
  for (let day = 1; day < 14; day++) {
    // The clock jumps over the idle part of the day, and then ticks until any erasure pass has ended.
    cluster.time.moveTo(day * DAY_MS);
    cluster.advance(100);
    cluster.advanceUntil("erasure ends", () => cluster.node.engine.erasure?.overdueMs === 0);
    store.nowMs += DAY_MS;
    expect((await replaceBackup()).messages).toBe(11);
    if (day === 7) expect((await backUp(cluster)).includes(SECRET)).toBe(false);
  }
  expect(fileWithSecret()).toBeUndefined();
});

test("weekly backups upload an untouched backlog only once more", async () => {
  await replaceBackup();
  const added: number[] = [];
  for (let week = 0; week < 5; week++) {
    store.nowMs += 7 * DAY_MS;
    added.push((await replaceBackup()).addedBytes);
  }
  expect(Math.max(...added.slice(1))).toBeLessThan(BODY_BYTES);
});

test("a chunk file that disappears before it is repacked fails only that backup", async () => {
  await backUpAndDeleteSecret();
  store.nowMs += 7 * DAY_MS;
  const chunk = must(fileWithSecret(), "a chunk file");
  const read = store.read.bind(store);
  store.read = (name) => {
    const bytes = read(name);
    if (name === chunk) store.files.delete(name);
    return bytes;
  };
  await expect(replaceBackup()).rejects.toThrow("changed during the backup");
  await replaceBackup();
});
