/** Converts the public options of `release` and `extend` to the arguments of receipt operations. */

import type { ExtendOptions, ReleaseOptions } from "../api/types.ts";
import { failureText, redactedReason } from "../failures/failure-text.ts";
import { invalidValue } from "../validation/arguments.ts";
import type { OperationArguments } from "./receipt-operation.ts";

/** Returns the arguments of a release. */
export function releaseArguments(options: ReleaseOptions): OperationArguments {
  const { delayMs: ms = 0, holdGroupMs, useRetryPolicy: usesRetryPolicy } = options;
  const text = textOf("error", options.error);
  return { ms, holdGroupMs, usesRetryPolicy, failure: text && redactedReason(text) };
}

/** Returns the arguments of an extension. */
export function extendArguments(ms: number, options: ExtendOptions): OperationArguments {
  return { ms, progress: textOf("progress", options.progress) };
}

function textOf(name: string, value: unknown): string | undefined {
  if (value === undefined || typeof value === "string") return value;
  if (typeof value === "number") return String(value);
  if (value instanceof Error) return failureText(value);
  throw invalidValue(name, value, "a string");
}
