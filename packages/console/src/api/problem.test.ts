/** Tests the error toasts for failed operations. */
import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema, errorToDetail, KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { errorToastOf, mayHaveTakenEffect } from "./problem.ts";

function rpcError(code: "OUTCOME_UNKNOWN" | "TASK_NOT_FOUND"): ConnectError {
  const value = errorToDetail(new KQueueyError(code, "no such task"));
  const known = [{ desc: ErrorDetailSchema, value }];
  return new ConnectError("", Code.Unavailable, undefined, known);
}

test("a change counts as rejected only if it certainly had no effect", () => {
  expect(errorToastOf(rpcError("TASK_NOT_FOUND"), "Refused")).toMatchObject({
    title: "Refused",
    description: "No such task.",
  });
  expect(mayHaveTakenEffect(rpcError("TASK_NOT_FOUND"))).toBe(false);
  expect(mayHaveTakenEffect(new ConnectError("", Code.PermissionDenied))).toBe(false);
  expect(mayHaveTakenEffect(rpcError("OUTCOME_UNKNOWN"))).toBe(true);
  expect(mayHaveTakenEffect(new ConnectError("", Code.DeadlineExceeded))).toBe(true);
  expect(mayHaveTakenEffect(new TypeError("Failed to fetch"))).toBe(true);
});
