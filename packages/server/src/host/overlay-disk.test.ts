/** Tests the copy-on-write disk. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import type { DiskDone, DiskResult, FileHandle } from "@kqueuey/storage";
import { DISK_CONTRACT } from "@kqueuey/storage/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { OverlayDisk } from "./overlay-disk.ts";

let root = "";

beforeEach(() => {
  root = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-shadow-"));
});

afterEach(() => {
  fs.rmSync(root, { recursive: true, force: true });
});

async function value<T>(request: (done: DiskDone<T>) => void): Promise<T> {
  const result = await new Promise<DiskResult<T>>((resolve) => {
    request(resolve);
  });
  if (!result.ok) throw new Error(result.error.message);
  return result.value;
}

describe("OverlayDisk satisfies the Disk contract", () => {
  for (const { title, run } of DISK_CONTRACT) {
    test(title, async () => {
      const advance = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
      await run({ disk: new OverlayDisk(root), advance });
    });
  }
});

test("writes, truncations, renames and removals do not modify the real directory", async () => {
  const before = Buffer.alloc(200_000, "a");
  fs.mkdirSync(path.join(root, "log"));
  fs.writeFileSync(path.join(root, "log", "one"), before);
  fs.writeFileSync(path.join(root, "two"), "two");
  const disk = new OverlayDisk(root);
  const file = await value<FileHandle>((done) => disk.open("log/one", { mode: "write" }, done));
  await value<undefined>((done) => disk.write(file, 65_530, [Buffer.from("0123456789")], done));
  await value<undefined>((done) => disk.truncate(file, 150_000, done));
  await value<undefined>((done) => disk.allocate(file, { from: 150_000, to: 160_000 }, done));
  const seen = await value<Uint8Array>((done) => disk.read(file, 0, 200_000, done));
  const expected = Buffer.from(before.subarray(0, 160_000)).fill(0, 150_000);
  expected.write("0123456789", 65_530);
  expect(expected.equals(seen)).toBe(true);
  await value<undefined>((done) => disk.rename("log", "old", done));
  await value<undefined>((done) => disk.remove("two", done));
  expect(await value((done) => disk.list("", done))).toEqual([
    { name: "old", kind: "directory", bytes: 0 },
  ]);
  expect(fs.readFileSync(path.join(root, "log", "one")).equals(before)).toBe(true);
  expect(fs.readdirSync(root)).toEqual(["log", "two"]);
});
