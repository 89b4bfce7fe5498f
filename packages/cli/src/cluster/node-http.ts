/**
 * Sends administration requests to a given node of the cluster. A request goes to one of the user's endpoints, which
 * forwards it. The node's advertised address is the fallback, for nodes of versions that cannot forward. That address
 * is used only if it is as secure as the endpoints, and the request then names the cluster for which it is meant.
 */
import type { ClusterStatus } from "@kqueuey/client";
import { CLUSTER_HEADER, isDowngrade, NODE_HEADER } from "@kqueuey/contract";
import { type TargetOptions, targetOf } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";
import { authHeadersFor } from "./cluster-command.ts";
import { type ClusterFetch, fetchFor } from "./cluster-fetch.ts";
import { causeOf } from "./fetch-failure.ts";

/** The status with which a node rejects a request that is meant for the leader or for another cluster. */
export const MISDIRECTED_STATUS = 421;

/** A node as the cluster status reports it. */
export type NodeAddress = Pick<ClusterStatus["nodes"][number], "id" | "clientUrl">;

/** One HTTP request. It has a JSON body if `json` is set. */
export interface NodeRequest {
  readonly path: string;
  readonly method?: "GET" | "POST";
  readonly json?: unknown;
  readonly signal: AbortSignal;
}

/** A complete response. */
export interface NodeResponse {
  readonly url: URL;
  readonly status: number;
  readonly text: string;
}

/** No response arrived from an address. The message is the reason. */
export class NoResponse extends Error {
  override readonly name = "NoResponse";
  /** The address that was tried. */
  readonly address: string;

  constructor(address: string, reason: string) {
    super(reason);
    this.address = address;
  }
}

/** HTTP access to the nodes of the cluster whose status is given. */
export class NodeHttp {
  /** The endpoints that the user selected. */
  readonly endpoints: readonly string[];
  readonly #authHeaders: Readonly<Record<string, string>>;
  readonly #send: ClusterFetch;
  readonly #identity: string | undefined;

  constructor(context: CliContext, options: TargetOptions, status: ClusterStatus) {
    this.endpoints = targetOf(context, options).endpoints;
    this.#authHeaders = authHeadersFor(context, options);
    this.#send = fetchFor(context, options);
    this.#identity = status.identity;
  }

  /**
   * Returns the node's response, by whichever way reaches it. Throws `NoResponse`. The request may be sent twice.
   * `isLeaderOnly` is for routes that other nodes reject, so that any other response must be the leader's.
   */
  async request(
    node: NodeAddress,
    request: NodeRequest,
    isLeaderOnly = false,
  ): Promise<NodeResponse> {
    const forwarded = await this.forward(node, request, isLeaderOnly).catch((error: unknown) => {
      if (request.signal.aborted) throw error;
    });
    return forwarded ?? read(node.clientUrl, request, await this.fetchAdvertised(node, request));
  }

  /** Sends a request through an endpoint. Returns undefined if the endpoint could not get the node's response. */
  async forward(
    { id }: NodeAddress,
    request: NodeRequest,
    isLeaderOnly = false,
  ): Promise<NodeResponse | undefined> {
    const endpoint = await this.#liveEndpoint(request.signal);
    const separator = request.path.includes("?") ? "&" : "?";
    const path = isLeaderOnly ? request.path : `${request.path}${separator}node=${id}`;
    const response = await this.fetchEndpoint(endpoint, { ...request, path });
    const result = await read(endpoint, request, response);
    const { status } = response;
    if (response.headers.has(NODE_HEADER) || status === 401 || status === 403) return result;
    // An older node sets no header, and ignores the `node` parameter.
    return isLeaderOnly && status < 500 && status !== MISDIRECTED_STATUS ? result : undefined;
  }

  /** Starts a request to one of the user's endpoints. Throws `NoResponse`. */
  fetchEndpoint(endpoint: string, request: NodeRequest): Promise<Response> {
    return this.#fetch(endpoint, request, {});
  }

  /** Starts a request to a node's advertised address. Throws `NoResponse` if it does not lead there securely. */
  async fetchAdvertised({ clientUrl }: NodeAddress, request: NodeRequest): Promise<Response> {
    if (isDowngrade(this.endpoints, clientUrl)) {
      throw new NoResponse(clientUrl, "it does not use https, unlike the endpoint");
    }
    const identity = this.#identity;
    if (identity === undefined) return this.#fetch(clientUrl, request, {});
    const response = await this.#fetch(clientUrl, request, { [CLUSTER_HEADER]: identity });
    if (response.status !== MISDIRECTED_STATUS) return response;
    await response.body?.cancel();
    throw new NoResponse(clientUrl, "the address leads to another cluster or another node");
  }

  /** Returns the endpoint that responds first, so that a stalled node does not use up the timeout. */
  async #liveEndpoint(signal: AbortSignal): Promise<string> {
    const [first = ""] = this.endpoints;
    if (this.endpoints.length === 1) return first;
    const found = new AbortController();
    const request = { path: "/healthz", signal: AbortSignal.any([signal, found.signal]) };
    const probes = this.endpoints.map(async (endpoint) => {
      await read(endpoint, request, await this.fetchEndpoint(endpoint, request));
      return endpoint;
    });
    const live = await Promise.any(probes).catch(() => first);
    found.abort();
    return live;
  }

  async #fetch(
    address: string,
    { path, json, signal, method = json === undefined ? "GET" : "POST" }: NodeRequest,
    extraHeaders: Readonly<Record<string, string>>,
  ): Promise<Response> {
    const headers = { "content-type": "application/json", ...this.#authHeaders, ...extraHeaders };
    const body = json === undefined ? null : JSON.stringify(json);
    try {
      return await this.#send(endpointUrl(address, path), { method, headers, body, signal });
    } catch (error) {
      throw new NoResponse(address, String(causeOf(error)));
    }
  }
}

/** Returns the URL of `path` at an address, which is a URL or `host:port`. */
export function endpointUrl(address: string, path: string): URL {
  return new URL(path, /^https?:\/\//.test(address) ? address : `http://${address}`);
}

async function read(
  address: string,
  { path }: NodeRequest,
  response: Response,
): Promise<NodeResponse> {
  try {
    return {
      url: endpointUrl(address, path),
      status: response.status,
      text: await response.text(),
    };
  } catch (error) {
    throw new NoResponse(address, String(causeOf(error)));
  }
}
