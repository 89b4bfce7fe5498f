/**
 * Sends join requests. A cluster with a private CA is trusted through the `ca.crt` in the joining node's own
 * certificate directories, which `fetch` cannot be told to use. Any other cluster is verified with the default CAs.
 */
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { ServerConfig } from "../config/spec.ts";
import { readSmallFile } from "../host/small-files.ts";

/** The status and body of a response. */
export interface HttpResponse {
  readonly status: number;
  readonly text: string;
}

/** A JSON request body and how to send it. */
export interface RequestOptions {
  /** Null for a GET request. */
  readonly body: string | null;
  /** The PEM files of private CAs to trust. */
  readonly authorities: readonly string[];
  readonly timeoutMs: number;
}

const HEADERS = { "content-type": "application/json" };

/** Returns the `ca.crt` files of the node's certificate directories. */
export function ownAuthorities(
  config: Pick<ServerConfig, "clientTlsDirectory" | "peerTlsDirectory">,
): readonly string[] {
  return [config.clientTlsDirectory, config.peerTlsDirectory].flatMap((directory) =>
    directory === undefined ? [] : (readSmallFile(join(directory, "ca.crt")) ?? []),
  );
}

/** Posts JSON, or gets it if there is no body. Rejects with the underlying network or TLS error. */
export async function requestJson(url: URL, options: RequestOptions): Promise<HttpResponse> {
  if (url.protocol === "https:" && options.authorities.length > 0) {
    try {
      return await requestWithAuthorities(url, options);
    } catch (error) {
      // The address may be a load balancer with a certificate from another CA.
      if (!isCertificateError(error) || codeOf(error) === WRONG_NAME) throw error;
    }
  }
  const { body, timeoutMs } = options;
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await fetch(url, { method: methodFor(body), headers: HEADERS, body, signal });
    return { status: response.status, text: await response.text() };
  } catch (error) {
    throw error instanceof Error && error.cause instanceof Error ? error.cause : error;
  }
}

function methodFor(body: string | null): string {
  return body === null ? "GET" : "POST";
}

const WRONG_NAME = "ERR_TLS_CERT_ALTNAME_INVALID";

/** Returns true if the server's certificate failed verification, which a retry would not change. */
export function isCertificateError(error: unknown): boolean {
  return /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/.test(codeOf(error));
}

function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

function requestWithAuthorities(url: URL, options: RequestOptions): Promise<HttpResponse> {
  const { authorities, body, timeoutMs } = options;
  const signal = AbortSignal.timeout(timeoutMs);
  const settings = {
    method: methodFor(body),
    headers: HEADERS,
    ca: [...authorities],
    agent: false,
    signal,
  };
  return new Promise((resolve, reject) => {
    const call = request(url, settings, (response) => {
      const status = response.statusCode ?? 0;
      text(response).then((content) => resolve({ status, text: content }), reject);
    });
    call.on("error", reject).end(body ?? undefined);
  });
}
