/** Tests that lost messages are found in backups, and that retention keeps the newest undamaged backup. */
import { Readable } from "node:stream";
import { must } from "@kqueuey/base";
import { beforeAll, expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { checkBackup } from "./backup-file.ts";
import type { BackupDamage } from "./damage-scan.ts";
import { pruneBackups } from "./prune.ts";
import { type BackupSummary, readRecipe, writeBackup } from "./repository-format.ts";
import { checkRepository, listBackups } from "./repository-reader.ts";
import { backUpTo } from "./repository-writer.ts";
import { backUp, restoreCluster, settle } from "./testing/group-backups.ts";
import { MemoryStore } from "./testing/memory-store.ts";
import { CALL, User } from "./testing/user.ts";

const ONE_LOST = { lostMessages: 1, lostByQueue: { q: 1 } };

/** Returns the user of a node that has stored three messages in one log entry. */
async function withMessages(): Promise<User> {
  const user = new User(new MemoryCluster({ nodes: 1 }));
  await user.create("q");
  const messages = ["first", "second", "third"].map((text) => ({
    body: Buffer.from(`${text} body`.padEnd(200_000)),
    attributes: [],
  }));
  await settle(user.cluster, user.node.broker.send(CALL, "q", messages));
  return user;
}

/** Returns the node's WAL segment and the position of `text` in it. */
function locate({ node }: User, text: string): [Buffer, number] {
  const { buffer, byteOffset, length } = node.disk.contents("wal/0000000001.seg");
  const segment = Buffer.from(buffer, byteOffset, length);
  return [segment, segment.indexOf(text)];
}

function corrupt(user: User, text: string): void {
  const [segment, at] = locate(user, text);
  segment.write("?", at);
}

async function damageOf(file: Buffer): Promise<BackupDamage> {
  return (await checkBackup(Readable.from([file]))).damage;
}

/** Two undamaged and then two damaged backups of one cluster. */
const files: Buffer[] = [];
beforeAll(async () => {
  const user = await withMessages();
  for (let at = 0; at < 4; at++) {
    if (at === 2) corrupt(user, "second body");
    await user.send("q", "x".repeat(200_000));
    user.cluster.advance(1_000);
    files.push(await backUp(user.cluster));
  }
});

async function add(store: MemoryStore, at: number): Promise<BackupSummary> {
  store.nowMs += 1_000;
  return await backUpTo(store, {
    clusterId: "a",
    withSource: (run) => run({ node: 1, source: Readable.from([files[at]]) }),
    signal: new AbortController().signal,
    progress: () => undefined,
  });
}

/** Adds a backup with the summary that release 1.0.0 wrote. */
async function addUnchecked(store: MemoryStore, at: number): Promise<BackupSummary> {
  const { lostMessages: _count, lostByQueue: _queues, ...summary } = await add(store, at);
  await writeBackup(store, summary, must(await readRecipe(store, summary.id), "the recipe"));
  return summary;
}

test("a corrupt body is counted, also in a backup of the restored cluster, which has all other messages", async () => {
  const file = must(files[3], "a damaged backup");
  expect(await damageOf(file)).toEqual(ONE_LOST);
  const { madeAtMs } = await checkBackup(Readable.from([file]));
  const copy = new User(await restoreCluster(file, { nodes: 1, startMs: madeAtMs }));
  expect(await copy.receive("q")).toHaveLength(6);
  expect(await damageOf(await backUp(copy.cluster))).toEqual(ONE_LOST);
});

test("all messages of an entry whose structure is corrupt are counted", async () => {
  const user = await withMessages();
  const [segment, at] = locate(user, "second body");
  segment.fill(0xff, at - 200, at);
  expect(await damageOf(await backUp(user.cluster))).toMatchObject({ lostMessages: 3 });
});

test("a corrupt body of an acknowledged message is not damage", async () => {
  const user = await withMessages();
  await user.acknowledge("q", (await user.receive("q"))[0]);
  corrupt(user, "first body");
  expect(await damageOf(await backUp(user.cluster))).toEqual({ lostMessages: 0 });
});

test.each([
  ["records", add, { count: 1 }],
  ["does not record", addUnchecked, { ageMs: 0 }],
])(
  "verify and retention recognise a damaged backup whose summary %s the damage",
  async (_, put, rule) => {
    const store = new MemoryStore();
    const [old, good, bad] = [await put(store, 0), await put(store, 1), await put(store, 2)];
    expect(await checkRepository(store, () => undefined)).toMatchObject({
      whole: [old, good],
      incomplete: [{ id: bad.id, ...ONE_LOST }],
    });
    const newest = await add(store, 3);
    expect(await pruneBackups(store, rule, newest)).toMatchObject({ keptUndamaged: good.id });
    expect(await listBackups(store)).toEqual([good, newest]);
    expect((await checkRepository(store, () => undefined)).whole).toMatchObject([good]);
  },
);

test("a backup that cannot be read does not count as the newest undamaged one", async () => {
  const store = new MemoryStore();
  const [good, unreadable, newest] = [
    await add(store, 0),
    await add(store, 1),
    await add(store, 2),
  ];
  await store.remove(`backups/${unreadable.id}.recipe`);
  expect(await pruneBackups(store, { count: 1 }, newest)).toMatchObject({
    backups: [],
    keptUndamaged: good.id,
  });
});
