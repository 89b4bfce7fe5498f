/**
 * Correlation ids for finding a call in the log output. The id comes from the caller's `x-request-id` header, or is
 * generated. It is included in responses and in the details of server-side errors.
 */
import { ERRORS, type ErrorCode, KQueueyError } from "@kqueuey/contract";

/** The header that carries the correlation id in requests and in native API responses. */
export const CALL_ID_HEADER = "x-request-id";

const CHARACTERS_MAX = 128;

/**
 * Sanitises the caller's id, which is copied unescaped into logs, headers and XML. Calls `make` if nothing usable is
 * left.
 */
export function callIdOf(given: string | undefined, make: () => string): string {
  const usable = given?.replace(/[^\w.:@=+/-]/g, "").slice(0, CHARACTERS_MAX);
  return usable === undefined || usable === "" ? make() : usable;
}

/** Returns whether the error is the server's fault rather than the caller's, and should therefore be logged. */
export function isServerFault(code: ErrorCode): boolean {
  return ERRORS[code].http >= 500 && code !== "UNSUPPORTED";
}

/** Adds the correlation id to the details of a server-side error. Other errors are returned unchanged. */
export function withCallId(error: KQueueyError, callId: string | undefined): KQueueyError {
  if (callId === undefined || !isServerFault(error.code)) return error;
  const details = { ...error.details, requestId: callId };
  return new KQueueyError(error.code, error.message, { details, cause: error.cause });
}
