/** Tests the error toasts for failed operations. */
import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema, errorToDetail, KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { errorToastOf } from "./problem.ts";

function rpcError(code: "OUTCOME_UNKNOWN" | "TASK_NOT_FOUND"): ConnectError {
  const value = errorToDetail(new KQueueyError(code, "no such task"));
  const known = [{ desc: ErrorDetailSchema, value }];
  return new ConnectError("", Code.Unavailable, undefined, known);
}

test("an operation is reported as rejected only if it certainly had no effect", () => {
  const titleOf = (error: unknown): string => errorToastOf(error, "Refused").title;
  const unknown = "The outcome is unknown";
  expect(errorToastOf(rpcError("TASK_NOT_FOUND"), "Refused")).toMatchObject({
    title: "Refused",
    description: "No such task.",
  });
  expect(titleOf(new ConnectError("", Code.PermissionDenied))).toBe("Refused");
  expect(titleOf(rpcError("OUTCOME_UNKNOWN"))).toBe(unknown);
  expect(titleOf(new ConnectError("", Code.DeadlineExceeded))).toBe(unknown);
  expect(titleOf(new TypeError("Failed to fetch"))).toBe(unknown);
});
