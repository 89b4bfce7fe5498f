/**
 * Shared logic of the SQS batch actions. A batch has a limited number of entries (ten in Amazon SQS), each with a
 * unique id. An error in the batch itself rejects the whole request; an error in one entry fails only that entry.
 */
import { must } from "@kqueuey/base";
import { OMIT_COUNTS, type ReceiptResult } from "../../../broker/broker.ts";
import { echo } from "../../../http/echo.ts";
import { AwsError, missingParameter } from "../../aws/aws-error.ts";
import { type Members, optionalString, optionalStructures } from "../../aws/input.ts";
import type { SqsCall, SqsResult } from "../call.ts";
import type { SqsLimits } from "../limits.ts";

/** One entry of a batch request. */
export interface BatchEntry {
  readonly id: string;
  readonly input: Members;
}

/** The result of one entry: its response members other than the id, or its error. */
export type EntryOutcome = Members | AwsError;

/** Reads and validates `Entries`. `shape` is the name of the entry type in the SQS model, for error messages. */
export function readEntries(
  input: Members,
  shape: string,
  { batchEntriesMax }: SqsLimits,
): readonly BatchEntry[] {
  const structures = optionalStructures(input, "Entries") ?? [];
  if (structures.length === 0) {
    throw new AwsError(
      "EmptyBatchRequest",
      `There should be at least one ${shape} in the request.`,
    );
  }
  if (structures.length > batchEntriesMax) {
    throw new AwsError(
      "TooManyEntriesInBatchRequest",
      `Maximum number of entries per request are ${batchEntriesMax}. You have sent ${structures.length}.`,
    );
  }
  const seen = new Set<string>();
  return structures.map((entry, at) => {
    const id = optionalString(entry, "Id");
    if (id === undefined) throw missingParameter(`${shape}.${at + 1}.Id`);
    if (!/^[A-Za-z0-9_-]{1,80}$/.test(id)) {
      throw new AwsError(
        "InvalidBatchEntryId",
        "A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at most 80 letters long.",
      );
    }
    if (seen.has(id)) throw new AwsError("BatchEntryIdsNotDistinct", `Id ${echo(id)} repeated.`);
    seen.add(id);
    return { id, input: entry };
  });
}

/** Parses every entry. If `read` throws an `AwsError`, that error takes the entry's position in the result. */
export function readEach<T>(
  entries: readonly BatchEntry[],
  read: (input: Members, at: number) => T,
): readonly (T | AwsError)[] {
  return entries.map((entry, at) => {
    try {
      return read(entry.input, at);
    } catch (error) {
      if (error instanceof AwsError) return error;
      throw error;
    }
  });
}

/**
 * Calls `perform` with the valid items, in order, and merges its outcomes with the errors of the invalid items. If no
 * item is valid, it still checks that the queue exists.
 */
export async function performEach<T, Outcome>(
  target: { readonly call: SqsCall; readonly queue: string },
  items: readonly (T | AwsError)[],
  perform: (valid: readonly T[]) => Promise<readonly Outcome[]>,
): Promise<readonly (Outcome | AwsError)[]> {
  const valid = items.filter((item): item is T => !(item instanceof AwsError));
  if (valid.length === 0)
    await target.call.broker.describeQueue(target.call.context, target.queue, OMIT_COUNTS);
  const outcomes = valid.length === 0 ? [] : await perform(valid);
  if (outcomes.length === items.length) return outcomes;
  let at = 0;
  return items.map((item) => {
    if (item instanceof AwsError) return item;
    const outcome = must(outcomes[at], "every entry has an outcome");
    at += 1;
    return outcome;
  });
}

/**
 * Converts receipt results into entry outcomes. `toError` returns the SQS error for a result, or undefined for a
 * success.
 */
export function receiptOutcomes<T>(
  items: readonly T[],
  results: readonly ReceiptResult[],
  toError: (item: T, result: ReceiptResult) => AwsError | undefined,
): readonly EntryOutcome[] {
  return items.map(
    (item, at) => toError(item, must(results[at], "every receipt has a result")) ?? {},
  );
}

/** Builds a batch response. `Successful` and `Failed` are omitted when they are empty. */
export function batchResult(
  entries: readonly BatchEntry[],
  outcomes: readonly EntryOutcome[],
): SqsResult {
  const successful: Members[] = [];
  const failed: Members[] = [];
  entries.forEach(({ id }, at) => {
    const outcome = must(outcomes[at], "every entry has an outcome");
    if (outcome instanceof AwsError) {
      const { senderFault, code, message } = outcome;
      failed.push({ Id: id, SenderFault: senderFault, Code: code, Message: message });
    } else {
      successful.push({ Id: id, ...outcome });
    }
  });
  return {
    output: {
      ...(successful.length === 0 ? {} : { Successful: successful }),
      ...(failed.length === 0 ? {} : { Failed: failed }),
    },
  };
}
