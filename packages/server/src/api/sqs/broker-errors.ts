/** Maps broker errors and signature errors to SQS errors. */
import { type ErrorCode, KQueueyError } from "@kqueuey/contract";
import { SignatureError } from "../../auth/sigv4/signature-error.ts";
import { AwsError, type AwsErrorName } from "../aws/aws-error.ts";

/** The SQS error for each KQueuey error code. */
const KINDS: Readonly<Record<ErrorCode, AwsErrorName>> = {
  QUEUE_NOT_FOUND: "QueueDoesNotExist",
  QUEUE_EXISTS: "QueueNameExists",
  QUEUE_DELETED_RECENTLY: "QueueDeletedRecently",
  INVALID_ARGUMENT: "InvalidParameterValue",
  INVALID_QUEUE_NAME: "InvalidParameterValue",
  INVALID_ATTRIBUTE: "InvalidAttributeValue",
  INVALID_MESSAGE: "InvalidMessageContents",
  MESSAGE_TOO_LARGE: "InvalidParameterValue",
  BATCH_EMPTY: "EmptyBatchRequest",
  BATCH_TOO_LARGE: "BatchRequestTooLong",
  RECEIPT_INVALID: "ReceiptHandleIsInvalid",
  RECEIPT_STALE: "InvalidParameterValue",
  TASK_RUNNING: "InvalidParameterValue",
  TASK_NOT_FOUND: "ResourceNotFound",
  SCHEDULE_NOT_FOUND: "ResourceNotFound",
  TOPIC_NOT_FOUND: "ResourceNotFound",
  TOPIC_EXISTS: "InvalidParameterValue",
  SUBSCRIPTION_NOT_FOUND: "ResourceNotFound",
  SUBSCRIPTION_EXISTS: "InvalidParameterValue",
  PARENT_NOT_WAITING: "ResourceNotFound",
  JOB_FAILED: "InternalFailure",
  RESULT_EXPIRED: "InternalFailure",
  QUEUE_FULL: "OverLimit",
  LIMIT_REACHED: "OverLimit",
  THROTTLED: "RequestThrottled",
  STORAGE_FULL: "ServiceUnavailable",
  UNAVAILABLE: "ServiceUnavailable",
  OUTCOME_UNKNOWN: "ServiceUnavailable",
  SESSION_EXPIRED: "InternalFailure",
  DEADLINE_EXCEEDED: "ServiceUnavailable",
  CANCELLED: "ServiceUnavailable",
  UNSUPPORTED: "UnsupportedOperation",
  MALFORMED_REQUEST: "MalformedInput",
  REQUEST_TOO_LARGE: "RequestTooLarge",
  ACCESS_DENIED: "AccessDenied",
  UNAUTHENTICATED: "AccessDenied",
  CONFIG_INVALID: "InternalFailure",
  UNSAFE: "UnsupportedOperation",
  INTERNAL: "InternalFailure",
};

/** The Amazon SQS messages that clients compare against. All other errors keep KQueuey's own message. */
const TEXTS: Readonly<Partial<Record<ErrorCode, string>>> = {
  QUEUE_NOT_FOUND: "The specified queue does not exist.",
  TASK_RUNNING:
    "There is already a task running. Only one active task is allowed for a source queue arn at a given time.",
  TASK_NOT_FOUND: "Task does not exist.",
  QUEUE_DELETED_RECENTLY:
    "You must wait 60 seconds after deleting a queue before you can create another with the same name.",
};

/** Converts any thrown value into the error that an SQS client receives. Unexpected errors become InternalFailure. */
export function sqsErrorOf(error: unknown): AwsError {
  if (error instanceof AwsError) return error;
  if (error instanceof SignatureError) return new AwsError(error.kind, error.message);
  const { code, message } = KQueueyError.from(error);
  const kind = KINDS[code];
  // The details of an internal error go to the log output, not to clients.
  if (kind === "InternalFailure") {
    return new AwsError(
      kind,
      "An internal error occurred. Report it with the correlation id (RequestId).",
    );
  }
  return new AwsError(kind, TEXTS[code] ?? message);
}
