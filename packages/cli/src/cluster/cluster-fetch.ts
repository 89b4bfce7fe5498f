/**
 * Sends HTTP requests to the nodes with the CA that the user selected. Node's `fetch` has no option for a CA, so such
 * requests use `node:https`. Redirects are never followed, because they could lead to http or to another cluster.
 */
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { explainTlsFailure } from "@kqueuey/client";
import { caOf } from "../contexts/ca-file.ts";
import type { TargetOptions } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";
import { causeOf } from "./fetch-failure.ts";

/** As in `fetch`, a request fails if the connection is silent for this long. */
const IDLE_TIMEOUT_MS = 300_000;
/** The statuses for which a `Response` must not have a body. */
const BODILESS_STATUSES: ReadonlySet<number> = new Set([204, 205, 304]);

/** The parts of `RequestInit` that commands use. */
export interface ClusterRequest {
  readonly method?: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | null;
  readonly signal: AbortSignal;
}

/** Like `fetch`, but it throws a `TlsFailure` if TLS is the reason why the request failed. */
export type ClusterFetch = (url: URL, init: ClusterRequest) => Promise<Response>;

/** A request failed because of TLS. The node did not process it, and a retry would fail too. */
export class TlsFailure extends Error {
  override readonly name = "TlsFailure";

  override toString(): string {
    return this.message;
  }
}

/** Returns the function with which a command sends requests to its cluster. */
export function fetchFor(context: CliContext, options: TargetOptions): ClusterFetch {
  const ca = caOf(context, options);
  return async (url, init) => {
    try {
      if (ca !== undefined && url.protocol === "https:") return await fetchTrusting(ca, url, init);
      return await fetch(url, { ...init, redirect: "manual" });
    } catch (error) {
      const why = await explainTlsFailure(url.href, causeOf(error));
      throw why === undefined ? error : new TlsFailure(why);
    }
  };
}

async function fetchTrusting(ca: string, url: URL, init: ClusterRequest): Promise<Response> {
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
  if (!BODILESS_STATUSES.has(status)) return new Response(incoming, { status, headers: received });
  incoming.resume();
  return new Response(null, { status, headers: received });
}
