/**
 * Tests creation, release and recreation of the reserve file, which sets disk space aside for when the disk is full.
 */
import { expect, test } from "vitest";
import { MemoryDisk } from "../testing/memory-disk.ts";
import { ReserveFile } from "./reserve-file.ts";

const BYTES = 100;

function reserveSize(disk: MemoryDisk): number | undefined {
  let bytes: number | undefined;
  disk.list("", (listed) => {
    if (listed.ok) bytes = listed.value.find(({ name }) => name === "reserve")?.bytes;
  });
  disk.run();
  return bytes;
}

function release(disk: MemoryDisk, reserve: ReserveFile): boolean {
  const results: boolean[] = [];
  reserve.release((freed) => results.push(freed));
  disk.run();
  expect(results.length).toBe(1);
  return results[0] === true;
}

test("the reserve is created on the first tick, released once, and recreated later", () => {
  const disk = new MemoryDisk();
  disk.spaceBytes = 150;
  const reserve = new ReserveFile(disk, BYTES);
  reserve.tick(1_000);
  disk.run();
  expect([reserveSize(disk), disk.spaceBytes]).toEqual([BYTES, 50]);
  reserve.tick(20_000);
  expect(disk.pending).toBe(0);
  expect([release(disk, reserve), reserveSize(disk), disk.spaceBytes]).toEqual([
    true,
    undefined,
    150,
  ]);
  expect(release(disk, reserve)).toBe(false);
  reserve.tick(29_999);
  expect(disk.pending).toBe(0);
  // There is not enough space yet, and the failed attempt leaves no file behind.
  disk.spaceBytes = 50;
  reserve.tick(30_000);
  disk.run();
  expect([reserveSize(disk), disk.spaceBytes, release(disk, reserve)]).toEqual([
    undefined,
    50,
    false,
  ]);
  disk.spaceBytes = 150;
  reserve.tick(40_000);
  disk.run();
  expect(reserveSize(disk)).toBe(BYTES);
});

test("concurrent releases of the reserve all succeed", () => {
  const disk = new MemoryDisk();
  const reserve = new ReserveFile(disk, BYTES);
  reserve.tick(0);
  disk.run();
  const results: boolean[] = [];
  for (let at = 0; at < 2; at++) reserve.release((freed) => results.push(freed));
  disk.run();
  expect(results).toEqual([true, true]);
});

test("releasing the reserve while it is being created frees its space, whether the creation succeeds or fails", () => {
  for (const space of [150, 50]) {
    const disk = new MemoryDisk();
    disk.spaceBytes = space;
    const reserve = new ReserveFile(disk, BYTES);
    reserve.tick(0);
    disk.step();
    expect(release(disk, reserve)).toBe(true);
    expect([reserveSize(disk), disk.spaceBytes]).toEqual([undefined, space]);
  }
});

test("a complete reserve file from the previous process is reused on a full disk", () => {
  for (const left of [BYTES, BYTES - 1]) {
    const disk = new MemoryDisk();
    const before = new ReserveFile(disk, left);
    before.tick(0);
    disk.run();
    disk.crash();
    disk.spaceBytes = 0;
    let isMade = false;
    disk.fault = (request) => {
      isMade ||= request === "allocate";
      return undefined;
    };
    const reserve = new ReserveFile(disk, BYTES);
    reserve.tick(0);
    disk.run();
    expect(isMade).toBe(left !== BYTES);
    expect(reserveSize(disk)).toBe(left === BYTES ? BYTES : undefined);
    expect(release(disk, reserve)).toBe(left === BYTES);
  }
  // The file can be released before the first tick has checked it.
  const disk = new MemoryDisk();
  new ReserveFile(disk, BYTES).tick(0);
  disk.run();
  const early = new ReserveFile(disk, BYTES);
  expect(release(disk, early)).toBe(true);
  expect(reserveSize(disk)).toBeUndefined();
  early.tick(9_999);
  expect(disk.pending).toBe(0);
  early.tick(10_000);
  expect(disk.pending).toBe(1);
});

test("creating the reserve on a full disk is retried every ten seconds", () => {
  const disk = new MemoryDisk();
  disk.spaceBytes = BYTES - 1;
  const reserve = new ReserveFile(disk, BYTES);
  const requests = [0, 9_999, 10_000, 10_001].map((ms) => {
    reserve.tick(ms);
    const { pending } = disk;
    disk.run();
    return pending;
  });
  expect(requests).toEqual([1, 0, 1, 0]);
});

test("releasing a reserve that could not be created frees nothing", () => {
  const disk = new MemoryDisk();
  disk.fault = (request) => (request === "open" ? { code: "io", message: "no" } : undefined);
  const reserve = new ReserveFile(disk, BYTES);
  reserve.tick(0);
  disk.run();
  expect(release(disk, reserve)).toBe(false);
});

test("a size of 0 disables the reserve", () => {
  const disk = new MemoryDisk();
  const reserve = new ReserveFile(disk, 0);
  reserve.tick(0);
  expect([disk.pending, release(disk, reserve)]).toEqual([0, false]);
});
