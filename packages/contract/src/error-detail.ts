/** Converts between `KQueueyError` and the schema's `ErrorDetail` message, which both transports use. */
import { create, toBinary } from "@bufbuild/protobuf";
import { decodeMessage } from "./decode-message.ts";
import { isErrorCode, KQueueyError } from "./errors.ts";
import { type ErrorDetail, ErrorDetailSchema } from "./gen/kqueuey/v1/error_pb.ts";

/**
 * Converts `error` to an `ErrorDetail`. `details.retryAfterMs` (a number) and `details.leaderUrl` (a string) are stored
 * in dedicated fields.
 */
export function errorToDetail(error: KQueueyError): ErrorDetail {
  const detail = create(ErrorDetailSchema, {
    code: error.code,
    message: error.message,
    retryable: error.retryable,
  });
  for (const [name, value] of Object.entries(error.details)) {
    if (name === "retryAfterMs" && typeof value === "number") {
      detail.retryAfterMs = value > 0 ? Math.min(Math.ceil(value), 0xffff_ffff) : 0;
    } else if (name === "leaderUrl" && typeof value === "string") {
      detail.leaderUrl = value;
    } else {
      detail.details[name] = String(value);
    }
  }
  return detail;
}

/**
 * Converts `detail` to an error. A code unknown to this version becomes UNAVAILABLE if retryable, otherwise INTERNAL.
 */
export function errorFromDetail(detail: ErrorDetail): KQueueyError {
  const details: Record<string, string | number> = { ...detail.details };
  if (detail.retryAfterMs !== undefined) details["retryAfterMs"] = detail.retryAfterMs;
  if (detail.leaderUrl !== undefined) details["leaderUrl"] = detail.leaderUrl;
  if (isErrorCode(detail.code)) return new KQueueyError(detail.code, detail.message, { details });
  details["code"] = detail.code;
  const code = detail.retryable ? "UNAVAILABLE" : "INTERNAL";
  return new KQueueyError(code, detail.message, { details });
}

/** Encodes `error` as an `ErrorDetail`, for an error frame or for the result of one batch entry. */
export function encodeErrorPayload(error: KQueueyError): Uint8Array {
  return toBinary(ErrorDetailSchema, errorToDetail(error));
}

/** Decodes an `ErrorDetail` from `start` on. Throws MALFORMED_REQUEST. */
export function decodeErrorPayload(bytes: Uint8Array, start = 0): KQueueyError {
  return errorFromDetail(decodeMessage(ErrorDetailSchema, bytes, start));
}
