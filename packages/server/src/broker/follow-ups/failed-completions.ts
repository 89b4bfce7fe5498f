/** Lets each layer refuse single entries of `completeBatch`, and pass the others on. */
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { CompletionEntry, CompletionResult, FailedCompletion } from "../job-api.ts";

/** Converts the error of an entry to its result. An internal error fails the whole call, so that it is logged. */
export function toFailedCompletion(error: unknown): FailedCompletion {
  if (!KQueueyError.is(error) || error.code === "INTERNAL") throw error;
  return { outcome: "error", code: error.code, message: error.message, details: error.details };
}

/** The inverse of `toFailedCompletion`. */
export function errorOfCompletion({ code, message, details }: FailedCompletion): KQueueyError {
  return new KQueueyError(code, message, { details });
}

/** Completes the entries for which `check` does not throw, and returns the results of all entries in order. */
export async function completeAccepted<Given>(
  given: readonly Given[],
  check: (entry: Given) => CompletionEntry,
  complete: (accepted: readonly CompletionEntry[]) => Promise<readonly CompletionResult[]>,
): Promise<readonly CompletionResult[]> {
  const accepted: CompletionEntry[] = [];
  const failures = given.map((entry) => {
    try {
      accepted.push(check(entry));
      return undefined;
    } catch (error) {
      return toFailedCompletion(error);
    }
  });
  const results = await complete(accepted);
  let next = 0;
  return failures.map((failure) => failure ?? must(results[next++], "the result of an entry"));
}
