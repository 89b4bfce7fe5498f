/**
 * Injects a fault at every store call of a backup and its prune. Whatever the fault, a backup that succeeds can be
 * restored, and so can every backup that the retention rule keeps.
 */
import { buffer } from "node:stream/consumers";
import { beforeAll, expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { BackupReader } from "./backup-file.ts";
import type { BackupStore, StoredFile, StoreFolder } from "./backup-store.ts";
import { pruneBackups } from "./prune.ts";
import type { BackupSummary } from "./repository-format.ts";
import { findBackup, readBackup } from "./repository-reader.ts";
import { type BackupPlan, backUpTo } from "./repository-writer.ts";
import { backupStreamOf } from "./testing/backup-stream.ts";
import { MemoryStore } from "./testing/memory-store.ts";

const NOON_MS = Date.UTC(2026, 0, 31, 12);
const HOUR_MS = 3_600_000;

const FAULTS = [
  "fails",
  "fails after taking effect",
  "fails, as do all later calls",
  "succeeds with no effect or result",
  "loses half of its data",
] as const;
type Fault = (typeof FAULTS)[number];

/** A copy of a store in which the call with the number `faultyCall` misbehaves. */
class FaultyStore implements BackupStore {
  readonly where = "faulty";
  readonly inner = copyOf(original);
  calls = 0;
  readonly #fault: Fault;
  readonly #faultyCall: number;

  constructor(fault: Fault, faultyCall: number) {
    this.#fault = fault;
    this.#faultyCall = faultyCall;
  }

  isEmpty(): Promise<boolean> {
    return this.#call(() => this.inner.isEmpty(), true);
  }
  list(folder: StoreFolder): Promise<readonly StoredFile[]> {
    return this.#call(async (share) => {
      const files = await this.inner.list(folder);
      return files.slice(Math.floor(files.length * (1 - share)));
    }, []);
  }
  read(name: string): Promise<Uint8Array | undefined> {
    return this.#call(async (share) => {
      const bytes = await this.inner.read(name);
      return bytes?.subarray(0, bytes.length * share);
    }, undefined);
  }
  write(name: string, bytes: Uint8Array): Promise<void> {
    return this.#call(
      (share) => this.inner.write(name, bytes.subarray(0, bytes.length * share)),
      undefined,
    );
  }
  remove(name: string): Promise<void> {
    return this.#call(() => this.inner.remove(name), undefined);
  }

  /** `run` receives the share of its data that the call transfers. */
  async #call<T>(run: (share: number) => Promise<T>, nothing: T): Promise<T> {
    const call = this.calls++;
    const isLasting = this.#fault === "fails, as do all later calls";
    if (isLasting ? call < this.#faultyCall : call !== this.#faultyCall) return run(1);
    if (this.#fault === "succeeds with no effect or result") return nothing;
    if (this.#fault === "loses half of its data") return run(0.5);
    if (this.#fault === "fails after taking effect") await run(1);
    throw new Error("injected store error");
  }
}

/** A repository with three backups. */
const original = new MemoryStore();
const earlier: BackupSummary[] = [];
/** The stream of a fourth backup, which shares data with the third. */
let stream: Uint8Array;

beforeAll(async () => {
  const cluster = new MemoryCluster();
  for (const hour of [0, 1, 2]) {
    const entry = cluster.node.settings.put(`hour-${hour}`, String(hour));
    cluster.advance(1_000);
    await entry;
    stream = await buffer(backupStreamOf(cluster, NOON_MS + hour * HOUR_MS));
    earlier.push(await backUp(original));
  }
  stream = await buffer(backupStreamOf(cluster, NOON_MS + 3 * HOUR_MS));
});

function copyOf(store: MemoryStore): MemoryStore {
  const copy = new MemoryStore();
  for (const [name, file] of store.files) copy.files.set(name, file);
  return copy;
}

function backUp(store: BackupStore, more: Partial<BackupPlan> = {}): Promise<BackupSummary> {
  async function* source(): AsyncGenerator<Uint8Array> {
    yield stream;
  }
  return backUpTo(store, {
    clusterId: "a",
    withSource: (run) => run({ node: 1, source: source() }),
    signal: new AbortController().signal,
    progress: () => undefined,
    ...more,
  });
}

async function expectRestorable(store: BackupStore, id: string): Promise<void> {
  expect((await findBackup(store, id)).id).toBe(id);
  const reader = new BackupReader(readBackup(store, id));
  const head = await reader.head();
  let bytes = 0;
  for await (const chunk of reader.chunks(head.snapshots[0])) bytes += chunk.bytes.length;
  expect(bytes).toBe(head.bytes);
}

test.each(FAULTS)("backups stay restorable when any one store call %s", async (fault) => {
  for (let call = 0; ; call++) {
    const store = new FaultyStore(fault, call);
    const summary = await backUp(store).catch(() => undefined);
    const pruned =
      summary && (await pruneBackups(store, { count: 3 }, summary).catch(() => undefined));
    const kept = summary === undefined ? earlier : [...earlier.slice(1), summary];
    for (const { id } of kept) {
      const check = expectRestorable(store.inner, id);
      await expect(check, `backup ${id} after a fault in call ${call}`).resolves.toBeUndefined();
    }
    if (store.calls > call) continue;
    // The fault came after the last call, so this run had none.
    expect(pruned).toMatchObject({ backups: [earlier[0]?.id], isPartial: false });
    return;
  }
});

test("a backup does not reuse a chunk file with a flipped bit", async () => {
  const store = copyOf(original);
  for (const [name, { bytes }] of original.files) {
    if (!name.startsWith("pieces/")) continue;
    await store.write(
      name,
      bytes.map((byte, at) => (at === bytes.length - 1 ? byte ^ 1 : byte)),
    );
  }
  const corrupt: string[] = [];
  const { id } = await backUp(store, { onCorruptChunk: (digest) => corrupt.push(digest) });
  await expectRestorable(store, id);
  expect(corrupt).not.toEqual([]);
});

test("an older backup is not selected when the newest is listed but cannot be read", async () => {
  const store = copyOf(original);
  const newest = `backups/${earlier.at(-1)?.id}.json`;
  store.read = async (name) => (name === newest ? undefined : original.read(name));
  await expect(findBackup(store, undefined)).rejects.toThrow("is listed but cannot be read");
});
