/** Runs every row of the table in docs/reference/sqs.md on one node, and checks that every action has a row. */
import { describe, expect, test } from "vitest";
import { BEHAVIOURS } from "../../../test/sqs/conformance/index.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { ACTION_NAMES } from "./actions/registry.ts";

describe("SQS conformance on one node", () => {
  const rows = BEHAVIOURS.map((row) => [row.action, row.behaviour, row] as const);
  test.each(rows)("%s: %s", async (_action, _behaviour, row) => {
    const sqs = new SqsCaller();
    await row.test(sqs);
    expect(sqs.faults).toEqual([]);
  });
});

test("the conformance table covers every SQS action", () => {
  const named = new Set(BEHAVIOURS.map((row) => row.action));
  expect(ACTION_NAMES.filter((name) => !named.has(name))).toEqual([]);
});
