/** Calls the native API with plain JSON over HTTP, so that a test does not depend on the client library. */

import { httpRequest } from "./http-request.ts";
import { until } from "./until.ts";

/** The settings of one call. */
export interface CallOptions {
  /** The default is 15 s. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** The CA that signed the node's certificate, if the node uses TLS. */
  readonly ca?: Buffer | undefined;
  /** The caller's credentials, if the cluster requires them. */
  readonly accessKey?: { readonly id: string; readonly secret: string } | undefined;
}

/** The error of a call that did not return status 200. */
export class CallFailure extends Error {
  override readonly name = "CallFailure";
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  /** The KQueuey error code, or "" if the response has none. */
  readonly code: string;
  readonly retryable: boolean;

  constructor(
    message: string,
    details: {
      readonly status: number;
      readonly code: string;
      readonly retryable: boolean;
      readonly cause?: unknown;
    },
  ) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.status = details.status;
    this.code = details.code;
    this.retryable = details.retryable;
  }
}

/** Calls `method` (for example "QueueService/Send") at `url` and returns the decoded JSON response. */
export async function call(
  url: string,
  method: string,
  body: unknown,
  options: CallOptions = {},
): Promise<unknown> {
  const limit = AbortSignal.timeout(options.timeoutMs ?? 15_000);
  const signal = options.signal === undefined ? limit : AbortSignal.any([limit, options.signal]);
  const { accessKey } = options;
  const credentials = accessKey && { authorization: `Bearer ${accessKey.id}:${accessKey.secret}` };
  let status: number;
  let text: string;
  try {
    ({ status, text } = await httpRequest(`${url}/kqueuey.v1.${method}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...credentials },
      body: typeof body === "string" ? body : JSON.stringify(body),
      signal,
      ca: options.ca,
    }));
  } catch (cause) {
    const details = { status: 0, code: "", retryable: true, cause };
    throw new CallFailure(`${method} at ${url} got no response: ${String(cause)}`, details);
  }
  if (status === 200) return JSON.parse(text);
  throw failureOf(`${method} at ${url}`, status, text);
}

/**
 * Works like `call`, but repeats the call after a retryable error, as a client does. A call that is not idempotent must
 * have a request id.
 */
export async function callWithRetries(
  url: string,
  method: string,
  body: unknown,
  options: CallOptions = {},
): Promise<unknown> {
  const outcome = await until(
    () =>
      call(url, method, body, options).then(
        (response) => ({ response }),
        (error: unknown) => {
          if (error instanceof CallFailure && error.retryable) throw error;
          return { error };
        },
      ),
    { what: `a final response to ${method} at ${url}` },
  );
  if ("error" in outcome) throw outcome.error;
  return outcome.response;
}

function failureOf(call: string, status: number, text: string): CallFailure {
  const detail = findDetail(text);
  const code = detail === undefined ? "" : textAt(detail, "code");
  // A proxy responds with 502 when it loses its connection to a node.
  const retryable = detail === undefined ? status === 502 : at(detail, "retryable") === true;
  return new CallFailure(`${call} failed with status ${status}: ${text}`, {
    status,
    code,
    retryable,
  });
}

/** Extracts the JSON form of the `ErrorDetail` from a Connect error. */
function findDetail(text: string): unknown {
  try {
    return listAt(JSON.parse(text), "details")
      .map((detail) => at(detail, "debug"))
      .find((debug) => debug !== undefined);
  } catch {
    return undefined;
  }
}

/** Returns the field `key` of a decoded JSON object, or undefined. */
export function at(value: unknown, key: string): unknown {
  if (typeof value !== "object" || value === null) return undefined;
  return Object.entries(value).find(([name]) => name === key)?.[1];
}

/** Returns a string field, or "" if it is missing, because protobuf JSON omits empty strings. */
export function textAt(value: unknown, key: string): string {
  const found = at(value, key);
  return typeof found === "string" ? found : "";
}

/** Returns a number field, or 0 if it is missing. It accepts strings, which protobuf JSON uses for 64-bit numbers. */
export function numberAt(value: unknown, key: string): number {
  const found = at(value, key);
  return typeof found === "number" || typeof found === "string" ? Number(found) : 0;
}

/** Returns a list field, or an empty list if it is missing. */
export function listAt(value: unknown, key: string): readonly unknown[] {
  const found = at(value, key);
  return Array.isArray(found) ? found : [];
}
