/**
 * Tests that the store's test harness detects faults that are planted in the disk below the store or in the state
 * machine above it. Each fault breaks an assumption that the store relies on. If the randomised runs missed such a
 * fault, their passing would prove nothing.
 */
import { assert, logIndex, Prng } from "@kqueuey/base";
import type { Disk, FileHandle } from "@kqueuey/storage";
import { describe, expect, test } from "vitest";
import { runRandomly, StoreHarness } from "../harness/store-harness.ts";

/** Wraps a disk so that fsyncs do nothing for the paths that `lies` accepts. */
function lyingDisk(disk: Disk, lies: (path: string) => boolean): Disk {
  const paths = new Map<FileHandle, string>();
  return {
    open: (path, options, done) => {
      const honest = lies(path) ? { mode: options.mode } : options;
      disk.open(path, honest, (opened) => {
        if (opened.ok) paths.set(opened.value, path);
        done(opened);
      });
    },
    sync: (file, done) => {
      if (!lies(paths.get(file) ?? "")) disk.sync(file, done);
      else disk.size(file, (size) => done(size.ok ? { ok: true, value: undefined } : size));
    },
    syncDirectory: (path, done) => {
      if (!lies(`${path}/`)) disk.syncDirectory(path, done);
      else disk.list(path, (listed) => done(listed.ok ? { ok: true, value: undefined } : listed));
    },
    close: (file, done) => disk.close(file, done),
    allocate: (file, range, done) => disk.allocate(file, range, done),
    write: (file, position, chunks, done) => disk.write(file, position, chunks, done),
    read: (file, position, length, done) => disk.read(file, position, length, done),
    size: (file, done) => disk.size(file, done),
    truncate: (file, bytes, done) => disk.truncate(file, bytes, done),
    rename: (from, to, done) => disk.rename(from, to, done),
    remove: (path, done) => disk.remove(path, done),
    makeDirectory: (path, done) => disk.makeDirectory(path, done),
    list: (path, done) => disk.list(path, done),
    freeBytes: (done) => disk.freeBytes(done),
  };
}

/** Whether any of 60 seeds fails. */
function isDetected(run: (seed: number) => void): boolean {
  for (let seed = 0; seed < 60; seed++) {
    try {
      run(seed);
    } catch {
      return true;
    }
  }
  return false;
}

function small(seed: number, wrapDisk?: (disk: Disk) => Disk): StoreHarness {
  const options = { cacheBytesMax: 0, bodySegmentBytes: 8 * 1024 };
  return new StoreHarness(
    new Prng(seed),
    wrapDisk === undefined ? options : { ...options, wrapDisk },
  );
}

describe("StoreHarness with planted faults", () => {
  test.each([
    ["WAL writes are not durable, so that checkpoints get ahead of the log", /^wal\/\d/],
    ["page files are not durable when the manifest refers to them", /pages-/],
    ["body segments are not durable when the body map refers to them", /bodies-/],
    ["the manifest's directory entry is not durable when older files are removed", /gen-\d+\/$/],
  ])("the harness detects that %s", (_, pattern) => {
    const lies = (path: string): boolean => pattern.test(path);
    expect(
      isDetected((seed) =>
        runRandomly(
          small(seed, (disk) => lyingDisk(disk, lies)),
          250,
        ),
      ),
    ).toBe(true);
  });

  test("the harness's random runs pass when no fault is planted", () => {
    for (let seed = 0; seed < 6; seed++) runRandomly(small(seed), 250);
  });

  test("the harness detects space that is reclaimed while a body is still live", () => {
    expect(
      isDetected((seed) => {
        const harness = small(seed);
        harness.start();
        for (let round = 0; round < 30; round++) {
          harness.append(4, { bodyBytesMax: 2_000, kills: 1 });
          harness.settle();
        }
        // The state machine still refers to the body, but the store is notified that it is dead.
        const [entry] = [...harness.machine.live.keys()];
        assert(entry !== undefined, "there must be a live body");
        const count = harness.machine.live.get(entry)?.size ?? 0;
        harness.store.bodiesReleased(logIndex(entry), count);
        harness.finishCheckpoint();
        harness.run(10_000);
        harness.checkBodies();
      }),
    ).toBe(true);
  });

  test("the harness detects compaction that skips a live body", () => {
    expect(
      isDetected((seed) => {
        const harness = small(seed);
        harness.start();
        const { machine } = harness;
        const visitAll = machine.visitLiveBodies.bind(machine);
        machine.visitLiveBodies = (range, visit) => {
          let at = 0;
          visitAll(range, (entry, offset) => {
            at += 1;
            if (at % 5 !== 0) visit(entry, offset);
          });
        };
        for (let round = 0; round < 40; round++) {
          harness.append(4, { bodyBytesMax: 2_000, kills: 4 });
          harness.settle();
        }
        harness.finishCheckpoint();
        harness.run(10_000);
        harness.checkBodies();
      }),
    ).toBe(true);
  });
});
