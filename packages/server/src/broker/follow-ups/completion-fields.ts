/** Validates a completion and converts it to the fields of a command, whether it is proposed alone or in a batch. */

import { JOB_LIMITS, KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type { CompletionFields, LeaseReference } from "@kqueuey/queue";
import type { Completion } from "../job-api.ts";
import { storedFailure } from "../leases/receipt-commands.ts";
import { sizeWithAttributes } from "../messages/message-limits.ts";
import { NO_LEASE } from "../send/duplicates.ts";
import type { FollowUp } from "./follow-up-targets.ts";

/** The result of a completion that has none. */
export const NO_RESULT: Uint8Array = new Uint8Array(0);

/** A completion without effect. A command with it only asks for the outcome that is stored under its request id. */
export const NO_COMPLETION: CompletionFields = { lease: NO_LEASE, result: NO_RESULT, messages: [] };

/** Returns the fields for a completion whose follow-up messages have been prepared. */
export function toFields(
  { result = NO_RESULT, omissionReason }: Completion,
  lease: LeaseReference,
  messages: readonly FollowUp[],
): CompletionFields {
  return {
    lease,
    result,
    omissionReason: omissionReason && storedFailure(omissionReason),
    messages,
  };
}

/** Throws INVALID_ARGUMENT if the result or the follow-up messages exceed a limit. */
export function checkSizes({ result = NO_RESULT, messages }: Completion): void {
  const bytes = messages.reduce((sum, { message }) => sum + sizeWithAttributes(message), 0);
  checkSize("the result", result.length, "bytes", JOB_LIMITS.resultBytes.max);
  checkSize("the call", messages.length, "follow-up messages", JOB_LIMITS.followUpMessages.max);
  checkSize("the call", bytes, "bytes of follow-up messages", RELAXED_LIMITS.batchBytes.max);
}

function checkSize(subject: string, size: number, unit: string, max: number): void {
  if (size <= max) return;
  throw new KQueueyError(
    "INVALID_ARGUMENT",
    `${subject} has ${size} ${unit}; the maximum is ${max}`,
  );
}
