/**
 * Prepares a request for the Connect library, which limits only the number of bytes and then builds an object for every
 * value. The body is read within the shared budget, decompressed and checked here, so the library only ever decodes one
 * uncompressed message of bounded complexity. Errors are thrown while the library reads the body, so that it reports
 * them in the caller's protocol.
 */

import { gunzipSync } from "node:zlib";
import type { DescMethod } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import {
  checkMessage,
  descriptorOf,
  KQueueyError,
  REQUEST_OBJECTS_MAX,
  requestTooComplex,
} from "@kqueuey/contract";
import type { Upload } from "../../http/body-budget.ts";
import { hasTooManyValues, JSON_VALUES_MAX } from "../../http/json-size.ts";
import type { NodeRequest } from "../../http/node-types.ts";
import type { OnRefusal } from "../../observe/recent-refusals.ts";
import { toConnectError } from "./connect-errors.ts";

/** A request whose body has not been read yet. */
export interface UnreadRequest {
  readonly request: NodeRequest;
  readonly method: DescMethod;
  readonly upload: Upload;
  readonly bodyBytesMax: number;
  readonly onRefusal?: OnRefusal | undefined;
  /** If set, the call fails with this error, and its body is not read. */
  readonly refusal?: KQueueyError | undefined;
}

/** In gRPC and in Connect streams, a message is preceded by one byte of flags and four bytes of length. */
const ENVELOPE_BYTES = 5;
/** Matches the content types that use envelopes. */
export const ENVELOPED_TYPE: RegExp = /^application\/(?:grpc|connect\+)/i;
const COMPRESSED_FLAG = 1;

const BATCH_METHOD_NAMES = [
  "send",
  "publish",
  "tombstone",
  "extend",
  "release",
  "complete",
  "completeBatch",
  "importMessages",
] as const;
const BATCH_METHODS: ReadonlySet<DescMethod> = new Set(BATCH_METHOD_NAMES.map(descriptorOf));
/**
 * The maximum size of a JSON request that is not a batch. Such requests can have 64-bit integers, and the time to parse
 * one grows faster than the number of its digits.
 */
const SMALL_JSON_BYTES_MAX = 262_144;

/** A longer timeout is shortened to this one, because timers cannot represent every timeout that a client can state. */
const CALL_TIMEOUT_MS_MAX = 86_400_000;
const GRPC_UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1 };

/** Shortens the timeout in the request's headers to `CALL_TIMEOUT_MS_MAX`. */
export function capTimeout(header: Headers): void {
  if (Number(header.get("connect-timeout-ms")) > CALL_TIMEOUT_MS_MAX) {
    header.set("connect-timeout-ms", String(CALL_TIMEOUT_MS_MAX));
  }
  const grpc = header.get("grpc-timeout");
  if (grpc === null) return;
  if (Number(grpc.slice(0, -1)) * (GRPC_UNIT_MS[grpc.slice(-1)] ?? 0) > CALL_TIMEOUT_MS_MAX) {
    header.set("grpc-timeout", `${CALL_TIMEOUT_MS_MAX}m`);
  }
}

/** Returns the checked, uncompressed body, and changes `header` to describe it. */
export function checkedBody(unread: UnreadRequest, header: Headers): AsyncIterable<Uint8Array> {
  const type = header.get("content-type") ?? "";
  const isEnveloped = ENVELOPED_TYPE.test(type);
  const envelopeEncoding = /grpc/i.test(type) ? "grpc-encoding" : "connect-content-encoding";
  const isGzip = header.get(isEnveloped ? envelopeEncoding : "content-encoding") === "gzip";
  if (isGzip && !isEnveloped) {
    header.delete("content-encoding");
    header.delete("content-length");
    if (!header.has("accept-encoding")) header.set("accept-encoding", "gzip");
  }
  return readChecked(unread, { isEnveloped, isGzip, isJson: /json/i.test(type) });
}

interface BodyFormat {
  readonly isEnveloped: boolean;
  readonly isGzip: boolean;
  readonly isJson: boolean;
}

async function* readChecked(unread: UnreadRequest, format: BodyFormat): AsyncGenerator<Uint8Array> {
  try {
    if (unread.refusal !== undefined) throw unread.refusal;
    const body = await readAll(unread, format.isEnveloped ? ENVELOPE_BYTES : 0);
    if (!format.isEnveloped) {
      yield checked(unread, format.isGzip ? decompress(unread, body) : body, format);
    } else if (body.length > 0) {
      const message = checked(unread, openEnvelope(unread, body, format), format);
      const envelope = Buffer.alloc(ENVELOPE_BYTES);
      envelope.writeUInt32BE(message.length, 1);
      yield envelope;
      yield message;
    }
  } catch (error) {
    unread.upload.release();
    throw KQueueyError.is(error) ? toConnectError(error, new AbortController().signal) : error;
  }
}

async function readAll(unread: UnreadRequest, overheadBytes: number): Promise<Uint8Array> {
  const { request, upload, bodyBytesMax } = unread;
  // Otherwise the budget could run out first, and the client would retry a request that can never succeed.
  if (Number(request.headers["content-length"]) > bodyBytesMax + overheadBytes)
    throw tooLarge(bodyBytesMax);
  let bytes = 0;
  // Iterating over the request directly would destroy it and its socket if the loop exits early.
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    if (!(chunk instanceof Uint8Array)) continue;
    bytes += chunk.length;
    if (bytes > bodyBytesMax + overheadBytes) throw tooLarge(bodyBytesMax);
    if (!upload.add(chunk)) throw throttle(unread);
  }
  const body = upload.finish();
  if (body === undefined) throw throttle(unread);
  return body;
}

/** Returns the message in `body`. Every method takes exactly one. */
function openEnvelope(unread: UnreadRequest, body: Uint8Array, format: BodyFormat): Uint8Array {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const length = body.length < ENVELOPE_BYTES ? 0 : view.getUint32(1);
  if (length > unread.bodyBytesMax) throw tooLarge(unread.bodyBytesMax);
  if (body.length !== ENVELOPE_BYTES + length) {
    throw malformed("the request body must contain exactly one complete message");
  }
  const message = body.subarray(ENVELOPE_BYTES);
  if (body[0] === 0) return message;
  if (body[0] === COMPRESSED_FLAG && format.isGzip) return decompress(unread, message);
  throw malformed(
    `the message has the flags ${body[0]}, which do not match the request's encoding`,
  );
}

/**
 * Decompresses synchronously, so that only one result at a time is not yet charged to the budget, and the thread pool
 * stays free for the write-ahead log.
 */
function decompress(unread: UnreadRequest, bytes: Uint8Array): Uint8Array {
  const { upload, bodyBytesMax } = unread;
  if (bytes.length === 0) return bytes;
  let message: Uint8Array;
  try {
    message = gunzipSync(bytes, { maxOutputLength: bodyBytesMax });
  } catch (error) {
    if (error instanceof RangeError) throw tooLarge(bodyBytesMax);
    throw malformed("the request body is not a complete gzip stream");
  }
  if (!upload.charge(message.length)) throw throttle(unread);
  return message;
}

function checked({ method }: UnreadRequest, message: Uint8Array, format: BodyFormat): Uint8Array {
  if (!format.isJson) {
    checkMessage(method.input, message);
  } else if (message.length > SMALL_JSON_BYTES_MAX && !BATCH_METHODS.has(method)) {
    throw tooLarge(SMALL_JSON_BYTES_MAX);
  } else if (hasTooManyValues(message, REQUEST_OBJECTS_MAX)) {
    throw requestTooComplex(
      `${JSON_VALUES_MAX} values or ${REQUEST_OBJECTS_MAX} objects, or an oversized object, name or number`,
    );
  }
  return message;
}

/** Uses the library's code for an oversized message, so that the status does not depend on which check finds it. */
function tooLarge(bytesMax: number): ConnectError {
  return new ConnectError(`the request is larger than ${bytesMax} bytes`, Code.ResourceExhausted);
}

function malformed(reason: string): KQueueyError {
  return new KQueueyError("MALFORMED_REQUEST", reason);
}

/** Reports that the budget has no room for the request, and returns the error for the caller. */
function throttle({ onRefusal }: UnreadRequest): KQueueyError {
  const error = new KQueueyError("THROTTLED", "too many request bytes are in flight; retry later", {
    details: { retryAfterMs: 100 },
  });
  onRefusal?.(error);
  return error;
}
