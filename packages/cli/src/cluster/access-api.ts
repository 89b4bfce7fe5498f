/** HTTP client for the access key API (`/access/…`), which any node serves. */
import { errorMessage, isErrorCode, KQueueyError } from "@kqueuey/contract";
import { targetOf } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";
import { EXIT_CODE } from "../errors/exit-code.ts";
import { renderError } from "../errors/render-error.ts";
import { errorToJson, renderJson } from "../render/json.ts";
import { authHeadersFor, type ClusterOptions, CommandExit } from "./cluster-command.ts";
import { fetchFor, TlsFailure } from "./cluster-fetch.ts";
import { causeOf } from "./fetch-failure.ts";
import { endpointUrl } from "./node-http.ts";

const TIMEOUT_MS = 15_000;
const RETRY_DELAY_MS = 250;

/** A JSON object sent to or returned by the access key API. */
export type AccessResponse = Readonly<Record<string, unknown>>;

interface AccessRequest {
  readonly method: "GET" | "POST" | "DELETE";
  /** The path below `/access/`. */
  readonly path: string;
  readonly body?: AccessResponse;
  /**
   * Set on requests that create a secret: the advice to print if the response is lost. Such a request is not retried
   * after a lost response. If the first attempt succeeded, the retry would fail with a misleading error, such as that
   * the access key already exists.
   */
  readonly lostResponseAdvice?: string;
}

/**
 * Tries the endpoints in turn until one responds or the timeout expires. A request with `lostResponseAdvice` is retried
 * only while it is certain that no node has executed it.
 */
export async function callAccessApi(
  context: CliContext,
  options: ClusterOptions,
  request: AccessRequest,
): Promise<AccessResponse> {
  const { endpoints } = targetOf(context, options);
  const headers = { "content-type": "application/json", ...authHeadersFor(context, options) };
  const timeout = AbortSignal.timeout(options.timeout ?? TIMEOUT_MS);
  const signal = AbortSignal.any([context.signal, timeout]);
  const { method, path, body, lostResponseAdvice } = request;
  const init = { method, headers, signal, ...(body && { body: JSON.stringify(body) }) };
  const send = fetchFor(context, options);
  let lastError: unknown;
  for (;;) {
    let tlsFailures = 0;
    for (const endpoint of endpoints) {
      // Another attempt would only fail with a timeout, which is less informative than the last error.
      if (timeout.aborted && lastError !== undefined) throw lastError;
      context.signal.throwIfAborted();
      const url = endpointUrl(endpoint, `/access/${path}`);
      try {
        return await readResponse(url, send(url, init));
      } catch (error) {
        if (KQueueyError.is(error) && !error.retryable) throw error;
        if (KQueueyError.is(error) && error.details["tls"] === true) tlsFailures += 1;
        if (lostResponseAdvice !== undefined && mayHaveHappened(error)) {
          const text = errorMessage(error);
          const lost = new KQueueyError("OUTCOME_UNKNOWN", `${text}; ${lostResponseAdvice}`);
          if (!context.signal.aborted) throw lost;
          context.err(options.json === true ? renderJson(errorToJson(lost)) : renderError(lost));
          throw new CommandExit(EXIT_CODE.interrupted);
        }
        context.signal.throwIfAborted();
        // Keep the last real error instead of replacing it with the timeout.
        if (!timeout.aborted || lastError === undefined) lastError = error;
      }
    }
    if (timeout.aborted || tlsFailures === endpoints.length) throw lastError;
    await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
  }
}

async function readResponse(url: URL, sent: Promise<Response>): Promise<AccessResponse> {
  const response = await sent.catch((error: unknown) => {
    if (error instanceof TlsFailure) {
      const text = `${url.origin} is unreachable: ${error.message}`;
      throw new KQueueyError("UNAVAILABLE", text, { details: { tls: true } });
    }
    const cause = causeOf(error);
    const mayHaveHappened = !isUnsent(cause);
    const what = mayHaveHappened ? "did not respond" : "is unreachable";
    const text = `${url.origin} ${what}: ${String(cause)}`;
    throw new KQueueyError("UNAVAILABLE", text, { details: { mayHaveHappened } });
  });
  const text = await response.text();
  const json = parse(text);
  if (response.ok && json !== undefined) return json;
  if (response.status === 404) {
    const why = "the node is older than this command: upgrade all nodes first";
    throw new KQueueyError("UNSUPPORTED", `${url.origin} does not support ${url.pathname}: ${why}`);
  }
  const { code, message = text.trim() } = json ?? {};
  const details =
    code === undefined && isProxyStatus(response.status) ? { mayHaveHappened: true } : {};
  throw new KQueueyError(codeOf(code, response.status), String(message), { details });
}

/**
 * Whether the status may come from a proxy that lost the node's response, in which case the request may have been
 * executed. A node itself rejects a request only with 4xx or 503.
 */
function isProxyStatus(status: number): boolean {
  return status < 400 || (status >= 500 && status !== 503);
}

function mayHaveHappened(error: unknown): boolean {
  if (!KQueueyError.is(error)) return true;
  const { code, details } = error;
  if (code === "OUTCOME_UNKNOWN" || code === "DEADLINE_EXCEEDED") return true;
  return details["mayHaveHappened"] === true;
}

/** Whether the request was certainly not sent, because the connection or the TLS handshake failed. */
function isUnsent(cause: unknown): boolean {
  // Connecting to a host with several addresses fails with one error per address.
  if (cause instanceof AggregateError) return true;
  if (!(cause instanceof Error)) return false;
  const { code = "", syscall }: NodeJS.ErrnoException = cause;
  if (syscall === "connect" || syscall === "getaddrinfo") return true;
  return /^UND_ERR_CONNECT|CERT|_SSL_|_TLS_|LEAF_SIGNATURE/.test(code);
}

function codeOf(code: unknown, status: number): KQueueyError["code"] {
  if (typeof code === "string" && isErrorCode(code)) return code;
  return status === 401 ? "UNAUTHENTICATED" : status === 403 ? "ACCESS_DENIED" : "UNAVAILABLE";
}

function parse(text: string): AccessResponse | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? { ...value } : undefined;
  } catch {
    return undefined;
  }
}
