/** Tests the choice between O_DSYNC and fdatasync. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { expect, test } from "vitest";
import { NodeDisk } from "./disk.ts";
import { measureSyncMode, type SyncMeasurement } from "./sync-mode.ts";

/**
 * Measures a simulated disk whose requests take the given virtual ms. `dsync` is the time of an O_DSYNC write. During
 * the first `busy` writes, every request takes ten times as long.
 */
function measureOn(requestMs: {
  readonly write: number;
  readonly sync: number;
  readonly dsync?: number;
  readonly busy?: number;
}): SyncMeasurement & { readonly writes: number } {
  const disk = new MemoryDisk();
  let nowMs = 0;
  let writes = 0;
  const slowness = (): number => (writes <= (requestMs.busy ?? 0) ? 10 : 1);
  disk.fault = (request) => {
    if (request === "write") {
      writes += 1;
      const isDsync = writes % 2 === 1;
      nowMs += slowness() * (isDsync ? (requestMs.dsync ?? requestMs.write) : requestMs.write);
    }
    if (request === "sync") nowMs += slowness() * requestMs.sync;
    return undefined;
  };
  let measured: SyncMeasurement | undefined;
  measureSyncMode({ disk, monotonicMs: () => nowMs }, "linux", (result) => {
    if (result.ok) measured = result.value;
  });
  disk.run();
  if (measured === undefined) throw new Error("not measured");
  return { writes, ...measured };
}

test("the faster sync mode is chosen and both latencies are reported", () => {
  const measured = measureOn({ write: 3, sync: 2 });
  expect(measured.mode).toBe("dsync");
  expect(measured.rounds.dsync).toEqual({ medianMs: 3, slowestMs: 3 });
  expect(measured.rounds.fdatasync).toEqual({ medianMs: 5, slowestMs: 5 });
});

test("O_DSYNC is preferred unless fdatasync is clearly faster", () => {
  expect(measureOn({ dsync: 5, write: 2, sync: 2 }).mode).toBe("dsync");
  expect(measureOn({ dsync: 6, write: 2, sync: 2 }).mode).toBe("fdatasync");
});

test("a burst of unrelated disk activity does not change the choice", () => {
  for (let busy = 0; busy <= 80; busy++) {
    expect(measureOn({ dsync: 3, write: 2, sync: 2, busy }).mode).toBe("dsync");
    expect(measureOn({ dsync: 9, write: 2, sync: 2, busy }).mode).toBe("fdatasync");
  }
});

test.each([
  { latencyMs: 5, writes: 80 },
  { latencyMs: 40, writes: 26 },
  { latencyMs: 300, writes: 10 },
])(
  "a disk that takes $latencyMs ms delays the start by $writes writes",
  ({ latencyMs, writes }) => {
    const measured = measureOn({ write: latencyMs, sync: 0 });
    expect(measured.writes).toBe(writes);
    expect(measured.rounds.dsync).toEqual({ medianMs: latencyMs, slowestMs: latencyMs });
  },
);

test("a stall during the first write does not decide the choice", () => {
  expect(measureOn({ dsync: 300, write: 200, sync: 200, busy: 1 }).mode).toBe("dsync");
});

test("a write failure is reported and the scratch file is removed", () => {
  const disk = new MemoryDisk();
  let code = "";
  disk.fault = (request) => (request === "write" ? { code: "io", message: "sick" } : undefined);
  measureSyncMode({ disk, monotonicMs: () => 0 }, "darwin", (result) => {
    if (!result.ok) code = result.error.code;
  });
  disk.run();
  expect(code).toBe("io");
  expect(() => disk.contents("sync-measurement")).toThrow("no file");
});

test("a real disk can be measured without leaving files behind", async () => {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-sync-"));
  try {
    const disk = new NodeDisk(root);
    const measured = await new Promise<SyncMeasurement>((resolve, reject) => {
      const ports = { disk, monotonicMs: () => performance.now() };
      measureSyncMode(ports, process.platform, (result) => {
        if (result.ok) resolve(result.value);
        else reject(new Error(result.error.message));
      });
    });
    expect(measured.rounds[measured.mode]?.medianMs).toBeGreaterThan(0);
    expect(fs.readdirSync(root)).toEqual([]);
  } finally {
    fs.rmSync(root, { recursive: true, force: true });
  }
});
