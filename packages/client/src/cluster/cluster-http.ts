/**
 * The admin client's HTTP access to one cluster. The first status response determines the cluster's identity, and every
 * later request names it, so that a node of another cluster rejects the request. An advertised address gets the access
 * key only if it is as secure as the endpoints and has reported that identity.
 */
import { fromJsonString } from "@bufbuild/protobuf";
import {
  CLUSTER_HEADER,
  decodeErrorPayload,
  errorMessage,
  httpError,
  isDowngrade,
  isRecord,
  KQueueyError,
  NO_IDENTITY,
  type NodeStatus,
  type StatusResponse,
  StatusResponseSchema,
} from "@kqueuey/contract";
import { httpUrl, streamUrl, streamUrls } from "../connections/endpoint.ts";
import { type ClusterFetch, reportedIdentity } from "../connections/identity-check.ts";
import { pause, withTimeout } from "./deadline.ts";

/** How long one address may take to report its status or its identity. */
const PROBE_TIMEOUT_MS = 5_000;
/** The head start of the addresses that know a leader and did not fail last. */
const HEAD_START_MS = 200;

/** The settings of `ClusterHttp`. */
export interface ClusterHttpOptions {
  readonly endpoints: readonly string[];
  /** The value of the HTTP `Authorization` header. */
  readonly authorization: string | undefined;
  readonly clusterId?: string | undefined;
  /** Whether the addresses that nodes advertise may be used. */
  readonly discover: boolean;
  readonly fetch: ClusterFetch;
}

/** An address that leads to the cluster, and the status that it reported. */
export interface Contact {
  readonly address: string;
  readonly status: StatusResponse;
}

/** One HTTP request. */
export interface HttpRequest {
  readonly method: string;
  /** The path with its query string. */
  readonly path: string;
  readonly body?: string | undefined;
  readonly signal: AbortSignal;
}

/** Finds a working address of the cluster and sends requests. Every method rejects with a `KQueueyError`. */
export class ClusterHttp {
  /** The HTTP URLs of the configured endpoints. */
  readonly endpoints: readonly string[];
  readonly #options: ClusterHttpOptions;
  /** The most recent status, which lists the members to try when no endpoint responds. */
  #status: StatusResponse | undefined;
  #identity: string | undefined;

  constructor(options: ClusterHttpOptions) {
    this.endpoints = streamUrls(options.endpoints).map(httpUrl);
    this.#options = options;
  }

  /** Returns the address that responds first, so that a stalled node costs no time. `failed` is the last choice. */
  async locate(signal: AbortSignal, failed?: string): Promise<Contact> {
    const first = (addresses: readonly (string | NodeStatus)[]): Promise<Contact> =>
      withTimeout(signal, PROBE_TIMEOUT_MS, (probing) =>
        Promise.any(addresses.map((address) => this.#probe(address, probing, failed))),
      );
    const contact = await first(this.endpoints).catch((error: unknown) => {
      const failure = combined(error);
      if (!failure.retryable) throw failure;
      return first(this.#status?.nodes ?? []).catch(() => Promise.reject(failure));
    });
    this.#status = contact.status;
    this.#identity ??= contact.status.identity;
    return contact;
  }

  /** Returns the HTTP URL that a node advertises, once it is safe to send the access key there. */
  async verifiedAddress(node: NodeStatus, signal: AbortSignal): Promise<string> {
    const { discover, fetch } = this.#options;
    const unusable = (why: string): KQueueyError =>
      new KQueueyError("UNAVAILABLE", `node ${node.id} at ${node.clientUrl} ${why}`, {
        details: { nodeUrl: node.clientUrl },
      });
    const url = streamUrl(node.clientUrl);
    if (url === undefined || !discover) throw unusable("cannot be reached through this endpoint");
    const address = httpUrl(url);
    if (this.endpoints.includes(address)) return address;
    if (isDowngrade(this.endpoints, address))
      throw unusable("does not use https, unlike the endpoint");
    const identity = await withTimeout(signal, PROBE_TIMEOUT_MS, (probing) =>
      reportedIdentity(fetch, address, probing),
    ).catch((error: unknown) => {
      throw unusable(`is unreachable from this machine: ${errorMessage(error)}`);
    });
    if (identity === (this.#identity ?? NO_IDENTITY)) return address;
    throw unusable("leads to another cluster from this machine");
  }

  /** Starts a request. Rejects with UNAVAILABLE if it was certainly not sent, and otherwise with OUTCOME_UNKNOWN. */
  async open(address: string, { method, path, body, signal }: HttpRequest): Promise<Response> {
    const { authorization, fetch } = this.#options;
    const headers = {
      "content-type": "application/json",
      ...(authorization === undefined ? {} : { authorization }),
      ...(this.#identity === undefined ? {} : { [CLUSTER_HEADER]: this.#identity }),
    };
    if (signal.aborted) throw new KQueueyError("UNAVAILABLE", `${address} did not respond in time`);
    try {
      return await fetch(new URL(address + path), { method, headers, body: body ?? null, signal });
    } catch (error) {
      throw noResponse(address, error, signal);
    }
  }

  /** Sends a request and reads the whole response. */
  async send(
    address: string,
    request: HttpRequest,
  ): Promise<{ readonly status: number; readonly text: string }> {
    const response = await this.open(address, request);
    try {
      return { status: response.status, text: await response.text() };
    } catch (error) {
      throw noResponse(address, error, request.signal);
    }
  }

  async #probe(at: string | NodeStatus, signal: AbortSignal, failed?: string): Promise<Contact> {
    const address = typeof at === "string" ? at : await this.verifiedAddress(at, signal);
    const path = "/kqueuey.v1.ClusterService/Status";
    const response = await this.send(address, { method: "POST", path, body: "{}", signal });
    if (response.status !== 200) throw rpcError(response.status, response.text);
    const status = fromJsonString(StatusResponseSchema, response.text, {
      ignoreUnknownFields: true,
    });
    const expected = this.#options.clusterId ?? this.#status?.clusterId ?? status.clusterId;
    if (status.clusterId !== expected) {
      const text = `${address} belongs to cluster ${status.clusterId}, not to ${expected}`;
      throw new KQueueyError("UNAVAILABLE", text);
    }
    if (status.leader === undefined || address === failed) await pause(HEAD_START_MS, signal);
    return { address, status };
  }
}

/** Converts the error response of a native API call, which may also come from a proxy. */
export function rpcError(status: number, text: string): KQueueyError {
  try {
    const body: unknown = JSON.parse(text);
    const details = isRecord(body) ? body["details"] : undefined;
    const detail: unknown = Array.isArray(details) ? details[0] : undefined;
    if (isRecord(detail) && typeof detail["value"] === "string") {
      return decodeErrorPayload(Uint8Array.from(atob(detail["value"]), (c) => c.charCodeAt(0)));
    }
  } catch {
    // The body is not a Connect error, so only the status and the text are known.
  }
  return httpError(status, text);
}

function noResponse(address: string, error: unknown, signal: AbortSignal): KQueueyError {
  if (KQueueyError.is(error) && error.code === "UNAVAILABLE") {
    const text = `${address} is unreachable: ${error.message}`;
    return new KQueueyError("UNAVAILABLE", text, { details: error.details, cause: error });
  }
  const why = signal.aborted ? " in time" : `: ${errorMessage(error)}`;
  return new KQueueyError("OUTCOME_UNKNOWN", `${address} did not respond${why}`, { cause: error });
}

/** Combines the errors of all endpoints. A rejected access key is reported as it is. */
function combined(aggregate: unknown): KQueueyError {
  const causes: readonly unknown[] = aggregate instanceof AggregateError ? aggregate.errors : [];
  const errors = causes.map((cause) => KQueueyError.from(cause));
  const rejection = errors.find(
    ({ code }) => code === "UNAUTHENTICATED" || code === "ACCESS_DENIED",
  );
  if (rejection !== undefined) return rejection;
  const text = `no node of the cluster can be reached (${errors.map(errorMessage).join("; ")})`;
  const isTls = errors.every(({ details }) => details["tls"] === true);
  return new KQueueyError("UNAVAILABLE", text, { details: isTls ? { tls: true } : {} });
}
