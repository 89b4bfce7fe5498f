/**
 * Sends HTTP requests to the nodes with the CA that the user selected. Node's `fetch` has no option for a CA, so such
 * requests use `node:https`. Redirects are never followed, because they could lead to http or to another cluster.
 */
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { errorMessage, KQueueyError } from "@kqueuey/contract";
import type { ClusterFetch } from "./identity-check.ts";
import { explainTlsFailure, TLS_REQUIRED } from "./tls-failure.ts";

/** As in `fetch`, a request fails if the connection is silent for this long. */
const IDLE_TIMEOUT_MS = 300_000;
/** The statuses for which a `Response` must not have a body. */
const BODILESS_STATUSES: ReadonlySet<number> = new Set([204, 205, 304]);
/** The status with which a TLS port rejects a plaintext request. */
const UPGRADE_REQUIRED = 426;

/** Returns a function that sends HTTP requests to nodes. With the PEM text `ca`, it trusts only those CAs. */
export function clusterFetch(ca?: string): ClusterFetch {
  return async (url, init) => {
    try {
      if (ca !== undefined && url.protocol === "https:") return await fetchTrusting(ca, url, init);
      const response = await fetch(url, { ...init, redirect: "manual" });
      if (response.status !== UPGRADE_REQUIRED || url.protocol === "https:") return response;
      await response.body?.cancel();
    } catch (error) {
      // The message of an error from `fetch` is only "fetch failed".
      const cause = error instanceof Error ? (error.cause ?? error) : error;
      const tls = await explainTlsFailure(url.href, cause);
      if (tls !== undefined) throw new KQueueyError("UNAVAILABLE", tls, { details: { tls: true } });
      const causes: readonly unknown[] = cause instanceof AggregateError ? cause.errors : [cause];
      const code = causes.every(isConnectFailure) ? "UNAVAILABLE" : "OUTCOME_UNKNOWN";
      throw new KQueueyError(code, causes.map(errorMessage).join(", "), { cause });
    }
    throw new KQueueyError("UNAVAILABLE", TLS_REQUIRED, { details: { tls: true } });
  };
}

function isConnectFailure(cause: unknown): boolean {
  if (!(cause instanceof Error)) return false;
  const { code = "", syscall }: NodeJS.ErrnoException = cause;
  if (syscall === "connect" || syscall === "getaddrinfo") return true;
  // The errors of Deno's `fetch` have no code.
  return /^UND_ERR_CONNECT|_TLS_/.test(code) || cause.message.includes("client error (Connect)");
}

async function fetchTrusting(
  ca: string,
  url: URL,
  init: Parameters<ClusterFetch>[1],
): Promise<Response> {
  const { method = "GET", headers, body, signal } = init;
  const incoming = await new Promise<IncomingMessage>((resolve, reject) => {
    // A partial chain lets `ca` be an intermediate CA.
    const trust = { ca, allowPartialTrustChain: true };
    const outgoing = request(
      url,
      { method, headers, signal, timeout: IDLE_TIMEOUT_MS, ...trust },
      resolve,
    );
    outgoing.on("timeout", () => outgoing.destroy(new Error("the connection timed out")));
    outgoing.on("error", reject).end(body ?? undefined);
  });
  const { statusCode: status = 0, headersDistinct } = incoming;
  const received = new Headers();
  for (const [name, values = []] of Object.entries(headersDistinct)) {
    for (const value of values) received.append(name, value);
  }
  if (!BODILESS_STATUSES.has(status))
    return new Response(bodyOf(incoming), { status, headers: received });
  incoming.resume();
  return new Response(null, { status, headers: received });
}

/**
 * Returns a body whose cancellation closes the connection. The stream that `Response` makes from an iterable does not
 * do that before its first read, and the open connection would keep the process alive.
 */
function bodyOf(incoming: IncomingMessage): ReadableStream<Uint8Array> {
  const chunks: AsyncIterator<Uint8Array> = incoming[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const chunk = await chunks.next();
      if (chunk.done === true) controller.close();
      else controller.enqueue(chunk.value);
    },
    cancel: () => void incoming.destroy(),
  });
}
