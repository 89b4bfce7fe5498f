/**
 * The values of `details.reason`, which distinguish errors that share a code. The admin routes report only a code and a
 * message, so the message of each of these errors must also keep matching its pattern.
 */
import { type ErrorCode, type ErrorDetails, KQueueyError } from "./errors.ts";

/** A cause of an error to which clients react. */
export type ErrorReason =
  | "ambiguous-name"
  | "backlog-full"
  | "batch-changed"
  | "batch-expired"
  | "children-incomplete"
  | "content-changed"
  | "deduplication-id-required"
  | "deduplication-scope"
  | "group-stopped"
  | "partition-unavailable"
  | "place-unrepaired"
  | "removal-pending"
  | "transfer-failed"
  | "slot-occupied";

const REASONS: Readonly<Record<ErrorReason, { readonly code: ErrorCode; readonly text: RegExp }>> =
  {
    "ambiguous-name": { code: "INVALID_ARGUMENT", text: /^the name \S+ is ambiguous/ },
    "backlog-full": { code: "THROTTLED", text: /^the backlog of / },
    "batch-changed": { code: "UNSAFE", text: /^the batch key was used / },
    "batch-expired": { code: "UNSAFE", text: /^the batch key is more than / },
    "children-incomplete": { code: "UNSAFE", text: /^the message is waiting for its children/ },
    "content-changed": { code: "OUTCOME_UNKNOWN", text: /^an earlier attempt stored / },
    "deduplication-id-required": { code: "INVALID_ARGUMENT", text: /ContentBasedDeduplication/ },
    "deduplication-scope": { code: "INVALID_ATTRIBUTE", text: /deduplicates .*messageGroup/ },
    "group-stopped": { code: "UNAVAILABLE", text: /: group \d+ has stopped after / },
    "partition-unavailable": { code: "UNAVAILABLE", text: /^partition / },
    "place-unrepaired": { code: "UNSAFE", text: / was not repaired| still has failed places/ },
    "removal-pending": { code: "UNAVAILABLE", text: /^node \d+ is being removed/ },
    "transfer-failed": { code: "UNAVAILABLE", text: /^node \d+ did not (become leader|take over)/ },
    "slot-occupied": { code: "INVALID_ARGUMENT", text: /^the slot of the message is occupied / },
  };

/** Creates an error that has `reason` and the code that belongs to it. */
export function errorWithReason(
  reason: ErrorReason,
  message: string,
  details: ErrorDetails = {},
): KQueueyError {
  return new KQueueyError(REASONS[reason].code, message, { details: { reason, ...details } });
}

/** Returns true if the error has this reason. An error that states no reason is recognised by its message. */
export function hasReason(error: unknown, reason: ErrorReason): boolean {
  const { code, text } = REASONS[reason];
  if (!KQueueyError.is(error) || error.code !== code) return false;
  const stated = error.details["reason"];
  return stated === undefined ? text.test(error.message) : stated === reason;
}

/** Rebuilds an error, including its reason, from the response of an admin route, which carries no details. */
export function errorFromText(code: ErrorCode, message: string): KQueueyError {
  const [reason] =
    Object.entries(REASONS).find(([, row]) => row.code === code && row.text.test(message)) ?? [];
  return new KQueueyError(code, message, reason === undefined ? {} : { details: { reason } });
}
