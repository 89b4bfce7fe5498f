/** Tests which requests `DrainingDisk` waits for. */
import { must } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { MemoryDisk } from "../testing/memory-disk.ts";
import type { Disk, DiskDone, FileHandle } from "./disk.ts";
import { DrainingDisk } from "./draining-disk.ts";

type Request = (disk: Disk, file: FileHandle, done: DiskDone<unknown>) => void;

/** Creates an idle disk with one open file. */
function setUp(): { inner: MemoryDisk; disk: DrainingDisk; file: FileHandle } {
  const inner = new MemoryDisk();
  const disk = new DrainingDisk(inner);
  let file: FileHandle | undefined;
  disk.open("a", { mode: "create" }, (opened) => {
    if (opened.ok) file = opened.value;
  });
  inner.run();
  return { inner, disk, file: must(file, "the file") };
}

/** Returns whether the disk was drained before the request ran, whether it was afterwards, and whether it succeeded. */
function drainStates(request: Request): readonly boolean[] {
  const { inner, disk, file } = setUp();
  let isDone = false;
  request(disk, file, ({ ok }) => {
    isDone = ok;
  });
  const drained = vi.fn();
  disk.drained(drained);
  const before = drained.mock.calls.length;
  inner.run();
  return [before === 1, drained.mock.calls.length === 1, isDone];
}

test.each<[string, Request]>([
  ["a new file", (disk, _, done) => disk.open("b", { mode: "create" }, done)],
  ["an open for writing", (disk, _, done) => disk.open("a", { mode: "write" }, done)],
  ["a close", (disk, file, done) => disk.close(file, done)],
  ["an allocation", (disk, file, done) => disk.allocate(file, { from: 0, to: 9 }, done)],
  ["a write", (disk, file, done) => disk.write(file, 0, [Uint8Array.of(1)], done)],
  ["an fsync", (disk, file, done) => disk.sync(file, done)],
  ["a truncation", (disk, file, done) => disk.truncate(file, 0, done)],
  ["a rename", (disk, _, done) => disk.rename("a", "b", done)],
  ["a removal", (disk, _, done) => disk.remove("a", done)],
  ["a new folder", (disk, _, done) => disk.makeDirectory("b", done)],
  ["a directory fsync", (disk, _, done) => disk.syncDirectory("", done)],
])("draining waits for %s", (_, request) => {
  expect(drainStates(request)).toEqual([false, true, true]);
});

test.each<[string, Request]>([
  ["an open for reading", (disk, _, done) => disk.open("a", { mode: "read" }, done)],
  ["a read", (disk, file, done) => disk.read(file, 0, 1, done)],
  ["a size query", (disk, file, done) => disk.size(file, done)],
  ["a listing", (disk, _, done) => disk.list("", done)],
  ["a free space query", (disk, _, done) => disk.freeBytes(done)],
])("the disk reports that no writes are pending while %s is still in flight", (_, request) => {
  expect(drainStates(request)).toEqual([true, true, true]);
});

test("draining waits for requests that completions start, and calls back once", () => {
  const { inner, disk } = setUp();
  const happened: string[] = [];
  disk.rename("a", "b", () => disk.remove("b", () => happened.push("removed")));
  disk.drained(() => happened.push("drained"));
  inner.run();
  disk.makeDirectory("c", () => happened.push("made"));
  inner.run();
  expect(happened).toEqual(["removed", "drained", "made"]);
});
