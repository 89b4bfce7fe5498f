/**
 * Tests restore and repository round trips with a backup recorded by an earlier version, which must stay readable
 * forever.
 */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { buffer } from "node:stream/consumers";
import { clusterTime, groupId, logIndex, term } from "@kqueuey/base";
import { groupSnapshotOf } from "@kqueuey/replica";
import type { SnapshotSender } from "@kqueuey/storage";
import { expect, onTestFinished, test } from "vitest";
import { checkDirectory } from "./directory-check.ts";
import { encodeBackup } from "./live-backup.ts";
import { readBackup } from "./repository-reader.ts";
import { backUpTo } from "./repository-writer.ts";
import { restoreBackup } from "./restore.ts";
import { MemoryStore } from "./testing/memory-store.ts";

const BACKUP = fs.readFileSync(new URL("../../testdata/backup-version-1.kq", import.meta.url));

const HOUR_MS = 3_600_000;
const PERIODS = [1, 2, 3].map((hour) => ({
  of: "keys" as const,
  startedAt: hour * HOUR_MS,
  endedAt: hour * HOUR_MS + 60_000,
  chunks: [Buffer.alloc(40_000, hour), Buffer.alloc(500, 7)],
}));
const NO_BYTES = new Uint8Array(0);
const NO_CHUNKS: SnapshotSender = {
  meta: { index: logIndex(1), term: term(1), membership: NO_BYTES, hardState: undefined },
  id: NO_BYTES,
  manifest: NO_BYTES,
  chunkCount: 0,
  bytes: 0,
  readChunk: () => undefined,
  release: () => undefined,
};
/** The deduplication keys known when the backup started, which the current version appends to it. */
const KNOWN = groupSnapshotOf(
  groupId(0),
  { sender: NO_CHUNKS, time: clusterTime(3 * HOUR_MS) },
  PERIODS,
);
const ENCODED = encodeBackup(
  (read) => new Promise((resolve) => read((part) => resolve(part.ok ? part.value : NO_BYTES))),
  { head: BACKUP, snapshots: [KNOWN], withKeys: true },
);
const WITH_KEYS = await buffer(ENCODED.stream());

async function* slices(bytes: Uint8Array): AsyncGenerator<Uint8Array, void> {
  for (let at = 0; at < bytes.length; at += 1_000) yield bytes.subarray(at, at + 1_000);
}

function emptyFolder(): string {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-copy-"));
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  return folder;
}

const IDENTITY = { clusterId: "new", nodeId: 1, peers: [] };
const PEERS = [{ id: 1, peerAddress: { host: "127.0.0.1", port: 1 }, clientUrl: undefined }];

test("the announced length of a backup includes its deduplication keys", () => {
  expect(ENCODED.length).toBe(WITH_KEYS.length);
});

test("restoring a version 1 backup recreates all queues, messages and deduplication keys", async () => {
  const storageDirectory = emptyFolder();
  const config = { ...IDENTITY, peers: PEERS, storageDirectory };
  await restoreBackup(slices(WITH_KEYS), config, () => undefined);
  const keys = fs.readdirSync(storageDirectory).filter((name) => name.startsWith("keys-"));
  expect(keys.sort()).toEqual(["keys-0-3600000", "keys-0-7200000"]);
  const found = await checkDirectory(storageDirectory, () => undefined);
  expect(found).toMatchObject({
    kind: "read",
    queues: [
      { name: "dead", messages: 0, damaged: 0 },
      { name: "orders", messages: 181, damaged: 0 },
      { name: "steps.fifo", messages: 3, damaged: 0 },
    ],
  });
});

test("restoring a truncated backup fails and leaves the directory empty", async () => {
  const storageDirectory = emptyFolder();
  const cut = BACKUP.subarray(0, BACKUP.length - 500);
  const config = { ...IDENTITY, storageDirectory };
  await expect(restoreBackup(slices(cut), config, () => undefined)).rejects.toThrow("is truncated");
  expect(fs.readdirSync(storageDirectory)).toEqual([]);
});

test("a concurrent restore into the same directory is rejected, and the first one completes", async () => {
  const storageDirectory = emptyFolder();
  const config = { ...IDENTITY, peers: PEERS, storageDirectory };
  async function* slow(): AsyncGenerator<Uint8Array, void> {
    yield BACKUP.subarray(0, 5_000);
    const second = restoreBackup(slices(BACKUP), config, () => undefined);
    await expect(second).rejects.toThrow(`in use by process ${process.pid}`);
    yield BACKUP.subarray(5_000);
  }
  await restoreBackup(slow(), config, () => undefined);
  expect(fs.readdirSync(storageDirectory)).toContain("node.meta");
  const found = await checkDirectory(storageDirectory, () => undefined);
  expect(found).toMatchObject({ kind: "read" });
});

test.each([
  ["without keys", BACKUP],
  ["with keys", WITH_KEYS],
])(
  "a backup %s round-trips through a repository, even if the first node fails midway",
  async (_, backup) => {
    const store = new MemoryStore();
    const preferredNodes: (number | undefined)[] = [];
    const plan = {
      clusterId: "a",
      signal: new AbortController().signal,
      progress: () => undefined,
      withSource: async <T>(
        run: (stream: { node: number; source: AsyncIterable<Uint8Array> }) => Promise<T>,
        preferred: number | undefined,
      ): Promise<T> => {
        preferredNodes.push(preferred);
        const half = slices(backup.subarray(0, backup.length / 2));
        await expect(run({ node: 2, source: half })).rejects.toThrow("is truncated");
        return run({ node: 3, source: slices(backup) });
      },
    };
    const first = await backUpTo(store, plan);
    expect(first).toMatchObject({ node: 3, queues: 3, messages: 184 });
    const second = await backUpTo(store, plan);
    expect(first.addedBytes).toBe(first.bytes);
    expect(second.addedBytes).toBe(0);
    expect(preferredNodes).toEqual([undefined, 3]);
    const parts: Uint8Array[] = [];
    for await (const part of readBackup(store, second.id)) parts.push(part);
    expect(Buffer.concat(parts).equals(backup)).toBe(true);
  },
);
