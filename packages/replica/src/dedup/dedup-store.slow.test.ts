/**
 * Tests the files that persist older deduplication records. Each file holds one period: the request ids or
 * deduplication keys of one span of time.
 */
import { crc32 } from "node:zlib";
import { groupId, must, toHex } from "@kqueuey/base";
import { type ArchivedPeriod, encodePurgeQueue, QueueMachine, queueId } from "@kqueuey/queue";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { describe, expect, test } from "vitest";
import { creationOf, encoded, ManualLog } from "../testing/manual-log.ts";
import { DedupStore, encodePeriod } from "./dedup-store.ts";

/** Builds a period whose chunks hold one record each. */
function periodOf(
  startedAt: number,
  chunks: number,
  of: ArchivedPeriod["of"] = "calls",
): ArchivedPeriod {
  const record = (n: number): Uint8Array =>
    Uint8Array.of(n, startedAt, ...new Array(10).fill(5), 1, 9);
  const endedAt = startedAt + 60_000;
  return { of, startedAt, endedAt, chunks: Array.from({ length: chunks }, (_, n) => record(n)) };
}

function machineWith(...periods: readonly ArchivedPeriod[]): QueueMachine {
  const machine = new QueueMachine({ group: groupId(0) });
  for (const period of periods) machine.restorePeriod(period);
  return machine;
}

/** Runs the store until all periods of the state machine are written. */
function persistAll(store: DedupStore, disk: MemoryDisk, machine: QueueMachine): void {
  for (let round = 0; round < 10; round++) {
    store.persist(machine);
    store.persist(machine);
    disk.run();
  }
}

/** Simulates a restart. Returns the loaded periods and the new store. */
function restart(disk: MemoryDisk): {
  readonly known: ArchivedPeriod[];
  readonly store: DedupStore;
} {
  const machine = machineWith();
  const store = new DedupStore({ disk, crc32 }, groupId(0));
  let isDone = false;
  store.load(machine, () => {
    isDone = true;
  });
  disk.run();
  expect(isDone).toBe(true);
  return { known: [...machine.archivedPeriods()], store };
}

function namesOn(disk: MemoryDisk): string[] {
  const names: string[] = [];
  disk.list("", (listed) => {
    if (listed.ok) names.push(...listed.value.map(({ name }) => name));
  });
  disk.run();
  return names;
}

function put(disk: MemoryDisk, path: string, ...chunks: readonly Uint8Array[]): void {
  disk.open(path, { mode: "create" }, (opened) => {
    if (opened.ok) disk.write(opened.value, 0, chunks, () => undefined);
  });
  disk.run();
}

describe("DedupStore", () => {
  const [one, two, keys] = [periodOf(1, 2), periodOf(2, 1), periodOf(1, 1, "keys")];

  test("a file that the scrub finds corrupt is written again", () => {
    const disk = new MemoryDisk();
    const machine = machineWith(one);
    const { store } = restart(disk);
    persistAll(store, disk, machine);
    const file = must(store.scrubbedFiles()[0], "the period's file");
    expect(file.isIntact(disk.contents(file.path))).toBe(true);
    expect(file.isIntact(disk.contents(file.path).fill(0, -1))).toBe(false);
    file.rewrite();
    persistAll(store, disk, machine);
    expect(file.isIntact(disk.contents(file.path))).toBe(true);
  });

  test("periods are loaded after a restart and are written only once", () => {
    const disk = new MemoryDisk();
    const { store } = restart(disk);
    const synced: string[] = [];
    disk.fault = (request, path) => {
      if (request === "rename") synced.push(path);
      return undefined;
    };
    persistAll(store, disk, machineWith(one, two, keys));
    expect(namesOn(disk)).toEqual(["keys-0-1", "requests-0-1", "requests-0-2"]);
    const again = restart(disk);
    expect(again.known).toEqual([one, two, keys]);
    persistAll(again.store, disk, machineWith(one, two, keys));
    expect(synced).toHaveLength(3);
  });

  test("the file of a period is rewritten after some of its records were evicted", () => {
    const disk = new MemoryDisk();
    persistAll(restart(disk).store, disk, machineWith(one));
    const smaller = { ...one, chunks: one.chunks.slice(1) };
    persistAll(restart(disk).store, disk, machineWith(smaller));
    expect(restart(disk).known).toEqual([smaller]);
  });

  test("the records of a busy minute are written without further entries", () => {
    const log = new ManualLog();
    const queue = queueId(1);
    log.write(creationOf(queue, "orders"));
    for (let entry = 0; entry < 50; entry++) {
      const purges = Array.from({ length: 1_000 }, (_, at) => {
        const hash = new Uint8Array(16);
        new DataView(hash.buffer).setUint32(0, Math.imul(entry * 1_000 + at + 1, 0x9e37_79b1));
        return encoded(encodePurgeQueue, { requestId: { kind: "hash", hash }, queueId: queue });
      });
      log.write(...purges);
    }
    log.nowMs = 61_000;
    log.write();
    const disk = new MemoryDisk();
    const { store } = restart(disk);
    while (log.machine.archiveIfDue(log.nowMs + 10_000)) {}
    store.persist(log.machine);
    disk.run();
    const records = restart(disk).known.flatMap((period) => period.chunks);
    expect(records.reduce((bytes, { length }) => bytes + length, 0)).toBeGreaterThan(50_000 * 13);
  });

  test("the files of expired periods are removed and unrelated files are kept", () => {
    const disk = new MemoryDisk();
    const others = ["requests-1-1", "requests-0-x", "requests-1-3.tmp", "other-0-1", "requests-0"];
    for (const name of others) put(disk, name);
    const { store } = restart(disk);
    persistAll(store, disk, machineWith(one, two, keys));
    const removed: string[] = [];
    disk.fault = (request, path) => {
      if (request === "remove") removed.push(path);
      return undefined;
    };
    persistAll(store, disk, machineWith(two));
    expect(removed).toEqual(["requests-0-1", "keys-0-1"]);
    expect(namesOn(disk)).toEqual([...others, "requests-0-2"].sort());
  });

  test.each([
    [16, 1],
    [17, 2],
  ])(
    "a period of %i chunks is written in %i batches, each followed by an fsync",
    (chunks, parts) => {
      const disk = new MemoryDisk();
      const { store } = restart(disk);
      const requests: string[] = [];
      disk.fault = (request) => {
        requests.push(request);
        return undefined;
      };
      persistAll(store, disk, machineWith(periodOf(1, chunks)));
      const written = requests.filter((each) => each === "write" || each === "sync");
      const synced = Array.from({ length: parts }, () => ["write", "sync"]).flat();
      expect(written).toEqual(["write", ...synced, "sync"]);
      expect(restart(disk).known).toEqual([periodOf(1, chunks)]);
    },
  );

  test("a period that cannot be written is skipped and leaves no file", () => {
    const disk = new MemoryDisk();
    const { store } = restart(disk);
    let writes = 0;
    disk.fault = (request, path) => {
      if (request !== "write" || path !== "requests-0-1.tmp") return undefined;
      writes += 1;
      return writes === 2 ? { code: "no-space", message: "" } : undefined;
    };
    persistAll(store, disk, machineWith(one, two));
    expect(namesOn(disk)).toEqual(["requests-0-2"]);
    expect(writes).toBe(2);
  });

  test("a period is written despite a partial file left by a crash", () => {
    const disk = new MemoryDisk();
    put(disk, "requests-0-1.tmp", new Uint8Array(1_000));
    persistAll(restart(disk).store, disk, machineWith(one));
    expect(restart(disk).known).toEqual([one]);
  });

  test("a partial file left by a crash is removed at startup", () => {
    const disk = new MemoryDisk();
    put(disk, "requests-0-1.tmp", new Uint8Array(1_000));
    put(disk, "requests-0-2", ...encodePeriod(two, crc32));
    expect(restart(disk).known).toEqual([two]);
    expect(namesOn(disk)).toEqual(["requests-0-2"]);
  });

  test("a corrupt or truncated file is loaded up to its last intact chunk", () => {
    const bytes = Buffer.concat(encodePeriod(one, crc32));
    const first = 21 + 8 + 14;
    expect(bytes).toHaveLength(first + 8 + 14);
    const knownFrom = (changed: Uint8Array): number => {
      const disk = new MemoryDisk();
      put(disk, "requests-0-1", changed);
      const { known } = restart(disk);
      const chunks = known[0]?.chunks ?? [];
      expect(one.chunks.slice(0, chunks.length)).toEqual(chunks);
      return known.length === 0 ? -1 : chunks.length;
    };
    for (let at = 0; at < bytes.length; at++) {
      const other = Uint8Array.from(bytes);
      other[at] = (bytes[at] ?? 0) ^ 1;
      const whole = at < 21 ? -1 : at < first ? 0 : 1;
      expect(knownFrom(other), `byte ${at}`).toBe(whole);
      expect(knownFrom(bytes.subarray(0, at)), `${at} bytes`).toBe(whole);
    }
    for (const at of [0, 4]) {
      const other = Uint8Array.from(bytes);
      other[at] = (bytes[at] ?? 0) + 1;
      new DataView(other.buffer).setUint32(17, crc32(other.subarray(0, 17)), true);
      expect(knownFrom(other), "a wrong magic number or a newer version").toBe(-1);
    }
  });

  test("a corrupt file is rewritten once the complete period arrives from a peer", () => {
    for (const period of [one, periodOf(1, 2, "keys")]) {
      const disk = new MemoryDisk();
      const bytes = Buffer.concat(encodePeriod(period, crc32));
      bytes[bytes.length - 1] = 0;
      put(disk, `${period.of === "keys" ? "keys" : "requests"}-0-1`, bytes);
      const machine = machineWith();
      const store = new DedupStore({ disk, crc32 }, groupId(0));
      store.load(machine, () => undefined);
      disk.run();
      const chunks = [...machine.archivedPeriods()].flatMap((known) => known.chunks);
      expect(chunks, "the intact chunks are used meanwhile").toEqual(period.chunks.slice(0, 1));
      machine.restorePeriod(period);
      expect([...machine.archivedPeriods()]).toContainEqual(period);
      persistAll(store, disk, machine);
      expect(restart(disk).known).toContainEqual(period);
    }
  });

  test("the period file's encoding is stable across versions", () => {
    expect(encodePeriod(periodOf(3, 1), crc32).map(toHex)).toEqual([
      "4b5152510103000000000063ea00000000110f059d",
      "0e0000006cc41cfa",
      "0003050505050505050505050109",
    ]);
  });
});
