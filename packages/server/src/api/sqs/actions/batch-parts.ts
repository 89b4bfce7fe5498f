/** Performs an SQS batch whose entries need several broker calls, each of which succeeds or fails on its own. */
import { must } from "@kqueuey/base";
import type { AwsError, AwsErrorName } from "../../aws/aws-error.ts";
import { sqsErrorOf } from "../broker-errors.ts";

/** How a batch is divided and performed. */
export interface BatchParts<T, Outcome> {
  /** Items with the same key form one part. */
  readonly keyOf: (item: T) => string | undefined;
  /** Performs one part, and returns one outcome per item. */
  readonly perform: (part: readonly T[]) => Promise<readonly Outcome[]>;
  /** Performs the parts one after another, in the order of their first items. */
  readonly isOrdered: boolean;
}

/** The errors that are about an entry. Any other error rejects the whole request if no part has succeeded. */
const ENTRY_ERRORS: readonly AwsErrorName[] = [
  "InvalidParameterValue",
  "InvalidMessageContents",
  "ReceiptHandleIsInvalid",
];

/** Returns one outcome per item, in order. A part's error becomes the outcome of each of its items. */
export async function performInParts<T, Outcome>(
  items: readonly T[],
  { keyOf, perform, isOrdered }: BatchParts<T, Outcome>,
): Promise<readonly (Outcome | AwsError)[]> {
  const parts = new Map<string | undefined, number[]>();
  items.forEach((item, at) => {
    const key = keyOf(item);
    const positions = parts.get(key) ?? [];
    positions.push(at);
    parts.set(key, positions);
  });
  const outcomes: (Outcome | AwsError)[] = [];
  const errors: unknown[] = [];
  const performPart = async (positions: readonly number[]): Promise<void> => {
    const part = positions.map((at) => must(items[at], "the position is within the items"));
    const results = await perform(part).catch((error: unknown) => {
      errors.push(error);
      return part.map(() => sqsErrorOf(error));
    });
    positions.forEach((at, index) => {
      outcomes[at] = must(results[index], "every item has an outcome");
    });
  };
  if (isOrdered) for (const positions of parts.values()) await performPart(positions);
  else await Promise.all([...parts.values()].map(performPart));
  for (const error of errors) {
    const { kind } = sqsErrorOf(error);
    const hasFailedEntirely = errors.length === parts.size && !ENTRY_ERRORS.includes(kind);
    // Only an error of the request is logged, and an internal error must be.
    if (hasFailedEntirely || kind === "InternalFailure") throw error;
  }
  return outcomes;
}
