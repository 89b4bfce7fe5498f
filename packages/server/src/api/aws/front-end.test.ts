/** Tests which errors of the AWS services carry a retry hint. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";

test.each([
  { code: "UNAVAILABLE", details: { resource: "quorum" }, hint: "3000" },
  { code: "UNAVAILABLE", details: {}, hint: undefined },
  { code: "UNAVAILABLE", details: { resource: "memory" }, hint: undefined },
  { code: "UNAVAILABLE", details: { reason: "partition-unavailable" }, hint: undefined },
  { code: "THROTTLED", details: { resource: "cpu" }, hint: undefined },
  { code: "STORAGE_FULL", details: {}, hint: undefined },
] as const)("$code with $details has the retry hint $hint", async ({ code, details, hint }) => {
  const caller = new SqsCaller();
  const error = new KQueueyError(code, "refused", { details });
  vi.spyOn(caller.node.broker, "listQueues").mockRejectedValue(error);
  const response = await caller.query("Action=ListQueues");
  expect(response.status).toBeGreaterThanOrEqual(400);
  expect(response.headers["x-amz-retry-after"]).toBe(hint);
});
