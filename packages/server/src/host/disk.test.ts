/** Runs the `Disk` contract tests against the real file system, and tests request ordering and error mapping. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import type { DiskDone, DiskResult, FileHandle, OpenOptions } from "@kqueuey/storage";
import { DISK_CONTRACT } from "@kqueuey/storage/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { NodeDisk } from "./disk.ts";

let root = "";

beforeEach(() => {
  root = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-disk-"));
});

afterEach(() => {
  vi.restoreAllMocks();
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

  test("two long fills leave a background slot to other requests, and a close waits for a queued fill", async () => {
    const disk = new NodeDisk(root, 2);
    const create = (name: string): Promise<FileHandle> =>
      value((done) => disk.open(name, { mode: "create" }, done));
    const [first, second] = [await create("first"), await create("second")];
    const held: fs.NoParamCallback[] = [];
    const sync = vi.spyOn(fs, "fdatasync").mockImplementation((_, done) => held.push(done));
    const pending = [
      value((done) => disk.allocate(first, { from: 0, to: 10 }, done)),
      value((done) => disk.allocate(second, { from: 0, to: 10 }, done)),
      value((done) => disk.close(second, done)),
    ];
    await vi.waitUntil(() => held.length > 0);
    await value((done) => disk.makeDirectory("other", done));
    sync.mockRestore();
    for (const done of held) done(null);
    await Promise.all(pending);
    expect(fs.statSync(path.join(root, "second")).size).toBe(10);
  });

  test("the steps of a fill grow with the writes to the WAL, so that the WAL cannot overtake it", async () => {
    const disk = new NodeDisk(root);
    const log = await value<FileHandle>((done) =>
      disk.open("log", { mode: "create", urgent: true }, done),
    );
    const draft = await value<FileHandle>((done) => disk.open("draft", { mode: "create" }, done));
    const syncs = vi.spyOn(fs, "fdatasync");
    const stepsOfFill = async (): Promise<number> => {
      syncs.mockClear();
      await value((done) => disk.allocate(draft, { from: 0, to: 4 * 2 ** 20 }, done));
      return syncs.mock.calls.length;
    };
    expect(await stepsOfFill()).toBe(8);
    await value((done) => disk.write(log, 0, [new Uint8Array(2 * 2 ** 20)], done));
    expect(await stepsOfFill()).toBe(1);
    expect(await stepsOfFill()).toBe(8);
  });

  test("the memory of a recycled read is reused once, and only for a read of the same length", async () => {
    fs.writeFileSync(path.join(root, "file"), Uint8Array.of(1, 2, 3, 4));
    const disk = new NodeDisk(root);
    const file = await value<FileHandle>((done) => disk.open("file", { mode: "read" }, done));
    const read = (position: number, length: number): Promise<Uint8Array> =>
      value((done) => disk.read(file, position, length, done));
    const first = await read(0, 2);
    disk.recycle(first);
    const [second, third] = await Promise.all([read(2, 2), read(1, 2)]);
    expect(second.buffer).toBe(first.buffer);
    expect([...second, ...third]).toEqual([3, 4, 2, 3]);
    disk.recycle(third);
    expect([...(await read(0, 3))]).toEqual([1, 2, 3]);
    await value((done) => disk.close(file, done));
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

  test("a write to a full disk fails with no-space", async ({ skip }) => {
    // Every write to /dev/full fails with ENOSPC, so a link to it simulates a file on a full disk.
    if (!fs.existsSync("/dev/full")) skip("this system has no /dev/full");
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

describe("the system calls that make NodeDisk durable", () => {
  const { O_RDONLY, O_RDWR, O_CREAT, O_EXCL, O_DSYNC } = fs.constants;

  test.each<[OpenOptions, number]>([
    [{ mode: "read" }, O_RDONLY],
    [{ mode: "write" }, O_RDWR],
    [{ mode: "write", dsync: false, urgent: true }, O_RDWR],
    [{ mode: "write", dsync: true }, O_RDWR | O_DSYNC],
    [{ mode: "write", dsync: true, urgent: true }, O_RDWR | O_DSYNC],
    [{ mode: "create" }, O_RDWR | O_CREAT | O_EXCL],
    [{ mode: "create", dsync: true }, O_RDWR | O_CREAT | O_EXCL | O_DSYNC],
  ])("a file opened with %j gets exactly the flags of that mode", async (options, flags) => {
    const name = path.join(root, "a");
    if (options.mode !== "create") fs.writeFileSync(name, "");
    const open = vi.spyOn(fs, "open");
    const disk = new NodeDisk(root);
    const file = await value<FileHandle>((done) => disk.open("a", options, done));
    await value((done) => disk.close(file, done));
    expect(open).toHaveBeenCalledExactlyOnceWith(name, flags, 0o640, expect.any(Function));
  });

  test("sync, allocate and syncDirectory fail if the system cannot sync", async () => {
    const disk = new NodeDisk(root);
    const file = await value<FileHandle>((done) => disk.open("a", { mode: "create" }, done));
    const error = Object.assign(new Error("the device failed"), { code: "EIO" });
    for (const call of ["fdatasync", "fsync"] as const) {
      vi.spyOn(fs, call).mockImplementation((_, done) => setImmediate(done, error));
    }
    const results = [
      await resultOf((done) => disk.sync(file, done)),
      await resultOf((done) => disk.allocate(file, { from: 0, to: 10 }, done)),
      await resultOf((done) => disk.syncDirectory("", done)),
    ];
    await value((done) => disk.close(file, done));
    expect(results).toMatchObject(Array(3).fill({ ok: false, error: { code: "io" } }));
  });
});
