/** Tests the thread that performs bursts of short reads, with a real file. */
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { BATCHED_READ_BYTES_MAX, ReadBatcher } from "./read-batcher.ts";

const CONTENTS = Uint8Array.from({ length: 200_000 }, (_, at) => at % 251);
const folder = mkdtempSync(join(tmpdir(), "kqueuey-reads-"));
writeFileSync(join(folder, "file"), CONTENTS);
const FD = openSync(join(folder, "file"), "r");
afterAll(() => {
  closeSync(FD);
  rmSync(folder, { recursive: true });
});

type Outcome = Uint8Array | "pool";

function read(batcher: ReadBatcher, position: number, length = 100, fd = FD): Promise<Outcome> {
  return new Promise((done) =>
    batcher.add({ fd, position, length, done, usePool: () => done("pool") }),
  );
}

function burst(batcher: ReadBatcher, count: number, length?: number): Promise<Outcome[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => read(batcher, 7 * at, length)));
}

async function withThread(periodMs?: number): Promise<ReadBatcher> {
  const batcher = new ReadBatcher(periodMs);
  await vi.waitUntil(async () => (await burst(batcher, 1_000))[0] !== "pool", 20_000);
  return batcher;
}

test("single reads and occasional bursts use the pool and start no thread", async () => {
  const batcher = new ReadBatcher();
  for (let at = 0; at < 2_000; at++) await read(batcher, at);
  expect(new Set(await burst(batcher, 100))).toEqual(new Set(["pool"]));
  expect(batcher.hasThread).toBe(false);
});

test("each read gets its own bytes, which later batches do not overwrite", async () => {
  const batcher = await withThread();
  for (const length of [100, BATCHED_READ_BYTES_MAX]) {
    const outcomes = await burst(batcher, 40, length);
    await burst(batcher, 40, 333);
    expect(outcomes[0]).not.toBe("pool");
    const isWrong = (bytes: Outcome, at: number): boolean =>
      bytes !== "pool" && Buffer.compare(bytes, CONTENTS.subarray(7 * at, 7 * at + length)) !== 0;
    expect(outcomes.findIndex(isWrong)).toBe(-1);
  }
});

test.each([
  ["is short", CONTENTS.length - 50, FD],
  ["fails", 0, 2 ** 30],
])("a read that %s is left to the pool, with those after it", async (_, position, fd) => {
  const batcher = await withThread();
  const reads = [read(batcher, 0), read(batcher, position, 100, fd), burst(batcher, 3)];
  expect((await Promise.all(reads)).flat()).toEqual([
    CONTENTS.slice(0, 100),
    ...Array.from({ length: 4 }, () => "pool"),
  ]);
});

test("the thread stops when the bursts end, and starts again with the next ones", async () => {
  const batcher = await withThread(200);
  await vi.waitUntil(() => !batcher.hasThread, 20_000);
  await burst(batcher, 1_000);
  expect(batcher.hasThread).toBe(true);
});
