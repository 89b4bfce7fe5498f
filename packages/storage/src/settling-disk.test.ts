/** Tests which requests `DrainingDisk` waits for. */
import { must } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import type { Disk, DiskDone, FileHandle } from "./disk.ts";
import { SettlingDisk } from "./settling-disk.ts";
import { MemoryDisk } from "./testing/memory-disk.ts";

type Request = (disk: Disk, file: FileHandle, done: DiskDone<unknown>) => void;

/** Creates an idle disk with one open file. */
function setUp(): { below: MemoryDisk; disk: SettlingDisk; file: FileHandle } {
  const below = new MemoryDisk();
  const disk = new SettlingDisk(below);
  let file: FileHandle | undefined;
  disk.open("a", { mode: "create" }, (opened) => {
    if (opened.ok) file = opened.value;
  });
  below.run();
  return { below, disk, file: must(file, "the file") };
}

/** Returns whether the disk was drained before the request ran, whether it was afterwards, and whether it succeeded. */
function around(request: Request): readonly boolean[] {
  const { below, disk, file } = setUp();
  let isDone = false;
  request(disk, file, ({ ok }) => {
    isDone = ok;
  });
  const settled = vi.fn();
  disk.settled(settled);
  const before = settled.mock.calls.length;
  below.run();
  return [before === 1, settled.mock.calls.length === 1, isDone];
}

test.each<[string, Request]>([
  ["a new file", (disk, _, done) => disk.open("b", { mode: "create" }, done)],
  ["a file that is opened to write", (disk, _, done) => disk.open("a", { mode: "write" }, done)],
  ["a file that is closed", (disk, file, done) => disk.close(file, done)],
  ["an allocation", (disk, file, done) => disk.allocate(file, { from: 0, to: 9 }, done)],
  ["a write", (disk, file, done) => disk.write(file, 0, [Uint8Array.of(1)], done)],
  ["a sync", (disk, file, done) => disk.sync(file, done)],
  ["a truncation", (disk, file, done) => disk.truncate(file, 0, done)],
  ["a new name", (disk, _, done) => disk.rename("a", "b", done)],
  ["a removal", (disk, _, done) => disk.remove("a", done)],
  ["a new folder", (disk, _, done) => disk.makeDirectory("b", done)],
  ["a folder's sync", (disk, _, done) => disk.syncDirectory("", done)],
])("a disk settles only after %s", (_, request) => {
  expect(around(request)).toEqual([false, true, true]);
});

test.each<[string, Request]>([
  ["a file that is opened to read", (disk, _, done) => disk.open("a", { mode: "read" }, done)],
  ["a read", (disk, file, done) => disk.read(file, 0, 1, done)],
  ["a file's size", (disk, file, done) => disk.size(file, done)],
  ["a list", (disk, _, done) => disk.list("", done)],
  ["the free space", (disk, _, done) => disk.freeBytes(done)],
])("it does not wait for %s", (_, request) => {
  expect(around(request)).toEqual([true, true, true]);
});

test("it waits for changes that follow from others, and says so once", () => {
  const { below, disk } = setUp();
  const happened: string[] = [];
  disk.rename("a", "b", () => disk.remove("b", () => happened.push("removed")));
  disk.settled(() => happened.push("settled"));
  below.run();
  disk.makeDirectory("c", () => happened.push("made"));
  below.run();
  expect(happened).toEqual(["removed", "settled", "made"]);
});
