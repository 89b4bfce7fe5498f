/**
 * Validates visibility timeouts for ReceiveMessage and ChangeMessageVisibility, and maps the results of changes to SQS
 * errors.
 */
import type { ReceiptResult } from "../../../broker/broker.ts";
import { type AwsError, missingParameter } from "../../aws/aws-error.ts";
import { type Members, optionalInteger, requiredString } from "../../aws/input.ts";
import { sqsErrorOf } from "../broker-errors.ts";
import { invalidParameter, receiptHandleIsInvalid } from "../errors.ts";
import { isWithinRange, type SqsLimits } from "../limits.ts";

/**
 * The option that gives `Broker.extend` the behaviour of ChangeMessageVisibility: a message whose visibility timeout
 * has already expired is hidden again, unless it has been redelivered in the meantime.
 */
export const REVIVES = { revives: true } as const;

/** Throws InvalidParameterValue unless the visibility timeout of a receive is in range. */
export function checkVisibilityTimeout({ visibilitySeconds }: SqsLimits, seconds: number): void {
  if (isWithinRange(visibilitySeconds, seconds)) return;
  throw invalidParameter(
    "VisibilityTimeout",
    seconds,
    `Must be >= ${visibilitySeconds.min} and <= ${visibilitySeconds.max}, if provided.`,
  );
}

/** A receipt handle and how long, from now, its message stays hidden. */
export interface VisibilityChange {
  readonly receiptHandle: string;
  readonly visibilityTimeoutMs: number;
}

/** Reads and validates `ReceiptHandle` and `VisibilityTimeout`. */
export function readVisibilityChange(limits: SqsLimits, input: Members): VisibilityChange {
  const receiptHandle = requiredString(input, "ReceiptHandle");
  const seconds = optionalInteger(input, "VisibilityTimeout");
  if (seconds === undefined) throw missingParameter("VisibilityTimeout");
  const { visibilitySeconds: range } = limits;
  if (!isWithinRange(range, seconds)) {
    const reason = `VisibilityTimeout must be an integer between ${range.min} and ${range.max}.`;
    throw invalidParameter("VisibilityTimeout", seconds, reason);
  }
  return { receiptHandle, visibilityTimeoutMs: seconds * 1_000 };
}

/** The SQS error for a failed visibility change, or undefined if the change took effect. */
export function visibilityChangeError(
  limits: SqsLimits,
  change: VisibilityChange,
  result: ReceiptResult,
): AwsError | undefined {
  const { receiptHandle, visibilityTimeoutMs } = change;
  if (!result.ok) {
    const { error } = result;
    if (error.code === "RECEIPT_INVALID") return receiptHandleIsInvalid(receiptHandle);
    // The value itself was validated, so the total time since the receive must be over the limit.
    if (error.code === "INVALID_ARGUMENT") {
      return invalidParameter(
        "VisibilityTimeout",
        visibilityTimeoutMs / 1_000,
        `Total VisibilityTimeout for the message is beyond the limit [${limits.visibilitySeconds.max} seconds]`,
      );
    }
    if (error.code !== "RECEIPT_STALE") return sqsErrorOf(error);
  } else if (result.effective) {
    return undefined;
  }
  return invalidParameter(
    "ReceiptHandle",
    receiptHandle,
    "Message does not exist or is not available for visibility timeout change.",
  );
}
