/** Runs the `Disk` contract tests against the real file system, and tests request ordering and error mapping. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import type { DiskDone, DiskResult, FileHandle } from "@kqueuey/storage";
import { DISK_CONTRACT } from "@kqueuey/storage/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { NodeDisk } from "./disk.ts";

let root = "";

beforeEach(() => {
  root = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-disk-"));
});

afterEach(() => {
  fs.rmSync(root, { recursive: true, force: true });
});

function resultOf<T>(request: (done: DiskDone<T>) => void): Promise<DiskResult<T>> {
  return new Promise((resolve) => {
    request(resolve);
  });
}

async function value<T>(request: (done: DiskDone<T>) => void): Promise<T> {
  const result = await resultOf(request);
  if (!result.ok) throw new Error(result.error.message);
  return result.value;
}

describe("NodeDisk satisfies the Disk contract", () => {
  for (const { title, run } of DISK_CONTRACT) {
    test(title, async () => {
      const advance = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
      await run({ disk: new NodeDisk(root), advance });
    });
  }
});

describe("NodeDisk", () => {
  test("close waits for the requests issued before it", async () => {
    const disk = new NodeDisk(root, 1);
    const file = await value<FileHandle>((done) => disk.open("a", { mode: "create" }, done));
    const order: string[] = [];
    const note = (what: string) => (): void => {
      order.push(what);
    };
    disk.write(file, 0, [new Uint8Array(100_000)], note("write"));
    disk.sync(file, note("sync"));
    await value<undefined>((done) => disk.close(file, done));
    order.push("closed");
    expect(order).toEqual(["write", "sync", "closed"]);
  });

  test("a WAL write overtakes queued background requests", async () => {
    const disk = new NodeDisk(root, 1);
    const log = await value<FileHandle>((done) =>
      disk.open("log", { mode: "create", dsync: true, urgent: true }, done),
    );
    const slow = await value<FileHandle>((done) => disk.open("slow", { mode: "create" }, done));
    const order: string[] = [];
    const filled = value<undefined>((done) =>
      disk.allocate(slow, { from: 0, to: 16 << 20 }, done),
    ).then(() => {
      order.push("filled");
    });
    await value<undefined>((done) => disk.write(log, 0, [Uint8Array.of(1)], done));
    order.push("logged");
    await filled;
    expect(order).toEqual(["logged", "filled"]);
  });

  test('ENOTDIR and ENOTEMPTY are both reported with the error code "exists"', async () => {
    fs.writeFileSync(path.join(root, "file"), "");
    fs.mkdirSync(path.join(root, "full", "inner"), { recursive: true });
    const disk = new NodeDisk(root);
    const inFile = await resultOf((done) => disk.open("file/a", { mode: "create" }, done));
    expect(inFile).toMatchObject({ ok: false, error: { code: "exists" } });
    fs.mkdirSync(path.join(root, "other"));
    const onto = await resultOf<undefined>((done) => disk.rename("other", "full", done));
    expect(onto).toMatchObject({ ok: false, error: { code: "exists" } });
  });

  test("a write to a full disk fails with no-space", async () => {
    // Every write to /dev/full fails with ENOSPC, so a link to it simulates a file on a full disk.
    if (!fs.existsSync("/dev/full")) return;
    fs.symlinkSync("/dev/full", path.join(root, "full"));
    const disk = new NodeDisk(root);
    const file = await value<FileHandle>((done) => disk.open("full", { mode: "write" }, done));
    const written = await resultOf<undefined>((done) =>
      disk.write(file, 0, [Uint8Array.of(1)], done),
    );
    expect(written).toMatchObject({ ok: false, error: { code: "no-space" } });
    await value<undefined>((done) => disk.close(file, done));
  });
});
