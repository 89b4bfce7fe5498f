/**
 * Reads the monitoring endpoints of a given node for commands like `doctor`, at the node's advertised address or through
 * one of the user's endpoints. An advertised address is used only if it is as secure as the endpoints, and it gets the
 * access key only after it has reported the cluster's identity.
 */
import type { ClusterStatus } from "@kqueuey/client";
import { type ClusterFetch, clusterFetch } from "@kqueuey/client/internal";
import { CLUSTER_HEADER, isDowngrade, isRecord, NO_IDENTITY, NODE_HEADER } from "@kqueuey/contract";
import { caOf } from "../contexts/ca-file.ts";
import { namesMember } from "../contexts/learn-members.ts";
import { type TargetOptions, targetOf } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";
import { authHeadersFor } from "./cluster-command.ts";

/** The path that needs no access key, and whose response names the node's cluster. */
const HEALTH_PATH = "/healthz";

const OTHER_CLUSTER = "the address leads to another cluster";

/** A node's address has responded with the identity of another cluster. */
export class OtherClusterError extends Error {}

/** A node as the cluster status reports it. */
export type NodeAddress = Pick<ClusterStatus["nodes"][number], "id" | "clientUrl">;

/** One GET request. */
export interface NodeRequest {
  readonly path: string;
  readonly signal: AbortSignal;
}

/** HTTP access to the nodes of the cluster whose status is given. */
export class NodeHttp {
  /** True if no endpoint is an address that a node advertises, as with a load balancer or a port-forward. */
  readonly isProxied: boolean;
  readonly #endpoints: readonly string[];
  readonly #authHeaders: Readonly<Record<string, string>>;
  readonly #send: ClusterFetch;
  readonly #identity: string | undefined;

  constructor(context: CliContext, options: TargetOptions, status: ClusterStatus) {
    this.#endpoints = targetOf(context, options).endpoints;
    this.isProxied = !namesMember(this.#endpoints, status.nodes);
    this.#authHeaders = authHeadersFor(context, options);
    this.#send = clusterFetch(caOf(context, options));
    this.#identity = status.identity;
  }

  /** Sends a request through an endpoint. Returns undefined if the endpoint could not get the node's response. */
  async forward(
    { id }: NodeAddress,
    { path, signal }: NodeRequest,
  ): Promise<{ readonly status: number; readonly text: string } | undefined> {
    const endpoint = await this.#liveEndpoint(signal);
    const url = urlAt(endpoint, `${path}${path.includes("?") ? "&" : "?"}node=${id}`);
    const response = await this.#send(url, { headers: this.#authHeaders, signal });
    const { status, headers } = response;
    const text = await response.text();
    // A response without the header comes from a proxy, or says that the endpoint could not reach the node.
    const isServed = headers.has(NODE_HEADER) || status === 401 || status === 403;
    return isServed ? { status, text } : undefined;
  }

  /** Starts a request to a node's advertised address. Throws if the address does not lead there securely. */
  async fetchAdvertised(
    { clientUrl }: NodeAddress,
    { path, signal }: NodeRequest,
  ): Promise<Response> {
    if (isDowngrade(this.#endpoints, clientUrl)) {
      throw new Error("it does not use https, unlike the endpoint");
    }
    const url = urlAt(clientUrl, path);
    if (path === HEALTH_PATH) return this.#health(clientUrl, signal);
    if (this.#identity !== undefined) await (await this.#health(clientUrl, signal)).body?.cancel();
    return this.#send(url, { headers: this.#authHeaders, signal });
  }

  /** Returns the checksums of a node's key file by key name, unless the node is down or withholds them. */
  async keyFile(node: NodeAddress, signal: AbortSignal): Promise<Map<string, unknown> | undefined> {
    const body: unknown = await this.forward(node, { path: "/clusterz?keyFile", signal })
      .then((response) => response && JSON.parse(response.text))
      .catch(() => undefined);
    const keys = isRecord(body) ? body["keyFile"] : undefined;
    return isRecord(keys) ? new Map(Object.entries(keys)) : undefined;
  }

  /** Tries other credentials at every endpoint, and returns the HTTP statuses of those that respond. */
  async tryCredentials(authorization: string, signal: AbortSignal): Promise<readonly number[]> {
    const attempts = this.#endpoints.map(async (endpoint) => {
      await (await this.#health(endpoint, signal)).arrayBuffer();
      const request = { headers: { authorization }, signal };
      const response = await this.#send(urlAt(endpoint, "/metrics?queues=0"), request);
      await response.arrayBuffer();
      return response.status;
    });
    return (await Promise.all(attempts.map((attempt) => attempt.catch(() => [])))).flat();
  }

  async #health(address: string, signal: AbortSignal): Promise<Response> {
    const response = await this.#send(urlAt(address, HEALTH_PATH), { headers: {}, signal });
    // The error page of a proxy reports no identity.
    const reported = response.headers.get(CLUSTER_HEADER);
    if (reported === null || reported === (this.#identity ?? reported)) return response;
    await response.body?.cancel();
    if (reported === NO_IDENTITY) throw new Error(OTHER_CLUSTER);
    throw new OtherClusterError(OTHER_CLUSTER);
  }

  /** Returns the endpoint that responds first, so that a stalled node does not use up the timeout. */
  async #liveEndpoint(signal: AbortSignal): Promise<string> {
    const [first = ""] = this.#endpoints;
    if (this.#endpoints.length === 1) return first;
    const found = new AbortController();
    const probing = AbortSignal.any([signal, found.signal]);
    const probes = this.#endpoints.map(async (endpoint) => {
      await (await this.#health(endpoint, probing)).arrayBuffer();
      return endpoint;
    });
    const live = await Promise.any(probes).catch(() => first);
    found.abort();
    return live;
  }
}

/** Returns the URL of `path` at an address, which is a URL or `host:port` and may have a path prefix. */
function urlAt(address: string, path: string): URL {
  const base = /^https?:\/\//.test(address) ? address : `http://${address}`;
  return new URL(base.replace(/\/+$/, "") + path);
}
