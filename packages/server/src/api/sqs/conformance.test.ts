/**
 * Runs every row of the conformance table (docs/api/sqs.md) on clusters of several shapes. Also checks that every
 * action has a row.
 */
import { describe, expect, test } from "vitest";
import { BEHAVIOURS } from "../../../test/sqs/conformance/index.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { addNodeWithoutReplicas } from "../../../test/without-replicas.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { ACTION_NAMES } from "./actions/registry.ts";

const ROWS = BEHAVIOURS.map((row) => [row.action, row.behaviour, row] as const);

/** Each call goes to the next node. Time does not advance between calls, so the followers have stale replicas. */
const CALLERS: Readonly<Record<string, () => SqsCaller | Promise<SqsCaller>>> = {
  "one node": () => new SqsCaller(),
  "three nodes without data groups": () =>
    new SqsCaller({ cluster: new MemoryCluster({ nodes: 3, groups: false }) }),
  "two nodes without replicas": async () => {
    const cluster = new MemoryCluster({ nodes: 3 });
    const through = [await addNodeWithoutReplicas(cluster), await addNodeWithoutReplicas(cluster)];
    return new SqsCaller({ cluster, through });
  },
};

describe.each(Object.entries(CALLERS))("SQS conformance on %s", (_cluster, start) => {
  test.each(ROWS)("%s: %s", async (_action, _behaviour, row) => {
    const sqs = await start();
    await row.test(sqs);
    expect(sqs.faults).toEqual([]);
  });
});

test("the conformance table covers every SQS action", () => {
  const named = new Set(BEHAVIOURS.map((row) => row.action));
  expect(ACTION_NAMES.filter((name) => !named.has(name))).toEqual([]);
});
