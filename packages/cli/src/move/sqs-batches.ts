/** Makes the batch calls of SQS, which have at most ten entries that succeed or fail separately. */
import { setTimeout as sleep } from "node:timers/promises";
import type { BatchResultErrorEntry } from "@aws-sdk/client-sqs";
import { STRICT_LIMITS } from "@kqueuey/contract";
import { ATTEMPTS_MAX, CALLS_MAX, isThrottling } from "./sqs-queue.ts";

/** The response to a batch call. The id of an entry is its index in the request. */
interface BatchResponse {
  readonly Successful?: readonly { readonly Id: string | undefined }[] | undefined;
  readonly Failed?: readonly BatchResultErrorEntry[] | undefined;
}

/** An entry that SQS has not carried out. */
export interface EntryFailure<T> {
  readonly item: T;
  readonly code: string;
  readonly reason: string;
  readonly isTransient: boolean;
}

const BACKOFF_INITIAL_MS = 50;

/** Divides items, in order, into the entries of single calls. */
export function splitIntoCalls<T>(items: readonly T[]): T[][] {
  const size = STRICT_LIMITS.batchEntries.max;
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) =>
    items.slice(at * size, (at + 1) * size),
  );
}

/**
 * Calls a function for each item, with bounded concurrency. After a failure it starts no further call, and throws only
 * when the running calls have ended, so that the caller's retry or cleanup cannot overlap them.
 */
export async function callConcurrently<T>(
  items: readonly T[],
  call: (item: T) => Promise<unknown>,
  concurrency: number = CALLS_MAX,
): Promise<void> {
  const pending = items.values();
  const errors: unknown[] = [];
  const callPending = async (): Promise<void> => {
    for (const item of pending) {
      if (errors.length > 0) return;
      await call(item).catch((error: unknown) => errors.push(error));
    }
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, items.length) }, callPending));
  if (errors.length > 0) throw errors[0];
}

/** Makes a batch call, and retries transiently failed entries, unlike the SDK. Returns the final failures. */
export async function retryEntries<T>(
  items: readonly T[],
  call: (items: readonly T[]) => Promise<BatchResponse>,
): Promise<EntryFailure<T>[]> {
  const permanent: EntryFailure<T>[] = [];
  let pending = items;
  for (let attempt = 1; ; attempt++) {
    const failures = failuresOf(pending, await call(pending));
    const transient = failures.filter(({ isTransient }) => isTransient);
    permanent.push(...failures.filter(({ isTransient }) => !isTransient));
    if (transient.length === 0 || attempt === ATTEMPTS_MAX) return [...permanent, ...transient];
    pending = transient.map(({ item }) => item);
    await sleep(BACKOFF_INITIAL_MS * 2 ** (attempt - 1));
  }
}

/** An entry that the response does not mention counts as failed. */
function failuresOf<T>(
  items: readonly T[],
  { Successful = [], Failed = [] }: BatchResponse,
): EntryFailure<T>[] {
  return items.flatMap((item, at) => {
    if (Successful.some(({ Id }) => Id === String(at))) return [];
    const failure = Failed.find(({ Id }) => Id === String(at));
    const code = failure?.Code ?? "";
    return {
      item,
      code,
      reason: failure?.Message ?? failure?.Code ?? "it gave no reason",
      isTransient: failure?.SenderFault !== true || isThrottling(code),
    };
  });
}
