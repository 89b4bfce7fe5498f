/** Tests the validation of job attributes, and how queues store them. */

import type { JobFields, LimitFields } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, numbered } from "../../../test/partition-bench.ts";
import { checkJobAttributes } from "./job-attributes.ts";
import { fromStored } from "./stored-attributes.ts";

const ALL: JobFields = {
  retry: { initialMs: 1_000, factor: 1.15 },
  limit: { inFlight: 5 },
  groupLimit: { rate: { count: 10 } },
  groupOverrides: groupsOf([
    ["large", { rate: { count: 7, perMs: 60_000, burst: 3 } }],
    ["__proto__", {}],
  ]),
  maxMessages: 100,
  deadLetterExpired: true,
  strictPriority: true,
};

function groupsOf(
  entries: readonly (readonly [string, LimitFields])[],
): JobFields["groupOverrides"] {
  return { groups: Object.fromEntries(entries) };
}

function overrides(count: number): JobFields {
  return {
    groupOverrides: groupsOf(
      numbered("g", count).map((id) => [id.padEnd(128, "x"), { inFlight: 1 }]),
    ),
  };
}

describe("the validation of job attributes", () => {
  test("defaults are filled in", () => {
    expect(checkJobAttributes({ retry: { initialMs: 1 }, limit: { rate: { count: 10 } } })).toEqual(
      {
        retry: { initialMs: 1, maxMs: 3_600_000, factorPercent: 200, jitterPercent: 20 },
        limit: { inFlight: 0, rate: { count: 10, perMs: 1_000, burst: 1 } },
      },
    );
    const slow = {
      retry: { initialMs: 7_200_000, jitterPercent: 0 },
      limit: { rate: { count: 1, perMs: 60_000 } },
    };
    expect(checkJobAttributes(slow)).toMatchObject({
      retry: { maxMs: 7_200_000, jitterPercent: 0 },
      limit: { rate: { burst: 1 } },
    });
  });

  test.each<[JobFields, string]>([
    [{ retry: { initialMs: 2_592_000_001 } }, "retry.initial_ms is 2592000001"],
    [{ retry: { initialMs: 0, maxMs: 5 } }, "retry.initial_ms is required"],
    [{ retry: { initialMs: 0, jitterPercent: 5 } }, "retry.initial_ms is required"],
    [{ retry: { initialMs: 10, maxMs: 9 } }, "retry.max_ms is 9"],
    [{ retry: { initialMs: 1, factor: 0.99 } }, "retry.factor is 0.99"],
    [{ retry: { initialMs: 1, factor: 1.001 } }, "in steps of 0.01"],
    [{ retry: { initialMs: 1, factor: Number.NaN } }, "retry.factor is NaN"],
    [{ retry: { initialMs: 1, jitterPercent: 101 } }, "retry.jitter_percent is 101"],
    [{ limit: { inFlight: 1_000_001 } }, "limit.in_flight is 1000001"],
    [{ limit: { rate: { count: 0, perMs: 5 } } }, "limit.rate.count is 0"],
    [{ groupLimit: { rate: { count: 101, perMs: 1 } } }, "the maximum is 100000 per second"],
    [{ limit: { rate: { count: 1, perMs: 2_678_400_001 } } }, "limit.rate.per_ms is 2678400001"],
    [{ limit: { rate: { count: 1, perMs: 86_400_000, burst: 366 } } }, "from 1 to 365"],
    [{ groupOverrides: groupsOf([["a\nb", {}]]) }, "control characters"],
    [
      { groupOverrides: groupsOf([["a", { inFlight: -1 }]]) },
      'group_overrides["a"].in_flight is -1',
    ],
    [overrides(1_001), "the maximum is 1000"],
    [{ maxMessages: 1.5 }, "max_messages is 1.5"],
  ])("invalid case %# is rejected with the reason", (changes, reason) => {
    const error = expect.objectContaining({
      code: "INVALID_ATTRIBUTE",
      message: expect.stringContaining(reason),
    });
    expect(() => checkJobAttributes(changes)).toThrow(error);
  });
});

describe("the job attributes of a queue", () => {
  test("an update changes only the given fields, and empty values turn features off", async () => {
    const bench = new JobBench();
    await bench.create("q", { jobs: ALL });
    const jobs = async () => (await bench.describe("q")).attributes.jobs;
    expect(await jobs()).toEqual(fromStored(checkJobAttributes(ALL)));
    await bench.set("q", { delayMs: 5, jobs: { limit: {}, ...overrides(1_000) } });
    expect(await jobs()).toEqual(
      fromStored(checkJobAttributes({ ...ALL, limit: undefined, ...overrides(1_000) })),
    );
    const off = {
      retry: { initialMs: 0 },
      groupLimit: {},
      maxMessages: 0,
      deadLetterExpired: false,
      strictPriority: false,
    };
    await bench.set("q", { jobs: { ...off, ...overrides(0) } });
    expect(await jobs()).toBeUndefined();
    expect((await bench.describe("q")).jobs).toBeUndefined();
  });

  test("creating a queue again succeeds only with the same job attributes", async () => {
    const bench = new JobBench();
    await bench.create("q", { jobs: ALL });
    const reversed = groupsOf(Object.entries(ALL.groupOverrides?.groups ?? {}).toReversed());
    const explicit = { groupLimit: { rate: { count: 10, perMs: 1_000, burst: 1 } } };
    for (const jobs of [ALL, { groupOverrides: reversed }, explicit, {}])
      await bench.create("q", { jobs });
    const different: readonly JobFields[] = [
      { retry: { initialMs: 1_000 } },
      { limit: {} },
      overrides(1),
      { maxMessages: 99 },
      { strictPriority: false },
    ];
    for (const jobs of different) {
      const details = { attribute: `jobs.${Object.keys(jobs).join()}` };
      await expect(bench.create("q", { jobs })).rejects.toMatchObject({
        code: "QUEUE_EXISTS",
        details,
      });
    }
  });

  test("two updates with one request id and different overrides both take effect", async () => {
    const bench = new JobBench();
    await bench.create("q");
    for (const count of [1, 2]) {
      const changes = { attributes: { jobs: overrides(count) }, extra: {} };
      await bench.run((broker) => broker.setQueueAttributes(context("same"), "q", changes));
    }
    const { jobs } = (await bench.describe("q")).attributes;
    expect(Object.keys(jobs?.groupOverrides?.groups ?? {})).toHaveLength(2);
  });

  test.each<JobFields>([{ limit: { inFlight: 1 } }, { maxMessages: 1 }])(
    "partitions exclude the limit of case %# in either order, and nothing changes",
    async (jobs) => {
      const bench = new JobBench();
      const refusal = {
        code: "INVALID_ATTRIBUTE",
        message: expect.stringContaining("partitioned queues do not support"),
      };
      await expect(bench.create("q", { partitions: 2, jobs })).rejects.toMatchObject(refusal);
      await bench.create("q");
      await expect(bench.set("q", { partitions: 2, jobs })).rejects.toMatchObject(refusal);
      await bench.set("q", { jobs });
      await expect(bench.set("q", { partitions: 2 })).rejects.toMatchObject(refusal);
      await bench.set("q", { partitions: 1, jobs });
      expect(bench.partitionsOf("q")).toEqual([]);
      const off = { limit: {}, groupLimit: {}, maxMessages: 0, ...overrides(0) };
      await bench.set("q", { partitions: 2, jobs: off });
      await expect(bench.set("q", { jobs })).rejects.toMatchObject(refusal);
      expect((await bench.describe("q")).attributes).toMatchObject({ partitions: 2 });
    },
  );

  test("a FIFO queue refuses strict priorities", async () => {
    const bench = new JobBench();
    const jobs = { strictPriority: true };
    await expect(bench.create("q.fifo", { ...FIFO, jobs })).rejects.toThrow(
      "FIFO queues do not support priorities",
    );
    await bench.create("q.fifo", FIFO);
    await expect(bench.set("q.fifo", { jobs })).rejects.toThrow(
      "FIFO queues do not support priorities",
    );
  });
});

test("a queue with the default burst of an earlier release equals a request without a burst", async () => {
  const bench = new JobBench({ nodes: 1 });
  const limitOf = (count: number, burst?: number) => ({
    jobs: { limit: { rate: { count, burst } } },
  });
  await bench.create("q", limitOf(100, 100));
  await bench.create("q", limitOf(100));
  for (const other of [limitOf(100, 7), limitOf(200)])
    await expect(bench.create("q", other)).rejects.toMatchObject({ code: "QUEUE_EXISTS" });
});
