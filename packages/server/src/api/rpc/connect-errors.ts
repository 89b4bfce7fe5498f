/** Converts errors for the Connect transport. Every error response carries an `ErrorDetail`. */

import { create, toBinary, toJson } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import type { ErrorCode, ErrorSpec } from "@kqueuey/contract";
import { ERRORS, ErrorDetailSchema, errorToDetail, KQueueyError } from "@kqueuey/contract";
import { withCallId } from "../../broker/call-id.ts";
import { isJsonRecord, parseJson } from "../../http/json.ts";

const CODES: Readonly<Record<ErrorSpec["rpc"], Code>> = {
  invalid_argument: Code.InvalidArgument,
  not_found: Code.NotFound,
  already_exists: Code.AlreadyExists,
  failed_precondition: Code.FailedPrecondition,
  resource_exhausted: Code.ResourceExhausted,
  unavailable: Code.Unavailable,
  deadline_exceeded: Code.DeadlineExceeded,
  permission_denied: Code.PermissionDenied,
  unauthenticated: Code.Unauthenticated,
  unimplemented: Code.Unimplemented,
  canceled: Code.Canceled,
  internal: Code.Internal,
};

/**
 * Converts an error thrown by a call into the error that the client receives. `signal` is the call's abort signal and
 * `callId` is its request id.
 */
export function toConnectError(error: unknown, signal: AbortSignal, callId?: string): ConnectError {
  const known = withDeadline(KQueueyError.from(error), signal);
  // The message of an unexpected error may contain sensitive data, so it goes only to the log output.
  const reported = withCallId(
    known.code === "INTERNAL" && known !== error
      ? new KQueueyError("INTERNAL", "internal error; see the node's log for details")
      : known,
    callId,
  );
  const detail = { desc: ErrorDetailSchema, value: errorToDetail(reported) };
  return new ConnectError(
    reported.message,
    CODES[ERRORS[reported.code].rpc],
    undefined,
    [detail],
    error,
  );
}

/** Reports a call that was aborted by its own timeout as DEADLINE_EXCEEDED instead of CANCELLED. */
function withDeadline(error: KQueueyError, signal: AbortSignal): KQueueyError {
  if (error.code !== "CANCELLED" || !signal.aborted) return error;
  const reason: unknown = signal.reason;
  const timedOut = reason instanceof ConnectError && reason.code === Code.DeadlineExceeded;
  if (!timedOut) return error;
  return new KQueueyError("DEADLINE_EXCEEDED", "the call's deadline expired before it completed");
}

/** The maximum length of an error message that comes from the Connect library. */
const MESSAGE_MAX = 1_024;

/** Maps the codes of errors raised by the Connect library to KQueuey error codes. */
const LIBRARY_CODES: Readonly<Record<string, ErrorCode>> = {
  invalid_argument: "MALFORMED_REQUEST",
  resource_exhausted: "REQUEST_TOO_LARGE",
  deadline_exceeded: "DEADLINE_EXCEEDED",
  canceled: "CANCELLED",
  unimplemented: "UNSUPPORTED",
};

const TOO_LARGE = 413;
const SIZE_CODES: ReadonlySet<unknown> = new Set(
  Object.entries(ERRORS).flatMap(([code, { http }]) => (http === TOO_LARGE ? [code] : [])),
);

/** Encodes an error as the JSON body of a Connect error response. */
export function connectErrorJson(error: KQueueyError): Uint8Array {
  return errorBytes(ERRORS[error.code].rpc, error);
}

/**
 * Adds an `ErrorDetail` to an error response that the Connect library produced itself (invalid JSON, invalid protobuf,
 * body too large). It also gives every error about a size the status 413, because the library would choose 400 or 429,
 * and clients retry the latter. Returns undefined if `body` is not a Connect error.
 */
export function addErrorDetail(
  status: number,
  body: Uint8Array,
): { readonly status: number; readonly body: Uint8Array } | undefined {
  const parsed = parseJson(body);
  if (typeof parsed !== "object" || parsed === null || !("code" in parsed)) return undefined;
  if ("details" in parsed) return { status: statusFor(codeIn(parsed.details), status), body };
  const rpc = String(parsed.code);
  // The library echoes the input in its message, which can be a mebibyte long.
  const message = "message" in parsed ? String(parsed.message).slice(0, MESSAGE_MAX) : "";
  // The library reports invalid protobuf as an internal error, but it is a client error.
  if (rpc === "internal" && message.startsWith("parse binary: ")) {
    const error = new KQueueyError(
      "MALFORMED_REQUEST",
      `the request body is not valid protobuf: ${message}`,
    );
    return { status: ERRORS[error.code].http, body: connectErrorJson(error) };
  }
  const code = LIBRARY_CODES[rpc] ?? "INTERNAL";
  return {
    status: statusFor(code, status),
    body: errorBytes(rpc, new KQueueyError(code, message)),
  };
}

function codeIn(details: unknown): unknown {
  const debug =
    Array.isArray(details) && isJsonRecord(details[0]) ? details[0]["debug"] : undefined;
  return isJsonRecord(debug) ? debug["code"] : undefined;
}

function statusFor(code: unknown, libraryStatus: number): number {
  return SIZE_CODES.has(code) ? TOO_LARGE : libraryStatus;
}

function errorBytes(rpc: string, error: KQueueyError): Uint8Array {
  const detail = create(ErrorDetailSchema, errorToDetail(error));
  const value = toBase64(toBinary(ErrorDetailSchema, detail));
  const debug = toJson(ErrorDetailSchema, detail);
  const details = [{ type: ErrorDetailSchema.typeName, value, debug }];
  const { message } = error;
  return new TextEncoder().encode(JSON.stringify({ code: rpc, message, details }));
}

/** Standard base64 without padding, as the Connect protocol specifies. */
function toBase64(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes)).replace(/=+$/, "");
}
