/** Tests receiving a snapshot on a full disk, and races between a transfer and other operations. */
import { must } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import type { DiskError } from "../src/io/disk.ts";
import type { DiskRequest } from "../src/testing/memory-disk.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { chunksOf, Receiver, receiveAll, Sender } from "./snapshot-fixture.ts";

const FULL: DiskError = { code: "no-space", message: "full" };
const IO_ERROR: DiskError = { code: "io", message: "I/O error" };

const sender = new Sender();
const snapshot = sender.created();
const chunks = chunksOf(sender, snapshot);
const chunk = must(chunks[0], "a chunk");
sender.state.checkpoint();
const later = sender.created(snapshot.meta.index + 1);

function injectFault({ disk }: Receiver, failing: DiskRequest, error: DiskError, name = ""): void {
  disk.fault = (request, path) => (request === failing && path.includes(name) ? error : undefined);
}

describe("the reserve during a snapshot transfer", () => {
  test.each([
    [FULL, false, 1],
    [FULL, true, 0],
    [IO_ERROR, false, 0],
  ])(
    "when begin fails with %o (receiver stopped: %s), the reserve file is released %i times",
    (error, isStopped, times) => {
      const receiver = new Receiver();
      receiver.disk.fault = (request) => {
        if (request !== "write") return undefined;
        if (isStopped) receiver.snapshotReceiver.stop();
        return error;
      };
      expect(receiver.begin(snapshot.manifest).ok).toBe(false);
      expect(receiver.reserveReleases).toBe(times);
    },
  );

  test.each([
    [FULL, 1],
    [IO_ERROR, 0],
    [undefined, 0],
  ])(
    "when a chunk write ends with the error %o, the reserve file is released %i times",
    (error, times) => {
      const receiver = new Receiver();
      const installer = receiver.begun(snapshot.manifest);
      if (error !== undefined) injectFault(receiver, "write", error);
      expect(receiver.accept(installer, 0, chunk).ok).toBe(error === undefined);
      expect(receiver.reserveReleases).toBe(times);
    },
  );

  test.each([
    [FULL, true, 1, []],
    [FULL, false, 1, [{ code: "io" }]],
    [IO_ERROR, true, 0, [{ code: "io" }]],
  ])(
    'when writing the "current" file fails with %o, the install succeeds only if the disk was full and the reserve frees space (frees: %s)',
    (error, frees, times, failures) => {
      const { receiver, installer } = receiveAll(snapshot, chunks);
      injectFault(receiver, "rename", error, "current");
      receiver.onReserveRelease = (): boolean => {
        receiver.disk.fault = undefined;
        return frees;
      };
      expect(receiver.install(installer).ok).toBe(failures.length === 0);
      expect([receiver.reserveReleases, receiver.failures]).toMatchObject([times, failures]);
    },
  );
});

describe("reclaiming during an install", () => {
  /** Returns `switching` at each stage: before the install, marker unsent, queued, being written, durable, and done. */
  function switchingStates(isFull: boolean): readonly boolean[] {
    const { receiver, installer } = receiveAll(snapshot, chunks);
    const { log, snapshotReceiver, disk } = receiver;
    vi.spyOn(log.wal, "isFull", "get").mockReturnValue(isFull);
    const stats = log.wal.stats();
    const append = log.wal.append.bind(log.wal);
    const appends = vi.spyOn(log.wal, "append").mockReturnValue("accepted");
    const seen = [snapshotReceiver.switching];
    receiver.isQuiet = false;
    installer.install(() => undefined);
    disk.run();
    seen.push(snapshotReceiver.switching);
    receiver.isQuiet = true;
    snapshotReceiver.tick();
    snapshotReceiver.tick();
    expect(appends).toHaveBeenCalledOnce();
    seen.push(snapshotReceiver.switching);
    append(...must(appends.mock.calls[0], "the marker"));
    seen.push(snapshotReceiver.switching);
    while (log.wal.stats().groupsWritten === stats.groupsWritten) disk.step();
    seen.push(snapshotReceiver.switching);
    disk.run();
    return [...seen, snapshotReceiver.switching];
  }

  test("nothing of the old state may be reclaimed during an install", () => {
    expect(switchingStates(false)).toEqual([false, true, true, true, true, false]);
  });

  test("on a full disk, the old state may be reclaimed until the write of the snapshot marker starts", () => {
    expect(switchingStates(true)).toEqual([false, false, false, true, true, false]);
  });
});

describe("a received snapshot", () => {
  test("a partial snapshot is kept when an I/O error prevents the start of a later snapshot", () => {
    const receiver = new Receiver();
    const openFiles = openFilesOf(receiver.disk);
    receiver.accept(receiver.begun(snapshot.manifest), 0, chunk);
    injectFault(receiver, "write", IO_ERROR);
    expect(receiver.begin(later.manifest).ok).toBe(false);
    receiver.disk.fault = undefined;
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(snapshot.chunkCount - 1);
    receiver.snapshotReceiver.stop();
    receiver.disk.run();
    expect(openFiles()).toEqual([]);
  });

  test("a snapshot that was deleted to make space for a later snapshot must be received again", () => {
    const { receiver } = receiveAll(snapshot, chunks);
    injectFault(receiver, "write", FULL);
    expect(receiver.begin(later.manifest).ok).toBe(false);
    receiver.disk.fault = undefined;
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(snapshot.chunkCount);
    expect(receiver.reserveReleases).toBe(0);
  });

  test("stopping while a later snapshot begins leaves no file open", () => {
    const receiver = new Receiver();
    const openFiles = openFilesOf(receiver.disk);
    receiver.accept(receiver.begun(snapshot.manifest), 0, chunk);
    receiver.snapshotReceiver.begin(later.manifest, () => undefined);
    receiver.snapshotReceiver.stop();
    receiver.disk.run();
    expect(openFiles()).toEqual([]);
  });

  test("a snapshot received by an earlier process is resumed in its directory", () => {
    const receiver = receiveAll(snapshot, chunks).receiver.restarted();
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(0);
    expect(receiver.names()).toEqual(["gen-00000002"]);
  });

  test("the disk is searched for a partial snapshot only once", () => {
    const receiver = receiveAll(snapshot, chunks).receiver.restarted();
    const lists = vi.spyOn(receiver.disk, "list");
    receiver.snapshotReceiver.tick();
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(0);
    expect(lists).toHaveBeenCalledOnce();
  });

  test("an installed snapshot is not mistaken for a partial snapshot after a restart", () => {
    const { receiver, installer } = receiveAll(snapshot, chunks);
    expect(receiver.install(installer).ok).toBe(true);
    const again = receiver.restarted();
    again.generation = receiver.generation;
    again.covered = snapshot.meta.index;
    again.holdsLast = true;
    again.snapshotReceiver.tick();
    again.disk.run();
    expect(again.names()).toEqual(["current", "gen-00000002"]);
  });

  test("an active transfer is kept even if the log has the snapshot's last entry", () => {
    const { receiver } = receiveAll(snapshot, chunks);
    receiver.holdsLast = true;
    receiver.snapshotReceiver.tick();
    receiver.disk.run();
    expect(receiver.names()).toEqual(["gen-00000002"]);
  });

  test("a snapshot being installed is kept even if a checkpoint covers it meanwhile", () => {
    const { receiver, installer } = receiveAll(snapshot, chunks);
    const results: boolean[] = [];
    installer.install(({ ok }) => results.push(ok));
    receiver.covered = snapshot.meta.index;
    receiver.snapshotReceiver.tick();
    receiver.disk.run();
    expect([results, receiver.names()]).toEqual([[true], ["current", "gen-00000002"]]);
  });
});

test.each([
  ["closed", false, 1],
  ["io", true, 0],
] as const)(
  'a snapshot marker append that fails with "%s" (receiver stopped: %s) does not fail the store',
  (code, isStopped, count) => {
    const { receiver, installer } = receiveAll(snapshot, chunks);
    const appends = vi.spyOn(receiver.log.wal, "append").mockReturnValue("accepted");
    const results: boolean[] = [];
    installer.install(({ ok }) => results.push(ok));
    receiver.disk.run();
    if (isStopped) receiver.snapshotReceiver.stop();
    const [, , done] = must(appends.mock.calls[0], "the marker");
    done({ ok: false, failure: { code, message: "over" } });
    expect([results.length, receiver.failures]).toEqual([count, []]);
  },
);
