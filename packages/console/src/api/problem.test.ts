/** Tests the error toasts for failed operations. */
import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema, errorToDetail, KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { failureOf } from "./problem.ts";

function refusal(code: "OUTCOME_UNKNOWN" | "TASK_NOT_FOUND"): ConnectError {
  const value = errorToDetail(new KQueueyError(code, "no such task"));
  const known = [{ desc: ErrorDetailSchema, value }];
  return new ConnectError("", Code.Unavailable, undefined, known);
}

test("an order is said not to be carried out only when that is known", () => {
  const titleOf = (error: unknown): string => failureOf(error, "Refused").title;
  const unknown = "Nobody knows whether it was done";
  expect(failureOf(refusal("TASK_NOT_FOUND"), "Refused")).toMatchObject({
    title: "Refused",
    description: "No such task.",
  });
  expect(titleOf(new ConnectError("", Code.PermissionDenied))).toBe("Refused");
  expect(titleOf(refusal("OUTCOME_UNKNOWN"))).toBe(unknown);
  expect(titleOf(new ConnectError("", Code.DeadlineExceeded))).toBe(unknown);
  expect(titleOf(new TypeError("Failed to fetch"))).toBe(unknown);
});
