/** Converts job attributes to and from the state machine's form, and checks them against the kind of their queue. */
import { isDeepStrictEqual } from "node:util";
import { KQueueyError } from "@kqueuey/contract";
import {
  changeJobAttributes,
  hasLimits,
  type JobAttributes as Stored,
  type Limit as StoredLimit,
} from "@kqueuey/queue";
import type { JobAttributes, Limit } from "../job-types.ts";
import { keyOf } from "../messages/fifo-messages.ts";
import { NO_FIFO_PRIORITIES, type QueueKind } from "./job-options.ts";

const FIELDS: readonly (keyof JobAttributes)[] = [
  "retry",
  "limit",
  "groupLimit",
  "groupOverrides",
  "maxMessages",
  "deadLetterExpired",
  "strictPriority",
];

/** Converts the result of `checkJobAttributes` to a change for the state machine. */
export function toStoredChanges(checked: JobAttributes): Stored {
  const { retry, groupOverrides = [] } = checked;
  const { initialMs = 0, maxMs = 0, factor = 0, jitterPercent = 0 } = retry ?? {};
  const factorPercent = Math.round(factor * 100);
  const overrides = [...groupOverrides].map(([group, limit]) => {
    return { group, key: keyOf(group), limit: toStoredLimit(limit) };
  });
  return {
    ...("retry" in checked && { retry: { initialMs, maxMs, factorPercent, jitterPercent } }),
    ...("limit" in checked && { limit: toStoredLimit(checked.limit) }),
    ...("groupLimit" in checked && { groupLimit: toStoredLimit(checked.groupLimit) }),
    ...("groupOverrides" in checked && { groupOverrides: overrides }),
    ...("maxMessages" in checked && { maxMessages: checked.maxMessages ?? 0 }),
    ...("deadLetterExpired" in checked && {
      deadLetterExpired: checked.deadLetterExpired === true,
    }),
    ...("strictPriority" in checked && { strictPriority: checked.strictPriority === true }),
  };
}

function toStoredLimit(limit: Limit | undefined): StoredLimit {
  return { inFlight: limit?.inFlight ?? 0, rate: limit?.rate };
}

/** Converts the job attributes of a queue for its description. */
export function fromStored({ retry, groupOverrides, ...rest }: Stored): JobAttributes {
  const overrides = groupOverrides?.map(({ group, limit }) => [group, limit] as const);
  return {
    ...(retry !== undefined && {
      retry: {
        initialMs: retry.initialMs,
        maxMs: retry.maxMs,
        factor: retry.factorPercent / 100,
        jitterPercent: retry.jitterPercent,
      },
    }),
    ...(overrides !== undefined && { groupOverrides: new Map(overrides) }),
    ...rest,
  };
}

/** Returns the first job attribute that `changes` would change, or undefined if the queue already has them all. */
export function differingJobAttribute(
  current: Stored | undefined,
  changes: Stored | undefined,
): string | undefined {
  const [before, after] = [
    fromStored(current ?? {}),
    fromStored(changeJobAttributes(current, changes) ?? {}),
  ];
  const field = FIELDS.find((each) => !isDeepStrictEqual(before[each], after[each]));
  return field && `jobs.${field}`;
}

/** Throws INVALID_ATTRIBUTE if a queue of this kind cannot have these job attributes. */
export function checkSupported(queue: string, jobs: Stored | undefined, kind: QueueKind): void {
  if (kind.isFifo && jobs?.strictPriority === true) {
    throw new KQueueyError("INVALID_ATTRIBUTE", NO_FIFO_PRIORITIES, {
      details: { attribute: "jobs.strictPriority" },
    });
  }
  if (!kind.isPartitioned || !(hasLimits(jobs) || jobs?.maxMessages !== undefined)) return;
  const what = hasLimits(jobs) ? "rate and concurrency limits" : "a maximum number of messages";
  const text = `partitioned queues do not support ${what}, because each partition would count separately: queue ${queue} can have only one of the two`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "partitions" } });
}
