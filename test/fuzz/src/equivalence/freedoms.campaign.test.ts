/** Checks both sides of each freedom: a difference that it allows, and one that it must report. */
import { expect, test } from "vitest";
import { findDifference } from "./difference.ts";
import { inPromisedOrder, type RunConditions, toleranceOf } from "./freedoms.ts";
import { FAILING, PARTITIONED, PLAIN } from "./layouts.ts";

function differenceOf(
  expected: object,
  actual: object,
  conditions: Partial<RunConditions> = {},
): string | undefined {
  const tolerance = toleranceOf({
    layout: PLAIN,
    delayMs: 0,
    mayHaveRetried: false,
    hasNewLeader: false,
    hasRestarted: false,
    ...conditions,
  });
  return findDifference(expected, actual, tolerance)?.path.join(".");
}

test("only a new leader may forget the holder of a job, and it may not name another one", () => {
  expect(differenceOf({ worker: "a" }, {}, { layout: FAILING })).toBe("worker");
  expect(differenceOf({ worker: "a" }, {}, { hasNewLeader: true })).toBeUndefined();
  expect(differenceOf({ worker: "a" }, { worker: "b" }, { hasNewLeader: true })).toBe("worker");
});

test("only a restarted node may forget expiries, and it may not invent any", () => {
  const stats = { expired: 2, lastExpiredAtMs: 8_000 };
  const restarted = { layout: FAILING, hasRestarted: true };
  expect(differenceOf(stats, {}, { layout: FAILING })).toBe("expired");
  expect(differenceOf(stats, {}, restarted)).toBeUndefined();
  expect(differenceOf(stats, { ...stats, expired: 3 }, restarted)).toBe("expired");
  expect(differenceOf(stats, { ...stats, lastExpiredAtMs: 16_000 }, restarted)).toBe(
    "lastExpiredAtMs",
  );
  expect(differenceOf({ expired: 2 }, { expired: 1 }, restarted)).toBe("expired");
});

test.each([
  [{ sequence: 1, raftGroup: 1 }, { sequence: 9, raftGroup: 2 }, undefined],
  [{ sequence: 1 }, {}, "sequence"],
  [{ raftGroup: 1 }, {}, "raftGroup"],
  [{ partitions: 1 }, { partitions: 2 }, "partitions"],
  [{ nextRunsMs: [1_000] }, { nextRunsMs: [1_020] }, undefined],
  [{ nextRunsMs: [1_000] }, { nextRunsMs: [2_000] }, "nextRunsMs.0"],
  [{ pausedAtMs: 1_000 }, {}, "pausedAtMs"],
  [{ runMs: 3 }, { runMs: null }, "runMs"],
  [{ sentPerSecond: 1, failedPerSecond: 1 }, { sentPerSecond: 7 }, undefined],
  [{ sentPerSecond: 1 }, { sentPerSecond: -1 }, "sentPerSecond"],
  [{ recentFailures: 1 }, {}, undefined],
  [{ sentPerSecond: 1 }, {}, "sentPerSecond"],
  [{}, { newField: 0 }, "newField"],
  [{ messages: [] }, { messages: [{ label: "m1" }] }, "messages"],
])("%j and %j differ in %s", (expected, actual, path) => {
  expect(differenceOf(expected, actual)).toBe(path);
});

test.each([
  { field: "runMs", limit: 300 },
  { field: "waitMs", limit: 300 },
  { field: "finishedAtMs", limit: 300 },
  { field: "oldestAgeMs", limit: 300 },
  { field: "sinceMs", limit: 300 },
  { field: "SentTimestamp", limit: 300 },
  { field: "CreatedTimestamp", limit: 1 },
  { field: "oldestMs", limit: 2_300 },
  { field: "lastExpiredAgoMs", limit: 2_300 },
  { field: "waitMs", limit: 2_300, outcome: "expired" },
  { field: "runMs", limit: 700, conditions: { layout: FAILING, delayMs: 100 } },
])("$field may differ by $limit and no more", ({ field, limit, outcome = "done", conditions }) => {
  const differences = [-limit - 1, -limit, limit, limit + 1].map((excess) =>
    differenceOf({ outcome, [field]: 8_000 }, { outcome, [field]: 8_000 + excess }, conditions),
  );
  expect(differences).toEqual([field, undefined, undefined, field]);
});

test.each(["sinceMs", "modifiedAtMs"])("partitions may make %s later, but not earlier", (field) => {
  const differences = [90_000, 7_000, undefined].map((actual) =>
    differenceOf({ [field]: 8_000 }, { [field]: actual }, { layout: PARTITIONED }),
  );
  expect(differences).toEqual([undefined, field, field]);
});

test.each(["noisyGroups", "availableQuiet"])("only partitions may change %s", (field) => {
  const partitioned = { layout: PARTITIONED };
  expect(differenceOf({ [field]: 1 }, { [field]: 0 }, partitioned)).toBeUndefined();
  expect(differenceOf({ [field]: 1 }, {}, partitioned)).toBe(field);
  expect(differenceOf({ [field]: 1 }, { [field]: 0 })).toBe(field);
});

test("only a retry may omit a duplicate, and it may not invent one", () => {
  const retried = { layout: FAILING, mayHaveRetried: true };
  expect(differenceOf({ duplicate: true }, {}, retried)).toBeUndefined();
  expect(differenceOf({ duplicate: true }, {}, { layout: FAILING })).toBe("duplicate");
  expect(differenceOf({}, { duplicate: true }, retried)).toBe("duplicate");
  expect(differenceOf({ duplicates: 1 }, { duplicates: 2 }, retried)).toBe("duplicates");
});

test("the order of messages counts only within a message group of a FIFO queue", () => {
  const messages = ["b1", "a2", "a1"].map((label) => ({ label, groupId: label[0] }));
  const labelsIn = (queue: string) => inPromisedOrder(queue, messages).map(({ label }) => label);
  expect(labelsIn("q")).toEqual(["a1", "a2", "b1"]);
  expect(labelsIn("q.fifo")).toEqual(["a2", "a1", "b1"]);
});

test("only a cluster with restarts may forget why a message is gone, and it gives no other reason", () => {
  const known = { text: "gone: its time to live ended" };
  const unknown = {
    text: "gone: it was deleted or redriven, its retention period expired, or it was never in this queue",
  };
  const restarts = { layout: FAILING };
  expect(differenceOf(known, unknown, restarts)).toBeUndefined();
  expect(differenceOf(known, unknown)).toBe("text");
  expect(differenceOf(unknown, known, restarts)).toBe("text");
  expect(differenceOf({ text: "finished: it expired" }, unknown, restarts)).toBe("text");
});
