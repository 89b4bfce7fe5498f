/** HTTP client for the access key API (`/access/…`), which any node serves. */
import { isErrorCode, KQueueyError } from "@kqueuey/contract";
import { type ClusterOptions, Finished, identityFor } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { targetOf } from "../contexts/target.ts";
import { renderError } from "../errors.ts";
import { EXIT_CODE } from "../exit-code.ts";
import { causeOf } from "../fetch-failure.ts";
import { errorToJson, renderJson } from "../render/json.ts";

const TIMEOUT_MS = 15_000;
const AGAIN_MS = 250;

/** A JSON object sent to or returned by the access key API. */
export type Answer = Readonly<Record<string, unknown>>;

interface Order {
  readonly method: "GET" | "POST" | "DELETE";
  /** The path below `/access/`. */
  readonly path: string;
  readonly body?: Answer;
  /**
   * For requests that create a secret: the advice to print if the response is lost. Such a request is not retried,
   * because the retry would find authentication enabled or the key already there, and report a misleading rejection.
   */
  readonly ifLost?: string;
}

/**
 * Tries the endpoints in turn until one responds or the timeout expires. A request with `lostResponseAdvice` is retried
 * only while it is certain that no node has executed it.
 */
export async function askAccess(
  context: CliContext,
  options: ClusterOptions,
  order: Order,
): Promise<Answer> {
  const { endpoints } = targetOf(context, options);
  const headers = { "content-type": "application/json", ...identityFor(context, options) };
  const timeout = AbortSignal.timeout(options.timeout ?? TIMEOUT_MS);
  const signal = AbortSignal.any([context.signal, timeout]);
  const { method, path, body, ifLost } = order;
  const init = { method, headers, signal, ...(body && { body: JSON.stringify(body) }) };
  let why: unknown;
  for (;;) {
    for (const endpoint of endpoints) {
      // Another attempt would only fail with a timeout, which says less than the last error.
      if (timeout.aborted && why !== undefined) throw why;
      context.signal.throwIfAborted();
      const url = new URL(`/access/${path}`, withScheme(endpoint));
      try {
        return await ask(url, init);
      } catch (error) {
        if (KQueueyError.is(error) && !error.retryable) throw error;
        if (ifLost !== undefined && mayHaveHappened(error)) {
          const text = error instanceof Error ? error.message : String(error);
          const lost = new KQueueyError("OUTCOME_UNKNOWN", `${text}; ${ifLost}`);
          if (!context.signal.aborted) throw lost;
          context.err(options.json === true ? renderJson(errorToJson(lost)) : renderError(lost));
          throw new Finished(EXIT_CODE.interrupted);
        }
        context.signal.throwIfAborted();
        // Keep the last real error instead of replacing it with the timeout.
        if (!timeout.aborted || why === undefined) why = error;
      }
    }
    if (timeout.aborted) throw why;
    await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
  }
}

function withScheme(endpoint: string): string {
  return /^https?:\/\//.test(endpoint) ? endpoint : `http://${endpoint}`;
}

async function ask(url: URL, init: RequestInit): Promise<Answer> {
  const response = await fetch(url, init).catch((error: unknown) => {
    const cause = causeOf(error);
    const mayHaveHappened = !isUnsent(cause);
    const what = mayHaveHappened ? "gave no answer" : "cannot be reached";
    const text = `${url.origin} ${what}: ${String(cause)}`;
    throw new KQueueyError("UNAVAILABLE", text, { details: { mayHaveHappened } });
  });
  const text = await response.text();
  const answer = parse(text);
  if (response.ok && answer !== undefined) return answer;
  if (response.status === 404) {
    const why = "its program is older than this command: update all nodes first";
    throw new KQueueyError("UNSUPPORTED", `${url.origin} does not know ${url.pathname}: ${why}`);
  }
  const { code, message = text.trim() } = answer ?? {};
  const details = code === undefined && isOfProxy(response.status) ? { mayHaveHappened: true } : {};
  throw new KQueueyError(codeOf(code, response.status), String(message), { details });
}

/**
 * Whether the status may come from a proxy that lost the node's response. A node itself rejects a request with 4xx or
 * 503.
 */
function isOfProxy(status: number): boolean {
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

function parse(text: string): Answer | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? { ...value } : undefined;
  } catch {
    return undefined;
  }
}
