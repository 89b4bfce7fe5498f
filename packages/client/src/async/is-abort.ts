/** Recognises the errors with which aborted operations end. */
import { isRecord, KQueueyError } from "@kqueuey/contract";

/**
 * Whether `error` comes from a deliberate abort: it is the abort `reason` itself, a CANCELLED error or an AbortError.
 */
export function isAbort(error: unknown, reason: unknown): boolean {
  if (error === reason && reason !== undefined) return true;
  try {
    if (KQueueyError.is(error)) return error.code === "CANCELLED";
    return isRecord(error) && error["name"] === "AbortError";
  } catch {
    // The error's getters or proxy traps threw.
    return false;
  }
}
