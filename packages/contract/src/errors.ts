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
    doc: "A queue of that name exists with another value of the attribute named in the message. Calls that set attributes change it; of the client, ensureQueue.",
  },
  QUEUE_DELETED_RECENTLY: {
    http: 409,
    rpc: "failed_precondition",
    retryable: true,
    doc: "No node answers with it: a name is free as soon as its queue is deleted.",
  },
  INVALID_ARGUMENT: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "A value is missing, of the wrong kind or out of its range; the message names it and the range.",
  },
  INVALID_QUEUE_NAME: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "A queue name has 1 to 80 letters, digits, hyphens and underscores.",
  },
  INVALID_ATTRIBUTE: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The queue attribute does not exist or its value is out of range; the message says which.",
  },
  INVALID_MESSAGE: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The message's body or an attribute of it is not allowed; the message says which.",
  },
  MESSAGE_TOO_LARGE: {
    http: 413,
    rpc: "invalid_argument",
    retryable: false,
    doc: "Body and attributes together are larger than the queue's maximum message size.",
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
    doc: "The batch has too many entries or bytes; the message says the limit. Split it.",
  },
  RECEIPT_INVALID: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The receipt handle was not made by this cluster for this queue. Pass the handle exactly as received.",
  },
  RECEIPT_STALE: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "The receipt's lease is over: the message was delivered again, or is gone. Drop the work's result.",
  },
  TASK_RUNNING: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "Another task moves this queue's messages already. Wait for its end, or cancel it.",
  },
  TASK_NOT_FOUND: {
    http: 404,
    rpc: "not_found",
    retryable: false,
    doc: "No such move task is running: it never was, or it has ended.",
  },
  LIMIT_REACHED: {
    http: 429,
    rpc: "resource_exhausted",
    retryable: false,
    doc: "A configured limit (queues, messages in flight, sessions) is reached; the message says which.",
  },
  THROTTLED: {
    http: 429,
    rpc: "resource_exhausted",
    retryable: true,
    doc: "The node has too much in hand. Try again after the hint; the client does so by itself.",
  },
  STORAGE_FULL: {
    http: 507,
    rpc: "resource_exhausted",
    retryable: true,
    doc: "So many disks are full that no majority of the nodes has room. Receives and tombstones go on; free space or add some.",
  },
  UNAVAILABLE: {
    http: 503,
    rpc: "unavailable",
    retryable: true,
    doc: "No leader can be reached: an election is under way or a majority is down. Try again.",
  },
  OUTCOME_UNKNOWN: {
    http: 503,
    rpc: "unavailable",
    retryable: true,
    doc: "The answer was lost on its way; the call may have taken effect. A retry with the same request id is safe.",
  },
  SESSION_EXPIRED: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "The producer's session is no longer known, so a retry could not be recognised. Open a new one.",
  },
  DEADLINE_EXCEEDED: {
    http: 504,
    rpc: "deadline_exceeded",
    retryable: true,
    doc: "The call's own time ran out before an answer came; it may have taken effect.",
  },
  CANCELLED: {
    http: 499,
    rpc: "canceled",
    retryable: false,
    doc: "The caller's signal ended the call.",
  },
  UNSUPPORTED: {
    http: 501,
    rpc: "unimplemented",
    retryable: false,
    doc: "The operation is not there in this version.",
  },
  MALFORMED_REQUEST: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "The bytes are not a request: broken JSON, protobuf or frame.",
  },
  REQUEST_TOO_LARGE: {
    http: 413,
    rpc: "resource_exhausted",
    retryable: false,
    doc: "The request's body is larger than the server reads; the message says the limit.",
  },
  ACCESS_DENIED: {
    http: 403,
    rpc: "permission_denied",
    retryable: false,
    doc: "The caller may not do this.",
  },
  UNAUTHENTICATED: {
    http: 401,
    rpc: "unauthenticated",
    retryable: false,
    doc: "The caller did not say who it is, or could not prove it.",
  },
  CONFIG_INVALID: {
    http: 400,
    rpc: "invalid_argument",
    retryable: false,
    doc: "A configuration value is missing, unknown or impossible; the message names the key and what would be right.",
  },
  UNSAFE: {
    http: 409,
    rpc: "failed_precondition",
    retryable: false,
    doc: "It would stop the cluster or cost data, so nothing was done. The message says what has to come first.",
  },
  INTERNAL: {
    http: 500,
    rpc: "internal",
    retryable: false,
    doc: "A fault of KQueuey itself. Report it with the request id.",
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
