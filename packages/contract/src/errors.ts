/**
 * The error table: the single definition of each error's code, HTTP status, RPC code, retryability and description. The
 * HTTP, SQS and native APIs, the client and the docs all derive theirs from it.
 */

/** One row of the error table. */
export interface ErrorSpec {
  /** HTTP status of the native API. */
  readonly http: number;
  /** Connect and gRPC code name. */
  readonly rpc:
    | "invalid_argument"
    | "not_found"
    | "already_exists"
    | "failed_precondition"
    | "resource_exhausted"
    | "unavailable"
    | "deadline_exceeded"
    | "permission_denied"
    | "unauthenticated"
    | "unimplemented"
    | "canceled"
    | "internal";
  /** Whether the same call may succeed if it is retried unchanged. */
  readonly retryable: boolean;
  /** The description shown in the docs: what the error means and what to do. */
  readonly doc: string;
}

/** Identifies an error. Codes are stable, so programs may compare them. */
export type ErrorCode =
  | "QUEUE_NOT_FOUND"
  | "QUEUE_EXISTS"
  | "QUEUE_DELETED_RECENTLY"
  | "INVALID_ARGUMENT"
  | "INVALID_QUEUE_NAME"
  | "INVALID_ATTRIBUTE"
  | "INVALID_MESSAGE"
  | "MESSAGE_TOO_LARGE"
  | "BATCH_EMPTY"
  | "BATCH_TOO_LARGE"
  | "RECEIPT_INVALID"
  | "RECEIPT_STALE"
  | "TASK_RUNNING"
  | "TASK_NOT_FOUND"
  | "SCHEDULE_NOT_FOUND"
  | "TOPIC_NOT_FOUND"
  | "TOPIC_EXISTS"
  | "SUBSCRIPTION_NOT_FOUND"
  | "SUBSCRIPTION_EXISTS"
  | "PARENT_NOT_WAITING"
  | "JOB_FAILED"
  | "RESULT_EXPIRED"
  | "QUEUE_FULL"
  | "LIMIT_REACHED"
  | "THROTTLED"
  | "STORAGE_FULL"
  | "UNAVAILABLE"
  | "OUTCOME_UNKNOWN"
  | "SESSION_EXPIRED"
  | "DEADLINE_EXCEEDED"
  | "CANCELLED"
  | "UNSUPPORTED"
  | "MALFORMED_REQUEST"
  | "REQUEST_TOO_LARGE"
  | "ACCESS_DENIED"
  | "UNAUTHENTICATED"
  | "CONFIG_INVALID"
  | "UNSAFE"
  | "INTERNAL";

/** The specification of every error code. */
export const ERRORS: Readonly<Record<ErrorCode, ErrorSpec>> = {
  QUEUE_NOT_FOUND: {
    http: 404,
    rpc: "not_found",
    retryable: false,
    doc: "The queue does not exist or was deleted. Create it, or check the name and the cluster.",
  },
  QUEUE_EXISTS: {
    http: 409,
    rpc: "already_exists",
    retryable: false,
    doc: "A queue with this name exists with a different value for the attribute named in the error message. Change it by setting the queue's attributes, or use the client's ensureQueue.",
  },
  QUEUE_DELETED_RECENTLY: {
    http: 409,
    rpc: "failed_precondition",
    retryable: true,
    doc: "Never returned. A queue name can be reused as soon as the queue is deleted.",
  },
  INVALID_ARGUMENT: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "An argument is missing, has the wrong type or is out of range. The error message names it and the valid range.",
  },
  INVALID_QUEUE_NAME: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The queue name is invalid. A name has 1 to 80 letters, digits, hyphens and underscores, and a FIFO queue's name ends in .fifo.",
  },
  INVALID_ATTRIBUTE: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "A queue attribute is unknown or its value is out of range. The error message names the attribute.",
  },
  INVALID_MESSAGE: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The message body or a message attribute is invalid. The error message says which.",
  },
  MESSAGE_TOO_LARGE: {
    http: 413,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The body and attributes together exceed the queue's maximum message size.",
  },
  BATCH_EMPTY: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "A batch needs at least one entry.",
  },
  BATCH_TOO_LARGE: {
    http: 413,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The batch has too many entries or bytes. The error message states the limit. Split the batch.",
  },
  RECEIPT_INVALID: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The receipt handle was not issued by this cluster for this queue. Pass the handle exactly as received.",
  },
  RECEIPT_STALE: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "The receipt's lease has ended: the message was redelivered or no longer exists. Discard the result of the work.",
  },
  TASK_RUNNING: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "A move task is already running for this queue. Wait for it to finish, or cancel it.",
  },
  TASK_NOT_FOUND: {
    http: 404,
    rpc: "not_found",
    retryable: false,
    doc: "The move task does not exist or has already finished.",
  },
  SCHEDULE_NOT_FOUND: {
    http: 404,
    rpc: "not_found",
    retryable: false,
    doc: "The queue has no schedule with this name.",
  },
  TOPIC_NOT_FOUND: {
    http: 404,
    rpc: "not_found",
    retryable: false,
    doc: "The topic does not exist or was deleted. Subscribe a queue to it or create it, or check the name and the cluster.",
  },
  TOPIC_EXISTS: {
    http: 409,
    rpc: "already_exists",
    retryable: false,
    doc: "A topic with this name exists with a different value for the attribute or tag named in the error message. Update the topic instead.",
  },
  SUBSCRIPTION_NOT_FOUND: {
    http: 404,
    rpc: "not_found",
    retryable: false,
    doc: "The queue is not subscribed to this topic.",
  },
  SUBSCRIPTION_EXISTS: {
    http: 409,
    rpc: "already_exists",
    retryable: false,
    doc: "The queue is already subscribed to this topic with different attributes, and the call does not update subscriptions.",
  },
  PARENT_NOT_WAITING: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "A new child was refused, because its parent is not waiting: the parent has been released, has ended, or was never in the named queue. A producer that repeats its sends after a crash can stop.",
  },
  JOB_FAILED: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "The client's call() got no result, because the message was dead-lettered, cancelled, purged or expired. The error details say which.",
  },
  RESULT_EXPIRED: {
    http: 404,
    rpc: "not_found",
    retryable: false,
    doc: "The message of the client's call() has ended, but its result is no longer kept, so the job may well have succeeded. This happens when a call repeats a deduplication key after keepResultMs. Use a longer keepResultMs. It also happens when a job has succeeded, but its result could not be stored.",
  },
  QUEUE_FULL: {
    http: 429,
    rpc: "resource_exhausted",
    retryable: false,
    doc: "The send would exceed the queue's maximum number of messages, so nothing was stored. Send again once workers have caught up, or raise the maximum.",
  },
  LIMIT_REACHED: {
    http: 429,
    rpc: "resource_exhausted",
    retryable: false,
    doc: "A configured limit, such as the number of queues or of in-flight messages, was reached. The error message says which.",
  },
  THROTTLED: {
    http: 429,
    rpc: "resource_exhausted",
    retryable: true,
    doc: "The node is overloaded, or the backlog of a topic's subscription is full. Retry after the suggested delay; the client does this automatically, unless it has refused a send itself because too many are waiting.",
  },
  STORAGE_FULL: {
    http: 507,
    rpc: "resource_exhausted",
    retryable: true,
    doc: "Disk space is low and the queue or topic has reached its share, or too many disks are full for a quorum to store new messages. Workers can still drain the queues. Drain the largest ones, which `kqueuey doctor` names, or add disk space.",
  },
  UNAVAILABLE: {
    http: 503,
    rpc: "unavailable",
    retryable: true,
    doc: "No leader is reachable: an election is in progress or a majority of the queue's replicas is down. Retry the call.",
  },
  OUTCOME_UNKNOWN: {
    http: 503,
    rpc: "unavailable",
    retryable: true,
    doc: "The response was lost, so the call may or may not have taken effect. A retry with the same request id is safe.",
  },
  SESSION_EXPIRED: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "Reserved. The current APIs never return it.",
  },
  DEADLINE_EXCEEDED: {
    http: 504,
    rpc: "deadline_exceeded",
    retryable: true,
    doc: "The call timed out before a response arrived. It may have taken effect.",
  },
  CANCELLED: {
    http: 499,
    rpc: "canceled",
    retryable: false,
    doc: "The caller cancelled the call through its abort signal.",
  },
  UNSUPPORTED: {
    http: 501,
    rpc: "unimplemented",
    retryable: false,
    doc: "The operation is not supported in this version.",
  },
  MALFORMED_REQUEST: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The request could not be parsed: invalid JSON, protobuf or stream frame.",
  },
  REQUEST_TOO_LARGE: {
    http: 413,
    rpc: "resource_exhausted",
    retryable: false,
    doc: "The request body exceeds the server's size limit. The error message states the limit.",
  },
  ACCESS_DENIED: {
    http: 403,
    rpc: "permission_denied",
    retryable: false,
    doc: "The caller is not authorized to perform this operation.",
  },
  UNAUTHENTICATED: {
    http: 401,
    rpc: "unauthenticated",
    retryable: false,
    doc: "The request has no credentials, or its credentials are invalid.",
  },
  CONFIG_INVALID: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "A configuration value is missing, unknown or invalid. The error message names the configuration key and the expected value.",
  },
  UNSAFE: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "The operation was rejected because it would make the cluster unavailable, or lose or expose data. The error message says what to do first.",
  },
  INTERNAL: {
    http: 500,
    rpc: "internal",
    retryable: false,
    doc: "An internal error in KQueuey. Report it together with the correlation id.",
  },
};

/** Named context values attached to an error. They must be primitives and must not contain secrets. */
export type ErrorDetails = Readonly<Record<string, string | number | boolean>>;

/**
 * The error thrown by failed calls. It has a code from the error table and a message that says what was wrong and what
 * is expected.
 */
export class KQueueyError extends Error {
  override readonly name = "KQueueyError";
  readonly code: ErrorCode;
  readonly details: ErrorDetails;

  constructor(
    code: ErrorCode,
    message: string,
    options: { readonly details?: ErrorDetails; readonly cause?: unknown } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.details = options.details ?? {};
  }

  /** Whether the same call may succeed if it is retried unchanged. */
  get retryable(): boolean {
    return ERRORS[this.code].retryable;
  }

  /** Returns true for a KQueueyError, including one created by another copy of this package. */
  static is(value: unknown): value is KQueueyError {
    return (
      value instanceof Error &&
      value.name === "KQueueyError" &&
      "code" in value &&
      typeof value.code === "string" &&
      isErrorCode(value.code)
    );
  }

  /** Returns `value` if it is a KQueueyError. Otherwise wraps it in an INTERNAL error. */
  static from(value: unknown): KQueueyError {
    if (KQueueyError.is(value)) return value;
    const text = value instanceof Error ? value.message : String(value);
    return new KQueueyError("INTERNAL", text, { cause: value });
  }
}

/** Returns whether `text` is a known error code. Used when decoding errors received over the network. */
export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(ERRORS, text);
}
