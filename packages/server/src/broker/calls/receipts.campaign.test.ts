/** Tests the creation and verification of receipt handles. */
import { clusterTime, duration, groupId } from "@kqueuey/base";
import { type GrantedOutcome, queueId } from "@kqueuey/queue";
import { expect, test, vi } from "vitest";
import { invalidReceipt, Receipts } from "./receipts.ts";

const SECRET = new Uint8Array(32).fill(7);
const GROUP = groupId(1);
const QUEUE = queueId(9);

/** Returns the n-th test grant, which has two messages. */
function grantOf(n: number): GrantedOutcome {
  return {
    kind: "granted",
    queueId: QUEUE,
    replayed: false,
    grantFirst: 10 * n + 1,
    grantCount: 2,
    count: 2,
    leaseMs: duration(1_000),
    nowMs: clusterTime(0),
    sequences: Float64Array.of(n, n + 1),
    entries: Float64Array.of(1, 1),
    offsets: new Uint32Array(2),
    tokens: Float64Array.of(10 * n + 1, 10 * n + 2),
    deadlines: new Float64Array(2),
    receiveCounts: Uint32Array.of(1, 1),
    firstReceived: new Float64Array(2),
    originQueues: undefined,
    originSequences: undefined,
    sourceQueues: undefined,
  };
}

test("receipts decode to their sequence and token in any order", () => {
  const made = new Receipts(SECRET);
  const read = new Receipts(SECRET);
  const numbers = Array.from({ length: 20 }, (_, n) => n + 1);
  const handles = numbers.map((n) => made.make(GROUP, grantOf(n)));
  const runs = numbers.map((n) => made.pack(GROUP, grantOf(n)));
  for (const n of [...numbers, 1, 20, 1, 13]) {
    const [first = "", second = ""] = handles[n - 1] ?? [];
    expect(read.read(second)).toMatchObject({ sequence: n + 1, token: 10 * n + 2 });
    expect(read.read(first)).toMatchObject({ sequence: n, token: 10 * n + 1 });
    const run = runs[n - 1];
    expect(run && read.readRun(run)?.grantFirst).toBe(10 * n + 1);
  }
});

test("the receipts of 10,000 running jobs are verified from the MAC cache", () => {
  const receipts = new Receipts(SECRET);
  const handles = Array.from({ length: 10_000 }, (_, n) =>
    receipts.make(GROUP, grantOf(n + 1)),
  ).flat();
  const hashed = vi.spyOn(Buffer, "concat");
  const read = handles.map((handle) => receipts.read(handle));
  expect(read).toMatchObject(handles.map(() => ({ queueId: QUEUE })));
  expect(hashed).not.toHaveBeenCalled();
  receipts.read(receipts.make(GROUP, grantOf(10_001))[0] ?? "");
  expect(hashed).toHaveBeenCalledOnce();
  hashed.mockRestore();
});

test("a receipt from another cluster or with altered text is rejected", () => {
  const receipts = new Receipts(SECRET);
  const [handle = ""] = receipts.make(GROUP, grantOf(1));
  const run = receipts.pack(GROUP, grantOf(1));
  const other = new Receipts(new Uint8Array(32).fill(8));
  const rejected = [
    other.read(handle),
    other.readRun(run),
    receipts.read(`${handle}==`),
    receipts.read(`${handle} `),
    receipts.read(""),
  ];
  expect(rejected).toEqual(rejected.map(() => undefined));
  const shown = [80, 81].map((length) => invalidReceipt("x".repeat(length)));
  expect(shown).toMatchObject([
    { message: expect.stringContaining(`"${"x".repeat(80)}"`) },
    { message: expect.stringContaining(`"${"x".repeat(80)}…"`) },
  ]);
});

test("a receipt depends on every byte of the secret, including those that message ids do not reveal", () => {
  const receipts = new Receipts(SECRET);
  for (const at of SECRET.keys()) {
    const other = new Receipts(SECRET.with(at, 0));
    expect(receipts.read(other.make(GROUP, grantOf(1))[0] ?? "")).toBeUndefined();
    expect(receipts.readRun(other.pack(GROUP, grantOf(1)))).toBeUndefined();
  }
  expect(() => new Receipts(SECRET.subarray(0, 16))).toThrow("the whole cluster secret");
});

test("a receipt is rejected if any one byte of its MAC is wrong", () => {
  const receipts = new Receipts(SECRET);
  const run = receipts.pack(GROUP, grantOf(1));
  for (const [at, byte] of run.tail.entries())
    expect(receipts.readRun({ ...run, tail: run.tail.with(at, byte ^ 1) })).toBeUndefined();
});
