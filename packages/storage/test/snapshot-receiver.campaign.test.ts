/** Tests `SnapshotReceiver`: successive snapshots, resumed transfers, queued chunks, failures and stopping. */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { assert, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { SnapshotInstaller, SnapshotSender } from "../src/api/snapshot-transfer.ts";
import { decodeRoot, snapshotFileName } from "../src/snapshot/snapshot-root.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { GROUP } from "./checkpoint-fixture.ts";
import { chunksOf, Receiver, receiveAll, Sender, send } from "./snapshot-fixture.ts";

function digestOf(chunk: Uint8Array): string {
  return createHash("md5").update(chunk).digest("hex");
}

describe("a snapshot that supersedes another", () => {
  /** Creates a receiver that has all chunks of one snapshot, and a later snapshot from the same sender. */
  function superseded(): {
    readonly sender: Sender;
    readonly receiver: Receiver;
    readonly older: SnapshotInstaller;
    readonly chunks: readonly Uint8Array[];
    readonly next: SnapshotSender;
  } {
    const sender = new Sender(1_500_000);
    const first = sender.created();
    const receiver = new Receiver();
    const older = receiver.begun(first.manifest);
    const chunks = chunksOf(sender, first);
    send(receiver, older, chunks);
    sender.state.units.set(1, 3_000, 9);
    sender.state.checkpoint();
    return { sender, receiver, older, chunks, next: sender.created(first.meta.index + 1) };
  }

  test("a newer snapshot needs only the chunks that cannot be copied from the older snapshot", () => {
    for (const unreadable of [0, 1]) {
      const { sender, receiver, chunks, next } = superseded();
      let failed = 0;
      receiver.disk.fault = (request, path) =>
        request === "read" && path.includes("gen-00000002") && failed++ < unreadable
          ? { code: "io", message: "I/O error" }
          : undefined;
      const known = new Set(chunks.map(digestOf));
      const added = chunksOf(sender, next).filter((chunk) => !known.has(digestOf(chunk)));
      expect(added.length).toBeGreaterThan(0);
      expect(receiver.begun(next.manifest).missingCount).toBe(added.length + unreadable);
    }
  });

  test("a superseded snapshot cannot be installed, and aborting it leaves the newer one intact", () => {
    const { sender, receiver, older, next } = superseded();
    const installer = receiver.begun(next.manifest);
    expect(receiver.install(older)).toMatchObject({ ok: false, failure: { code: "closed" } });
    older.abort();
    send(receiver, installer, chunksOf(sender, next));
    expect(receiver.install(installer).ok).toBe(true);
    expect(receiver.state()).toEqual(sender.expected());
  });

  test("receiving a newer snapshot does not touch an older one that was installed", () => {
    const { sender, receiver, older, next } = superseded();
    expect(receiver.install(older).ok).toBe(true);
    const installer = receiver.begun(next.manifest);
    expect(receiver.names()).toEqual(["current", "gen-00000002", "gen-00000003"]);
    send(receiver, installer, chunksOf(sender, next));
    expect(receiver.install(installer).ok).toBe(true);
    expect(receiver.names()).toEqual(["current", "gen-00000003"]);
    expect(receiver.state()).toEqual(sender.expected());
  });

  test("on a full disk the older snapshot is deleted, and none of its files stays open", () => {
    const sender = new Sender();
    const first = sender.created();
    const receiver = new Receiver();
    const openFiles = openFilesOf(receiver.disk);
    const [chunk = new Uint8Array(0)] = chunksOf(sender, first);
    receiver.accept(receiver.begun(first.manifest), 0, chunk);
    sender.state.checkpoint();
    const next = sender.created(first.meta.index + 1);
    receiver.disk.fault = (request) =>
      request === "write" ? { code: "no-space", message: "full" } : undefined;
    expect(receiver.begin(next.manifest)).toMatchObject({ failure: { code: "no-space" } });
    receiver.disk.fault = undefined;
    receiver.disk.run();
    expect(receiver.names()).toEqual([]);
    receiver.begun(next.manifest).abort();
    receiver.disk.run();
    expect([openFiles(), receiver.names()]).toEqual([[], []]);
  });

  test("stop ends the copying of chunks from the older snapshot and closes all files", () => {
    let peak = 0;
    for (let steps = 0, isFinished = false; !isFinished; steps += 5) {
      const { receiver, next } = superseded();
      const { disk, snapshotReceiver } = receiver;
      const openFiles = openFilesOf(disk);
      snapshotReceiver.begin(next.manifest, () => {
        isFinished = true;
      });
      for (let step = 0; step < steps; step++) disk.step();
      snapshotReceiver.stop();
      let after = 0;
      disk.fault = (request) => {
        after += request === "read" || request === "write" ? 1 : 0;
        return undefined;
      };
      disk.run();
      peak = Math.max(peak, after);
      expect([steps, openFiles()]).toEqual([steps, []]);
      if (!isFinished) expect(receiver.names()).toContain("gen-00000002");
    }
    expect(peak).toBeLessThan(3);
  });

  test("aborting an older snapshot twice does not affect the newer one", () => {
    const { sender, receiver, older, next } = superseded();
    older.abort();
    receiver.disk.run();
    const installer = receiver.begun(next.manifest);
    older.abort();
    expect(receiver.names()).toEqual(["gen-00000003"]);
    send(receiver, installer, chunksOf(sender, next));
    expect(receiver.install(installer).ok).toBe(true);
  });
});

test.each([
  ["this", false],
  ["an earlier", true],
])("a snapshot does not reuse a directory that %s process is still deleting", (_, isEarlier) => {
  const sender = new Sender();
  const snapshot = sender.created();
  for (const isHalfGone of [true, false]) {
    const first = new Receiver();
    const begun = first.begun(snapshot.manifest);
    const receiver = isEarlier ? first.restarted() : first;
    const given = isEarlier ? receiver.begun(snapshot.manifest) : begun;
    const { disk } = receiver;
    const remove = disk.remove.bind(disk);
    let removeRest = (): void => undefined;
    disk.remove = (path, done) => {
      // Files are deleted one by one in any order, and large ones take time.
      if (isHalfGone) remove(`${path}/snapshot`, () => undefined);
      removeRest = (): void => remove(path, done);
    };
    given.abort();
    disk.run();
    disk.remove = remove;
    const installer = receiver.begun(snapshot.manifest);
    removeRest();
    disk.run();
    send(receiver, installer, chunksOf(sender, snapshot));
    expect(receiver.install(installer).ok).toBe(true);
    expect(receiver.state()).toEqual(sender.expected());
  }
});

describe("a partially received snapshot", () => {
  test("a partial snapshot is deleted once a checkpoint covers it, also after a restart", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    for (const isEarlier of [false, true]) {
      const first = new Receiver();
      const begun = first.begun(snapshot.manifest);
      const [chunk = new Uint8Array(0)] = chunksOf(sender, snapshot);
      first.accept(begun, 0, chunk);
      const receiver = isEarlier ? first.restarted() : first;
      const { index } = snapshot.meta;
      receiver.covered = index - 1;
      const tick = (): readonly string[] => {
        receiver.snapshotReceiver.tick();
        receiver.disk.run();
        return receiver.names();
      };
      expect([tick(), tick()]).toEqual([["gen-00000002"], ["gen-00000002"]]);
      receiver.covered = index;
      expect(tick()).toEqual([]);
    }
  });

  test("after a restart, a partial snapshot is deleted if the log has its last entry", () => {
    const snapshot = new Sender().created();
    const first = new Receiver();
    first.begun(snapshot.manifest);
    const receiver = first.restarted();
    receiver.holdsLast = true;
    receiver.snapshotReceiver.tick();
    receiver.disk.run();
    expect(receiver.names()).toEqual([]);
  });

  test("a file whose fsync fails for lack of space is received again", () => {
    const sender = new Sender(1_500_000);
    const snapshot = sender.created();
    const chunks = chunksOf(sender, snapshot);
    const receiver = new Receiver();
    const installer = receiver.begun(snapshot.manifest);
    for (const [number, chunk] of chunks.entries()) receiver.accept(installer, number, chunk);
    const { disk } = receiver;
    let full = "";
    disk.fault = (request, path) => {
      if (request !== "sync" || full !== "") return undefined;
      full = path;
      return { code: "no-space", message: "full" };
    };
    expect(receiver.install(installer)).toMatchObject({ failure: { code: "no-space" } });
    expect([disk.contents(full).length, installer.missingCount > 0]).toEqual([0, true]);
    const again = receiver.begun(snapshot.manifest);
    for (let at = again.nextMissing(0); at !== undefined; at = again.nextMissing(at))
      receiver.accept(again, at, must(chunks[at], "a chunk"));
    expect(receiver.install(again).ok).toBe(true);
    expect(receiver.state()).toEqual(sender.expected());
  });
});

describe("incoming chunks", () => {
  test("chunks are written file by file, and each file is fsynced before the next", () => {
    const sender = new Sender(1_500_000);
    const snapshot = sender.created();
    const root = decodeRoot(snapshot.manifest, GROUP, crc32);
    assert("files" in root, "a root");
    const receiver = new Receiver();
    const installer = receiver.begun(snapshot.manifest);
    expect(installer.nextMissing(0)).toBe(0);
    const requests: string[] = [];
    receiver.disk.fault = (request, path) => {
      requests.push(`${request} ${path.split("/").at(-1)}`);
      return undefined;
    };
    for (const [number, chunk] of chunksOf(sender, snapshot).entries())
      receiver.accept(installer, number, chunk);
    const expected = root.files.flatMap((file) => {
      const name = snapshotFileName(file);
      const writes = Math.ceil(file.length / (1024 * 1024));
      return [
        `open ${name}`,
        ...Array.from({ length: writes }, () => `write ${name}`),
        ...[`sync ${name}`, `close ${name}`],
      ];
    });
    expect(requests).toEqual(expected.slice(0, -2));
  });

  test("at most 64 chunks may be queued for writing", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    const [chunk = new Uint8Array(0)] = chunksOf(sender, snapshot);
    const receiver = new Receiver();
    const installer = receiver.begun(snapshot.manifest);
    let taken = 0;
    const accept = (): void => installer.accept(0, chunk, () => taken++);
    for (let at = 0; at < 64; at++) accept();
    expect(accept).toThrow("no more than 64 chunks");
    receiver.disk.run();
    expect([taken, installer.missingCount]).toEqual([64, snapshot.chunkCount - 1]);
  });

  test("an abort from a chunk's callback fails the chunks that are still queued", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    const receiver = new Receiver();
    const installer = receiver.begun(snapshot.manifest);
    const results: boolean[] = [];
    for (const [number, chunk] of chunksOf(sender, snapshot).slice(0, 3).entries())
      installer.accept(number, chunk, (taken) => {
        results.push(taken.ok);
        installer.abort();
      });
    receiver.disk.run();
    expect([results, receiver.names()]).toEqual([[true, false, false], []]);
  });
});

describe("SnapshotReceiver", () => {
  const sender = new Sender();
  const snapshot = sender.created();
  const chunks = chunksOf(sender, snapshot);

  test("beginning the current snapshot again resumes it without I/O", () => {
    const { receiver } = receiveAll(snapshot, chunks);
    const missing: number[] = [];
    receiver.snapshotReceiver.begin(snapshot.manifest, (begun) => {
      if (begun.ok) missing.push(begun.value.missingCount);
    });
    expect([missing, receiver.disk.pending]).toEqual([[0], 0]);
  });

  test("a transfer restarts if the earlier process's snapshot root is missing or corrupt", () => {
    const path = "groups/00000/gen-00000002/snapshot";
    for (const injectCorruption of [
      ({ disk }: Receiver) => disk.remove(path, () => undefined),
      ({ disk }: Receiver) => disk.contents(path).fill(0, 20, 30),
    ]) {
      const { receiver } = receiveAll(snapshot, chunks);
      injectCorruption(receiver);
      receiver.disk.run();
      const again = receiver.restarted();
      expect(again.begun(snapshot.manifest).missingCount).toBe(snapshot.chunkCount);
      expect(again.names()).toEqual(["gen-00000003"]);
    }
  });

  test("files that an earlier process had already deleted are received again", () => {
    const { receiver } = receiveAll(snapshot, chunks);
    receiver.disk.remove("groups/00000/gen-00000002/manifest", () => undefined);
    receiver.disk.run();
    const again = receiver.restarted();
    const installer = again.begun(snapshot.manifest);
    expect(installer.missingCount).toBe(1);
    send(again, installer, chunks);
    expect(again.install(installer).ok).toBe(true);
    expect(again.state()).toEqual(sender.expected());
  });

  test("a snapshot corrupted on disk is not installed and can be received again", () => {
    const { receiver, installer } = receiveAll(snapshot, chunks);
    receiver.disk.contents("groups/00000/gen-00000002/manifest").fill(0, 20, 30);
    expect(receiver.install(installer)).toMatchObject({ ok: false, failure: { code: "closed" } });
    expect([receiver.names(), receiver.failures]).toEqual([[], []]);
    const again = receiver.begun(snapshot.manifest);
    send(receiver, again, chunks);
    expect(receiver.install(again).ok).toBe(true);
  });

  test("a failed begin leaves no files, and an I/O error during an install fails the store", () => {
    const receiver = new Receiver();
    receiver.disk.fault = (request) =>
      request === "rename" ? { code: "no-space", message: "full" } : undefined;
    expect(receiver.begin(snapshot.manifest)).toMatchObject({ failure: { code: "no-space" } });
    receiver.disk.fault = undefined;
    expect([receiver.names(), receiver.failures]).toEqual([[], []]);

    const failing = receiveAll(snapshot, chunks);
    failing.receiver.disk.fault = (request) =>
      request === "sync" ? { code: "io", message: "I/O error" } : undefined;
    expect(failing.receiver.install(failing.installer)).toMatchObject({ failure: { code: "io" } });
    expect(failing.receiver.failures).toMatchObject([{ code: "io" }]);
  });

  test('an install appends one snapshot marker to the WAL, and completes only after the "current" file is written', () => {
    const { receiver, installer } = receiveAll(snapshot, chunks);
    const { log, disk, snapshotReceiver } = receiver;
    const append = log.wal.append.bind(log.wal);
    let markers = 0;
    log.wal.append = (group, request, done) => {
      markers += 1;
      return markers === 1 ? "full" : append(group, request, done);
    };
    const results: boolean[] = [];
    let isNamed = false;
    disk.fault = (request, path) => {
      isNamed ||= request === "rename" && path.includes("current");
      return undefined;
    };
    for (let time = 0; time < 2; time++) installer.install(({ ok }) => results.push(ok && isNamed));
    disk.run();
    expect([results, markers], "the WAL queue is full").toEqual([[false], 1]);
    do snapshotReceiver.tick();
    while (disk.step());
    expect([results, markers, receiver.installed.length]).toEqual([[false, true], 2, 1]);
  });

  test("a failure to append the snapshot marker fails the install and the store", () => {
    const failure = { code: "io", message: "I/O error" } as const;
    for (const isTaken of [false, true]) {
      const { receiver, installer } = receiveAll(snapshot, chunks);
      receiver.log.wal.append = (_group, _request, done) => {
        if (isTaken) done({ ok: false, failure });
        return isTaken ? "accepted" : "failed";
      };
      expect(receiver.install(installer)).toMatchObject({ ok: false, failure: { code: "io" } });
      expect(receiver.failures).toMatchObject([{ code: "io" }]);
      expect(receiver.installed).toEqual([]);
    }
  });

  test("stopping during an install on a full disk leaves no file open", () => {
    for (let steps = 0; steps < 12; steps++) {
      const { receiver, installer } = receiveAll(snapshot, chunks);
      const { disk, snapshotReceiver } = receiver;
      const openFiles = openFilesOf(disk);
      disk.fault = (request) =>
        request === "sync" ? { code: "no-space", message: "full" } : undefined;
      installer.install(() => undefined);
      for (let step = 0; step < steps; step++) disk.step();
      snapshotReceiver.stop();
      disk.run();
      expect([steps, openFiles()]).toEqual([steps, []]);
    }
  });

  test("a stopped receiver completes no request and installs nothing", () => {
    let stopsBeforeMarker = 0;
    for (let steps = 0, isFinished = false; !isFinished; steps++) {
      const { receiver, installer } = receiveAll(snapshot, chunks);
      const { disk, snapshotReceiver } = receiver;
      const results: boolean[] = [];
      installer.install(({ ok }) => results.push(ok));
      for (let step = 0; step < steps; step++) disk.step();
      isFinished = results.length > 0;
      // Once the marker is in the WAL, the write of `current` may already be in flight.
      const hadMarker = receiver.log.wal.compacted(GROUP).index > 0;
      snapshotReceiver.stop();
      disk.run();
      snapshotReceiver.tick();
      disk.run();
      expect([results, receiver.installed.length], `after ${steps} requests`).toEqual(
        isFinished ? [[true], 1] : [[], 0],
      );
      if (hadMarker) continue;
      stopsBeforeMarker += 1;
      expect(receiver.names(), `after ${steps} requests`).toEqual(["gen-00000002"]);
    }
    expect(stopsBeforeMarker).toBeGreaterThan(1);
    const beginning = new Receiver();
    const results: unknown[] = [];
    beginning.snapshotReceiver.begin(snapshot.manifest, (begun) => results.push(begun));
    beginning.snapshotReceiver.stop();
    beginning.disk.run();
    expect(results).toEqual([]);
  });
});
