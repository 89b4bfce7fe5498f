/**
 * Runs every row of the conformance table (docs/api/sqs.md) on one node, and on three nodes with each call going to a
 * different node. Some rows also run with data groups. Also checks that every action has a row.
 */
import { describe, expect, test } from "vitest";
import { BEHAVIOURS } from "../../../test/sqs/conformance/index.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { ACTION_NAMES } from "./actions/registry.ts";

const ROWS = BEHAVIOURS.map((row) => [row.action, row.behaviour, row] as const);

/** Time does not advance between calls, so two of the three nodes have stale replicas. */
describe.each([1, 3])("SQS conformance on %i nodes", (nodes) => {
  test.each(ROWS)("%s: %s", async (_action, _behaviour, row) => {
    const sqs = new SqsCaller({ nodes });
    await row.test(sqs);
    expect(sqs.faults).toEqual([]);
  });
});

/** The actions that involve more than the queue's own group. Each group has a node without a replica. */
const ACROSS_GROUPS =
  /^(CreateQueue|DeleteQueue|PurgeQueue|AddPermission|Dead letters|StartMessageMoveTask)$/;

describe("SQS conformance on 4 nodes with data groups", () => {
  const rows = ROWS.filter(([action]) => ACROSS_GROUPS.test(action));
  test.each(rows)("%s: %s", async (_action, _behaviour, row) => {
    const sqs = new SqsCaller({ nodes: 4 });
    await row.test(sqs);
    expect(sqs.faults).toEqual([]);
  });
});

test("the conformance table covers every SQS action", () => {
  const named = new Set(BEHAVIOURS.map((row) => row.action));
  expect(ACTION_NAMES.filter((name) => !named.has(name))).toEqual([]);
});
