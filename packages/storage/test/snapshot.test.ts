/** Tests complete snapshot transfers between two nodes, including disk failures on the receiver. */
import { crc32 } from "node:zlib";
import { assert, logIndex, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { CheckpointMeta } from "../src/api/store-types.ts";
import type { DiskError } from "../src/io/disk.ts";
import type { StoreResult } from "../src/io/store-result.ts";
import {
  DIGEST_BYTES,
  decodeRoot,
  encodeRoot,
  SnapshotChunkList,
} from "../src/snapshot/snapshot-root.ts";
import { openFilesOf } from "../src/testing/open-files.ts";
import { FOLDER, GROUP } from "./checkpoint-fixture.ts";
import { chunksOf, depsOf, Receiver, Sender, send } from "./snapshot-fixture.ts";

describe("snapshot transfer", () => {
  test("a multi-chunk snapshot transfers all units and bodies to another node", () => {
    const sender = new Sender(1_500_000);
    const snapshot = sender.created();
    const chunks = chunksOf(sender, snapshot);
    expect(chunks.length).toBeGreaterThan(5);
    expect(chunks.reduce((sum, chunk) => sum + chunk.length, 0)).toBe(snapshot.bytes);
    const receiver = new Receiver();
    receiver.disk.makeDirectory(FOLDER, () => undefined);
    const open = openFilesOf(receiver.disk);
    const installer = receiver.begun(snapshot.manifest);
    expect([installer.id, installer.chunkCount]).toEqual([snapshot.id, snapshot.chunkCount]);
    send(receiver, installer, chunks);
    expect(receiver.install(installer)).toEqual({ ok: true, value: snapshot.meta });
    expect(open().filter((path) => path.startsWith("groups"))).toEqual([]);
    expect(receiver.state()).toEqual(sender.expected());
    expect(receiver.names()).toEqual(["current", "gen-00000002"]);
    expect(receiver.installed[0]?.generation.sequence).toBe(1);
    const { index, term } = snapshot.meta;
    expect(receiver.log.wal.compacted(GROUP)).toEqual({ index, term });
  });

  test("a transfer resumes after a restart with the chunks already received", () => {
    const sender = new Sender(1_500_000);
    const snapshot = sender.created();
    const chunks = chunksOf(sender, snapshot);
    const receiver = new Receiver();
    const before = receiver.begun(snapshot.manifest);
    for (const number of [0, 3])
      receiver.accept(before, number, chunks[number] ?? new Uint8Array(0));
    expect([before.nextMissing(0), before.nextMissing(3)]).toEqual([1, 4]);
    const again = receiver.restarted();
    const installer = again.begun(snapshot.manifest);
    expect([installer.missingCount, installer.nextMissing(0)]).toEqual([chunks.length - 2, 1]);
    send(again, installer, chunks);
    expect(again.install(installer).ok).toBe(true);
    expect(again.state()).toEqual(sender.expected());
  });

  test("a newer snapshot reuses the chunks of an older snapshot and deletes the older directory", () => {
    const sender = new Sender(1_500_000);
    const first = sender.created();
    const receiver = new Receiver();
    send(receiver, receiver.begun(first.manifest), chunksOf(sender, first));
    sender.state.units.set(1, 3_000, 9);
    sender.state.checkpoint();
    const second = sender.created(first.meta.index + 1);
    const installer = receiver.begun(second.manifest);
    expect(installer.missingCount).toBeGreaterThan(0);
    expect(installer.missingCount).toBeLessThan(installer.chunkCount);
    expect(receiver.names()).toEqual(["gen-00000003"]);
    send(receiver, installer, chunksOf(sender, second));
    expect(receiver.install(installer).ok).toBe(true);
    expect(receiver.state()).toEqual(sender.expected());
  });

  test("a chunk with the wrong digest is rejected, and a duplicate is counted once", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    const [chunk = new Uint8Array(0)] = chunksOf(sender, snapshot);
    const receiver = new Receiver();
    const installer = receiver.begun(snapshot.manifest);
    for (const invalid of [chunk.map((byte) => byte ^ 1), chunk.subarray(1), new Uint8Array(0)])
      expect(receiver.accept(installer, 0, invalid)).toEqual({
        ok: true,
        value: { accepted: false },
      });
    expect(installer.missingCount).toBe(installer.chunkCount);
    for (const missing of [1, 1]) {
      receiver.accept(installer, 0, chunk);
      expect(installer.missingCount).toBe(installer.chunkCount - missing);
    }
  });

  test("an oversized chunk is rejected even if its digest matches the manifest", () => {
    const root = decodeRoot(new Sender().created().manifest, GROUP, crc32);
    assert("digests" in root, "a root");
    const long = new Uint8Array(new SnapshotChunkList(root).locate(0).length + 1);
    const receiver = new Receiver();
    root.digests.set(depsOf(receiver.log).digest(long).subarray(0, DIGEST_BYTES));
    const installer = receiver.begun(encodeRoot(GROUP, root, crc32));
    const failing = { ok: true, value: { accepted: false } };
    expect(receiver.accept(installer, 0, long)).toEqual(failing);
  });

  test("a snapshot whose checkpoint differs from its manifest is not installed", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    const chunks = chunksOf(sender, snapshot);
    const root = decodeRoot(snapshot.manifest, GROUP, crc32);
    assert("meta" in root, "a root");
    for (const change of [{ index: logIndex(99) }, { membership: Uint8Array.of(1, 3) }]) {
      const receiver = new Receiver();
      const manifest = encodeRoot(GROUP, { ...root, meta: { ...root.meta, ...change } }, crc32);
      const installer = receiver.begun(manifest);
      send(receiver, installer, chunks);
      expect(receiver.install(installer)).toMatchObject({ ok: false, failure: { code: "closed" } });
      expect([receiver.names(), receiver.installed, receiver.failures]).toEqual([[], [], []]);
      expect(receiver.begin(snapshot.manifest).ok, "another snapshot can begin").toBe(true);
    }
  });

  test("a snapshot is not installed if the log has its last entry", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    const receiver = new Receiver();
    const installer = receiver.begun(snapshot.manifest);
    send(receiver, installer, chunksOf(sender, snapshot));
    receiver.holdsLast = true;
    expect(receiver.install(installer)).toMatchObject({ ok: false, failure: { code: "closed" } });
    expect(receiver.names()).toEqual([]);
    expect(receiver.begun(snapshot.manifest).missingCount, "the transfer starts over").toBe(
      snapshot.chunkCount,
    );
  });

  test("an install waits until no append is pending, both before and after it writes the snapshot marker", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    const receiver = new Receiver();
    const { snapshotReceiver, disk } = receiver;
    const installer = receiver.begun(snapshot.manifest);
    send(receiver, installer, chunksOf(sender, snapshot));
    receiver.isQuiet = false;
    let installed: StoreResult<CheckpointMeta> | undefined;
    installer.install((result) => {
      installed = result;
    });
    disk.run();
    snapshotReceiver.tick();
    expect([snapshotReceiver.switching, disk.pending]).toEqual([true, 0]);
    installer.abort();
    expect(receiver.begin(snapshot.manifest), "the install cannot be cancelled").toMatchObject({
      ok: false,
    });
    receiver.isQuiet = true;
    snapshotReceiver.tick();
    receiver.isQuiet = false;
    disk.run();
    expect([receiver.names(), installed]).toEqual([["current", "gen-00000002"], undefined]);
    receiver.isQuiet = true;
    snapshotReceiver.tick();
    expect([installed?.ok, snapshotReceiver.switching]).toEqual([true, false]);
    expect(receiver.state()).toEqual(sender.expected());
  });

  test("abort completes all queued chunks and deletes the snapshot's directory", () => {
    const sender = new Sender();
    const snapshot = sender.created();
    const chunks = chunksOf(sender, snapshot);
    const receiver = new Receiver();
    const installer = receiver.begun(snapshot.manifest);
    const results: string[] = [];
    for (const [number, chunk] of chunks.slice(0, 3).entries())
      installer.accept(number, chunk, (taken) =>
        results.push(taken.ok ? "taken" : taken.failure.code),
      );
    installer.abort();
    installer.abort();
    receiver.disk.run();
    expect(results.toSorted()).toEqual(["closed", "closed", "taken"]);
    expect(receiver.names()).toEqual([]);
    expect(receiver.accept(installer, 0, chunks[0] ?? new Uint8Array(0))).toMatchObject({
      ok: false,
    });
    expect(receiver.begun(snapshot.manifest).missingCount).toBe(snapshot.chunkCount);
  });

  test("begin is rejected during another begin, for a bad manifest, and after stop", () => {
    const snapshot = new Sender().created();
    const receiver = new Receiver();
    const { snapshotReceiver } = receiver;
    const results: boolean[] = [];
    snapshotReceiver.begin(snapshot.manifest, (begun) => results.push(begun.ok));
    snapshotReceiver.begin(snapshot.manifest, (begun) => results.push(begun.ok));
    receiver.disk.run();
    expect(results).toEqual([false, true]);
    expect(receiver.begin(snapshot.manifest.slice(0, -1))).toMatchObject({
      failure: { code: "closed" },
    });
    snapshotReceiver.stop();
    expect(receiver.begin(snapshot.manifest)).toMatchObject({ failure: { code: "closed" } });
  });
});

describe("a receiver with one failing disk request", () => {
  const sender = new Sender();
  const snapshot = sender.created();
  const chunks = chunksOf(sender, snapshot);

  /** Runs a whole transfer, with up to `attempts` per request on a full disk. Returns "installed" or a failure code. */
  function receive(receiver: Receiver, attempts: number): string {
    const attempt = <T>(request: () => StoreResult<T>): StoreResult<T> => {
      let result = request();
      for (let at = 1; at < attempts && !result.ok && result.failure.code === "no-space"; at++)
        result = request();
      return result;
    };
    const begun = attempt(() => receiver.begin(snapshot.manifest));
    if (!begun.ok) return begun.failure.code;
    for (const [number, chunk] of chunks.entries()) {
      const taken = attempt(() => receiver.accept(begun.value, number, chunk));
      if (!taken.ok) return taken.failure.code;
    }
    const installed = attempt(() => {
      // A file whose fsync found no space must be received again.
      for (let at = 0; begun.value.missingCount > 0; at++)
        receiver.accept(begun.value, at, must(chunks[at], "a chunk"));
      return receiver.install(begun.value);
    });
    return installed.ok ? "installed" : installed.failure.code;
  }

  /** Fails each request of a transfer in turn, and calls `check` for each. */
  function failEachRequest(
    error: DiskError,
    check: (receiver: Receiver, what: string) => void,
  ): void {
    for (let failing = 0, what = "first"; what !== ""; failing++) {
      const receiver = new Receiver();
      let requestCount = 0;
      what = "";
      receiver.disk.fault = (request, path) => {
        // Skip requests whose failure is tolerated: closes, listings and deleting the old generation.
        const isQuiet = request === "close" || request === "list" || path.endsWith("gen-00000001");
        if (isQuiet || !path.startsWith("groups") || requestCount++ !== failing) return undefined;
        what = `${request} ${path}`;
        return error;
      };
      check(receiver, `request ${failing}`);
    }
  }

  test("after an I/O error at any step, the transfer succeeds following a restart", () => {
    failEachRequest({ code: "io", message: "I/O error" }, (receiver, what) => {
      const outcome = receive(receiver, 1);
      receiver.disk.fault = undefined;
      expect(["io", "installed"], what).toContain(outcome);
      if (outcome === "installed") return;
      const again = receiver.restarted();
      expect(receive(again, 1), what).toBe("installed");
      expect(again.state(), what).toEqual(sender.expected());
    });
  });

  test("after a full disk at any step, a retry succeeds unless the store has failed", () => {
    failEachRequest({ code: "no-space", message: "full" }, (receiver, what) => {
      const outcome = receive(receiver, 2);
      if (receiver.failures.length > 0) expect(outcome, what).toBe("io");
      else expect(outcome, what).toBe("installed");
    });
  });
});
