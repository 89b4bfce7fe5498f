/** Tests writing and loading checkpoints: their contents, the order of fsyncs, page file merging and disk failures. */
import { assert, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { bodySegmentRef } from "../src/bodies/segment-ledger.ts";
import { UnitTable } from "../src/checkpoint/unit-table.ts";
import type { DiskError } from "../src/io/disk.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { CheckpointFixture, FOLDER } from "./checkpoint-fixture.ts";

const PAGE = "pages-00000001";

/** Checkpoints three units and two entries, then adds, changes and removes some. One unit stays unchanged. */
function changed(): CheckpointFixture {
  const fixture = new CheckpointFixture();
  fixture.units.set(7, 10);
  fixture.units.set(1, 5_000);
  fixture.units.set(2, 100);
  fixture.addEntry(5);
  fixture.addEntry(3_000, 4);
  expect(fixture.checkpoint().ok).toBe(true);
  fixture.units.set(3, 300);
  fixture.units.remove(2);
  fixture.units.set(1, 5_000, 9);
  fixture.addEntry(3_002, 2);
  fixture.map.releaseBodies(5, 1);
  return fixture;
}

/** Pumps the checkpointer after each single disk request. */
function workStepwise({ checkpointer, disk }: CheckpointFixture, steps = 300): void {
  for (let step = 0; step < steps && checkpointer.running; step++) {
    while (checkpointer.pump(1_000));
    disk.step();
  }
}

describe("Checkpointer", () => {
  test("each of a random series of checkpoints loads as the state at its start", () => {
    for (let seed = 1; seed <= 8; seed++) {
      const random = new Prng(seed);
      const fixture = new CheckpointFixture();
      for (let round = 0; round < 12; round++) {
        for (let change = random.between(0, 8); change > 0; change--) {
          const key = random.between(0, 12);
          if (random.chance(1, 4)) fixture.units.remove(key);
          else fixture.units.set(key, random.pick([0, 1, 900, 20_000]), random.between(0, 255));
          fixture.addEntry(fixture.index + random.pick([1, 1, 700]), random.between(1, 3));
        }
        const expected = { ...fixture.expected(), index: fixture.index + 1 };
        expect(fixture.checkpoint()).toMatchObject({ ok: true, value: { index: fixture.index } });
        expect(fixture.contents(), `seed ${seed}`).toEqual(expected);
        expect(fixture.generation.sequence).toBe(round + 1);
        if (random.chance(1, 3)) fixture.restart();
      }
    }
  });

  test("a checkpoint writes all entry map chunks even if they need several steps", () => {
    const fixture = new CheckpointFixture();
    for (let chunk = 0; chunk < 40; chunk++) fixture.addEntry(chunk * 1_024 + 1);
    fixture.checkpoint();
    expect(fixture.contents().entries).toHaveLength(40);
  });

  test("the first checkpoint is full and later ones are incremental", () => {
    const fixture = changed();
    fixture.checkpoint();
    fixture.restart();
    fixture.checkpoint();
    expect(fixture.units.modes).toEqual(["full", "changed", "changed"]);
    expect(fixture.units.ended).toEqual([true, true, true]);
    expect(fixture.published.map(({ index }) => index)).toEqual([3_001, 3_003, 3_004]);
  });

  test("a checkpoint is not published until the log is durable up to its index", () => {
    const fixture = changed();
    const manifest = `${FOLDER}/manifest`;
    const before = fixture.disk.contents(manifest).slice();
    fixture.durable = fixture.index;
    const begun = fixture.begin();
    fixture.work();
    expect(fixture.disk.contents(manifest)).toEqual(before);
    expect([begun.result, fixture.checkpointer.running]).toEqual([undefined, true]);
    expect(fixture.checkpointer.nextSequence).toBe(3);
    fixture.durable = fixture.index;
    fixture.work();
    expect([begun.result?.ok, fixture.checkpointer.running]).toEqual([true, false]);
    expect(fixture.contents().index).toBe(fixture.index);
    expect(fixture.checkpointer.nextSequence).toBe(3);
  });

  test("a checkpoint fsyncs its files before the rename and the directory before completing", () => {
    const fixture = new CheckpointFixture();
    fixture.units.set(1, 10);
    const requests: string[] = [];
    fixture.disk.fault = (request, path) => {
      requests.push(`${request} ${path.slice(FOLDER.length + 1)}`);
      return undefined;
    };
    const begun = fixture.begin();
    while (begun.result === undefined) {
      fixture.checkpointer.pump(1_000);
      fixture.disk.step();
    }
    expect(requests).toEqual([
      `open ${PAGE}`,
      `write ${PAGE}`,
      `sync ${PAGE}`,
      `close ${PAGE}`,
      "syncDirectory ",
      "remove manifest.tmp",
      "open manifest.tmp",
      "write manifest.tmp",
      "write manifest.tmp",
      "sync manifest.tmp",
      "close manifest.tmp",
      "rename manifest.tmp",
      "syncDirectory ",
    ]);
  });

  test("entries that a checkpoint omits are removed only after the reads that may need them have completed", () => {
    const fixture = new CheckpointFixture();
    for (let index = 1; index <= 5_000; index++) fixture.addEntry(index);
    fixture.checkpoint();
    fixture.map.advanceLog(5_000);
    for (let index = 1; index <= 4_999; index++) fixture.map.releaseBodies(index, 1);
    fixture.mayReleaseDead = false;
    const begun = fixture.begin();
    fixture.work();
    expect(begun.result?.ok).toBe(true);
    expect([fixture.checkpointer.running, fixture.map.entries]).toEqual([true, 5_000]);
    expect(fixture.contents().entries.map(([index]) => index)).toEqual([5_000]);
    fixture.mayReleaseDead = true;
    const results = [1, 2, 3].map(() => fixture.checkpointer.pump(1_000));
    expect([results, fixture.map.entries]).toEqual([[true, true, false], 1]);
    expect(fixture.checkpointer.running).toBe(false);
  });

  test("pump returns true unless the checkpoint is waiting for the disk", () => {
    const fixture = new CheckpointFixture();
    fixture.units.set(1, 10);
    fixture.begin();
    expect(fixture.checkpointer.pump(1_000)).toBe(false);
    fixture.disk.run();
    // Three steps need no I/O: marking omitted entries, checking durability and writing the empty entry map.
    const results = [1, 2, 3].map(() => fixture.checkpointer.pump(1_000));
    expect(results).toEqual([true, true, true]);
  });

  test("pump does nothing without a running checkpoint or while a disk request is in flight", () => {
    const fixture = new CheckpointFixture();
    expect(fixture.checkpointer.pump(1_000)).toBe(false);
    fixture.units.set(1, 10);
    fixture.begin();
    fixture.checkpointer.pump(1_000);
    const { pending } = fixture.disk;
    expect([fixture.checkpointer.pump(1_000), fixture.disk.pending]).toEqual([false, pending]);
  });

  test("a checkpoint writes only the entry map chunks that changed", () => {
    const fixture = new CheckpointFixture();
    for (let index = 1; index <= 1_000; index++) fixture.addEntry(index);
    fixture.checkpoint();
    expect(fixture.checkpointer.takeSpent()).toBeGreaterThan(20_000);
    fixture.addEntry(5_000);
    fixture.checkpoint();
    expect(fixture.checkpointer.takeSpent()).toBeLessThan(1_000);
    expect(fixture.contents()).toEqual(fixture.expected());
  });

  test("a stopped checkpointer reports nothing, at whichever step it was stopped", () => {
    for (const error of [undefined, { code: "no-space", message: "full" } as const]) {
      for (let steps = 0, isFinished = false; !isFinished; steps++) {
        const fixture = changed();
        const begun = fixture.begin();
        fixture.disk.fault = (request) => (request === "sync" ? error : undefined);
        workStepwise(fixture, steps);
        isFinished = !fixture.checkpointer.running;
        fixture.checkpointer.stop();
        const reported = (): unknown => [
          begun.result,
          [...fixture.units.ended],
          fixture.published.length,
          fixture.failures.length,
        ];
        const before = reported();
        expect(fixture.units.ended, `after ${steps} requests`).toHaveLength(2);
        fixture.disk.fault = () => ({ code: "io", message: "I/O error" });
        fixture.disk.run();
        expect(reported(), `after ${steps} requests`).toEqual(before);
        expect(fixture.checkpointer.pump(1_000)).toBe(false);
      }
    }
  });

  test("a stopped checkpointer leaves no file open, at whichever step it was stopped", () => {
    for (let steps = 0, isFinished = false; !isFinished; steps++) {
      const fixture = changed();
      const open = openFilesOf(fixture.disk);
      fixture.begin();
      workStepwise(fixture, steps);
      isFinished = !fixture.checkpointer.running;
      fixture.checkpointer.stop();
      fixture.disk.run();
      const left = open().filter((path) => path.startsWith(FOLDER));
      expect(left, `after ${steps} requests`).toEqual([]);
    }
  });

  test("takeSpent returns the number of bytes that the checkpoint wrote", () => {
    const fixture = new CheckpointFixture();
    fixture.units.set(1, 30_000);
    fixture.units.set(2, 30_000);
    fixture.checkpoint();
    const written = Object.values(fixture.files()).reduce((sum, bytes) => sum + bytes, 0);
    expect(fixture.checkpointer.takeSpent()).toBe(written);
    expect(fixture.checkpointer.takeSpent()).toBe(0);
  });

  test("stopping reports the checkpoint to the state machine as failed, unless it was already durable", () => {
    for (const [isDurable, ended] of [
      [false, [true, false]],
      [true, [true, true]],
    ] as const) {
      const fixture = changed();
      fixture.mayReleaseDead = false;
      if (!isDurable) fixture.durable = fixture.index;
      fixture.begin();
      fixture.work();
      fixture.checkpointer.stop();
      expect(fixture.units.ended).toEqual(ended);
      expect([fixture.checkpointer.running, fixture.checkpointer.pump(1_000)]).toEqual([
        false,
        false,
      ]);
    }
  });

  test("a maintenance run persists new entry locations and leaves the checkpoint's state unchanged", () => {
    const fixture = changed();
    const before = fixture.contents();
    fixture.units.ended.length = 0;
    fixture.map.advanceLog(3_000);
    const to = { segment: 2, position: 77, length: 60, kind: 1, crc: 5, bodies: 4 };
    expect(fixture.map.move(3_000, 1, to)).toBe(true);
    fixture.log.fill(1, 8);
    const ended: unknown[] = [];
    fixture.checkpointer.beginMaintenance((result) => ended.push(result.ok));
    fixture.work();
    expect([ended, fixture.units.ended]).toEqual([[true], []]);
    const [kept] = before.entries;
    expect(fixture.contents()).toEqual({ ...before, entries: [kept, [3_000, 2, 77, 60, 4]] });
    expect(fixture.generation.sequence).toBe(2);
    fixture.checkpoint();
    expect(fixture.contents()).toEqual(fixture.expected());
  });
});

describe("maintenance runs, which write only the entry map", () => {
  test("after a failed maintenance run, the next run publishes the manifest number that moved entries are waiting for", () => {
    const fixture = changed();
    const { checkpointer, disk, generation } = fixture;
    checkpointer.beginMaintenance(() => undefined);
    const heldUntil = checkpointer.nextSequence;
    disk.fault = () => ({ code: "no-space", message: "full" });
    fixture.work();
    disk.fault = undefined;
    expect(generation.sequence).toBeLessThan(heldUntil);
    checkpointer.beginMaintenance(() => undefined);
    fixture.work();
    expect(generation.sequence).toBe(heldUntil);
  });

  test("a maintenance run keeps the entries that a failed checkpoint would have omitted", () => {
    const fixture = changed();
    fixture.map.advanceLog(3_002);
    fixture.disk.fault = (request) =>
      request === "sync" ? { code: "no-space", message: "full" } : undefined;
    expect(fixture.checkpoint().ok).toBe(false);
    fixture.disk.fault = undefined;
    fixture.checkpointer.beginMaintenance(() => undefined);
    fixture.work();
    expect(fixture.contents().entries.map(([index]) => index)).toEqual([5, 3_000]);
    expect(fixture.map.counts(5), "the entry is still readable").toEqual({ total: 1, live: 0 });
    fixture.checkpoint();
    expect(fixture.contents()).toEqual(fixture.expected());
    expect(fixture.map.locate(5)).toBeUndefined();
  });
});

describe("page files", () => {
  test("a page file is deleted when less than half of it is live", () => {
    for (const [units, alive, stays] of [
      [4, 2, true],
      [5, 2, false],
    ] as const) {
      const fixture = new CheckpointFixture();
      for (let key = 1; key <= units; key++) fixture.units.set(key, 1_000);
      fixture.checkpoint();
      for (let key = alive + 1; key <= units; key++) fixture.units.set(key, 1_000, 9);
      fixture.checkpoint();
      expect(Object.keys(fixture.files()).includes(PAGE), `${alive} of ${units}`).toBe(stays);
    }
  });

  /** Returns the newest page file that a checkpoint merges, given sparse files with these live byte counts. */
  function newestMerged(liveBytes: readonly number[]): string | undefined {
    const fixture = new CheckpointFixture();
    const machineUnits = new UnitTable();
    for (const [at, length] of liveBytes.entries()) {
      fixture.units.set(at, 10);
      fixture.checkpoint();
      machineUnits.set(at, { file: at + 1, position: 16, length, crc: 0 });
    }
    const { meta, sequence, mapUnits } = fixture.generation;
    assert(meta !== undefined, "there is a checkpoint");
    const pageFiles = liveBytes.map((length, at) => ({ number: at + 1, bytes: 3 * length }));
    const manifest = { meta, sequence, mapUnits, machineUnits, pageFiles, bodySegments: [] };
    fixture.generation.adopt(manifest);
    const read: string[] = [];
    fixture.disk.fault = (request, path) => {
      if (request === "read") read.push(path.slice(FOLDER.length + 1));
      return undefined;
    };
    fixture.begin();
    fixture.work();
    return read[0];
  }

  test("one checkpoint merges at most 64 MiB of page files, the smallest first", () => {
    const half = 32 * 1024 * 1024;
    expect(newestMerged([half, half, half])).toBe("pages-00000002");
    expect(newestMerged([half, half + 1])).toBe(PAGE);
  });

  test("the live units of a mostly obsolete page file are copied before the file is deleted", () => {
    const fixture = new CheckpointFixture();
    for (const key of [1, 2, 3, 4]) fixture.units.set(key, 1_000);
    fixture.checkpoint();
    fixture.units.set(1, 1_000, 9);
    fixture.units.set(2, 1_000, 9);
    fixture.checkpoint();
    expect(Object.keys(fixture.files())).toEqual(["manifest", PAGE, "pages-00000002"]);
    fixture.units.set(3, 1_000, 9);
    fixture.checkpoint();
    expect(Object.keys(fixture.files())).toEqual(["manifest", "pages-00000002", "pages-00000003"]);
    expect(fixture.contents()).toEqual(fixture.expected());
  });

  test("page files are merged when there are more than 32, the smallest first", () => {
    const fixture = new CheckpointFixture();
    for (let key = 1; key <= 36; key++) {
      fixture.units.set(key, key === 20 ? 10 : 1_000 + key);
      fixture.checkpoint();
      expect(Object.keys(fixture.files()).length).toBeLessThanOrEqual(34);
    }
    const names = Object.keys(fixture.files());
    expect(names).toHaveLength(34);
    expect(names).not.toContain("pages-00000020");
    expect(names).toContain("pages-00000010");
    expect(fixture.contents()).toEqual(fixture.expected());
  });

  test("a pinned page file is not deleted until its last pin is released", () => {
    const fixture = new CheckpointFixture();
    fixture.units.set(1, 100);
    fixture.checkpoint();
    const { generation } = fixture;
    generation.pin(1);
    generation.pin(1);
    fixture.units.set(1, 100, 2);
    fixture.checkpoint();
    generation.unpin(1);
    generation.collect(fixture.disk);
    expect(fixture.files()).toHaveProperty(PAGE);
    generation.unpin(1);
    generation.collect(fixture.disk);
    expect(fixture.files()).not.toHaveProperty(PAGE);
  });
});

describe("a checkpoint with one failing disk request", () => {
  /** Fails each request of a checkpoint in turn, and calls `check` after each failure. */
  function failEachRequest(
    error: DiskError,
    check: (fixture: CheckpointFixture, request: string) => void,
  ): void {
    const requests: string[] = [];
    for (let failing = 0, last = ""; ; failing++, last = "") {
      const fixture = changed();
      let requestCount = 0;
      fixture.disk.fault = (request, path) => {
        if (request === "close" || (path.endsWith(PAGE) && request === "remove")) return undefined;
        if (requestCount++ !== failing) return undefined;
        last = `${request} ${path.slice(FOLDER.length + 1)}`;
        return error;
      };
      const open = openFilesOf(fixture.disk);
      const begun = fixture.begin();
      workStepwise(fixture);
      fixture.disk.fault = undefined;
      if (last === "") {
        expect(requests, "the checkpoint merged a sparse page file").toContain(`read ${PAGE}`);
        return;
      }
      requests.push(last);
      expect(begun.result, last).toMatchObject({ ok: false });
      if (fixture.failures.length === 0) expect(open(), last).toEqual([]);
      check(fixture, last);
    }
  }

  test("a full disk at any step leaves no files behind, and the next checkpoint is complete", () => {
    failEachRequest({ code: "no-space", message: "full" }, (fixture, request) => {
      const isFinal = request === "rename manifest.tmp" || fixture.failures.length > 0;
      if (isFinal) {
        expect(fixture.failures, request).toMatchObject([{ code: "io" }]);
        return;
      }
      expect(fixture.units.ended, request).toEqual([true, false]);
      expect(Object.keys(fixture.files()), request).toEqual(["manifest", PAGE]);
      expect(fixture.checkpoint().ok, request).toBe(true);
      expect(fixture.contents(), request).toEqual(fixture.expected());
    });
  });

  test("an I/O error at any step fails the store and leaves the old or the new checkpoint", () => {
    const before = changed().contents();
    failEachRequest({ code: "io", message: "I/O error" }, (fixture, request) => {
      expect(fixture.failures, request).toMatchObject([{ code: "io" }]);
      expect(fixture.checkpointer.pump(1_000)).toBe(false);
      const { index, units } = fixture.contents();
      expect([before.index, fixture.index], request).toContain(index);
      const isOld = index === before.index;
      expect(units, request).toEqual(isOld ? before.units : fixture.expected().units);
    });
  });
});

describe("loadGeneration", () => {
  test("loading deletes unreferenced store files and leaves unknown files alone", () => {
    const fixture = changed();
    const make = (name: string): void => {
      fixture.disk.open(`${FOLDER}/${name}`, { mode: "create" }, () => undefined);
    };
    const orphans = ["pages-00000007", "bodies-00000009", "manifest.tmp", "snapshot"];
    for (const name of [...orphans, "notes"]) make(name);
    fixture.disk.run();
    expect(fixture.load(true).ok).toBe(true);
    expect(Object.keys(fixture.files())).toEqual(["manifest", "notes", PAGE, "snapshot"]);
    for (const name of orphans.slice(0, 2)) make(name);
    const { generation, source } = fixture.loaded();
    expect(Object.keys(fixture.files())).toEqual(["manifest", "notes", PAGE]);
    expect(
      [generation.takePageNumber(), source.takeNumber()],
      "file numbers are not reused",
    ).toEqual([8, 10]);
  });

  test("a state directory without a manifest loads as empty", () => {
    const fixture = new CheckpointFixture();
    fixture.disk.open(`${FOLDER}/${PAGE}`, { mode: "create" }, () => undefined);
    fixture.disk.run();
    const { generation, map, source } = fixture.loaded();
    expect([generation.meta, generation.sequence, map.entries]).toEqual([undefined, 0, 0]);
    expect([generation.takePageNumber(), source.takeNumber(), fixture.files()]).toEqual([2, 1, {}]);
  });

  test("a missing body segment is corruption only if it has live bodies", () => {
    const fixture = new CheckpointFixture();
    fixture.write(100);
    fixture.moveOut(1, [1]);
    fixture.source.addBodySegment(2, 50);
    fixture.checkpoint();
    const { source } = fixture.loaded();
    expect([1, 2].map((number) => source.has(bodySegmentRef(number)))).toEqual([true, false]);
    const path = source.path(1);
    fixture.disk.open(path, { mode: "write" }, (opened) => {
      if (opened.ok) fixture.disk.truncate(opened.value, 99, () => undefined);
    });
    fixture.disk.run();
    for (const what of ["truncated", "missing"]) {
      const message = expect.stringContaining("bodies-00000001 has live bodies but is missing");
      expect(fixture.load(), what).toMatchObject({ failure: { code: "damaged", message } });
      fixture.disk.remove(path, () => undefined);
    }
  });

  test("a missing, truncated or altered page file is reported as corruption", () => {
    const path = `${FOLDER}/${PAGE}`;
    for (const [injectCorruption, message] of [
      [(fixture: CheckpointFixture) => fixture.disk.remove(path, () => undefined), "is missing"],
      [
        (fixture: CheckpointFixture) =>
          fixture.disk.open(path, { mode: "write" }, (opened) => {
            if (opened.ok) fixture.disk.truncate(opened.value, 99, () => undefined);
          }),
        "has 99 bytes instead of",
      ],
      [
        (fixture: CheckpointFixture) => fixture.disk.contents(path).fill(0, 0, 4),
        "its header is corrupt",
      ],
      [(fixture: CheckpointFixture) => fixture.disk.contents(path).fill(0, 5_200), "the unit at"],
    ] as const) {
      const fixture = changed();
      injectCorruption(fixture);
      fixture.disk.run();
      const open = openFilesOf(fixture.disk);
      const loaded = fixture.load();
      if (loaded.ok) throw new Error(`the load succeeded, but expected: ${message}`);
      expect(loaded.failure.code).toBe("damaged");
      expect(loaded.failure.message).toContain(message);
      expect(open()).toEqual([]);
    }
  });

  test("an I/O error in any request fails the load", () => {
    for (let failing = 0, didFail = true; didFail; failing++) {
      const fixture = changed();
      let requestCount = 0;
      didFail = false;
      fixture.disk.fault = (request) => {
        if (request === "close" || request === "remove" || requestCount++ !== failing)
          return undefined;
        didFail = true;
        return { code: "io", message: "I/O error" };
      };
      const loaded = fixture.load();
      expect(loaded.ok, `request ${failing}`).toBe(!didFail);
      if (!loaded.ok) expect(loaded.failure.code).toBe("io");
    }
  });
});
