/**
 * Request ids, by which people find a call in the logs: the caller's own where the header `x-request-id` has one, and
 * fresh otherwise. Answers have them, and errors that are the cluster's fault.
 */
import { ERRORS, type ErrorCode, KQueueyError } from "@kqueuey/contract";

/** The header that callers and proxies name a request in, and that answers of the native API have it in. */
export const CALL_ID_HEADER = "x-request-id";

const CHARACTERS_MAX = 128;

/** What is usable of the id that was given: it goes into logs, headers and XML as it is. */
export function callIdOf(given: string | undefined, make: () => string): string {
  const usable = given?.replace(/[^\w.:@=+/-]/g, "").slice(0, CHARACTERS_MAX);
  return usable === undefined || usable === "" ? make() : usable;
}

/** Whether a call failed for what its caller has no part in, so that the logs should have it. */
export function isClustersFault(code: ErrorCode): boolean {
  return ERRORS[code].http >= 500 && code !== "UNSUPPORTED";
}

/** The error as its caller is told it. */
export function withCallId(error: KQueueyError, callId: string | undefined): KQueueyError {
  if (callId === undefined || !isClustersFault(error.code)) return error;
  const details = { ...error.details, requestId: callId };
  return new KQueueyError(error.code, error.message, { details, cause: error.cause });
}
