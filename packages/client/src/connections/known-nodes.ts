/**
 * The nodes that a pool knows: the configured endpoints, and the addresses that nodes have advertised. An advertised
 * address is added only if it is as secure as the endpoints.
 */

import { isDowngrade } from "@kqueuey/contract";
import type { Connection } from "./connection.ts";
import { streamUrl } from "./endpoint.ts";

/** The maximum number of known nodes, configured or discovered. */
const NODES_MAX = 64;
/** One address of a node, and the state of the connection to it. */
export interface KnownNode {
  readonly url: string;
  connection: Connection | undefined;
  failures: number;
  /** The number of liveness checks for which an unused connection stays open, because a call has wanted this node. */
  graceChecks: number;
  /** Whether an established connection has failed, and the node has not responded since. */
  wasLost: boolean;
  cancelRetry: (() => void) | undefined;
  /** Why the last connection attempt failed. */
  reason: string;
  /** Whether the node is reachable but requires a valid access key. */
  requiresAccessKey: boolean;
  /** Set if this URL is an alias of a node that is already connected. */
  sameAs: KnownNode | undefined;
  /** Whether the URL is one of the client's endpoints, as opposed to an address that a node advertised. */
  readonly isConfigured: boolean;
  /** Whether the URL has ever led to the cluster that the pool was using. */
  wasAccepted: boolean;
  /** Whether the latest connection led to another cluster. */
  isForeign: boolean;
}

/** The nodes of one pool, in the order in which it learned of them. */
export class KnownNodes {
  readonly #nodes = new Map<string, KnownNode>();
  readonly #endpoints: readonly string[];
  readonly #mayDiscover: boolean;

  constructor(endpoints: readonly string[], mayDiscover: boolean) {
    this.#endpoints = endpoints;
    this.#mayDiscover = mayDiscover;
    for (const url of endpoints) this.#add(url);
  }

  get size(): number {
    return this.#nodes.size;
  }

  values(): Iterable<KnownNode> {
    return this.#nodes.values();
  }

  /** Returns the node at a URL or, if the URL is an alias, the node that has the connection. */
  find(url: string | undefined): KnownNode | undefined {
    if (url === undefined) return undefined;
    const node = this.#nodes.get(url);
    return node?.sameAs ?? node;
  }

  usable(): Connection[] {
    return [...this.#nodes.values()].flatMap(({ connection }) =>
      connection?.usable === true ? [connection] : [],
    );
  }

  /** Finds another URL of the same node, such as localhost and its IP address. One connection is enough. */
  findAlias(node: KnownNode, connection: Connection): KnownNode | undefined {
    for (const other of this.#nodes.values()) {
      if (other === node || other.connection?.usable !== true) continue;
      if (connection.nodeId !== 0 && other.connection.nodeId === connection.nodeId) return other;
    }
    return undefined;
  }

  /** Returns the node at an advertised address, and adds it if it is new and the pool may use it. */
  discover(clientUrl: string): KnownNode | undefined {
    const url = streamUrl(clientUrl);
    if (url === undefined) return undefined;
    const known = this.#nodes.get(url);
    if (known !== undefined) return known;
    if (!this.#mayDiscover || isDowngrade(this.#endpoints, url)) return undefined;
    if (this.#nodes.size >= NODES_MAX && !this.#evictUnreachable()) return undefined;
    return this.#add(url);
  }

  /** Adds the members that a node reports. If its list is complete, unconnected nodes that it omits are forgotten. */
  learnMembers({ memberUrls }: Connection): void {
    const members = new Set(memberUrls.map((url) => this.discover(url)));
    if (memberUrls.length === 0 || memberUrls.includes("")) return;
    for (const node of this.#nodes.values()) {
      if (node.isConfigured || node.connection !== undefined || members.has(node)) continue;
      node.cancelRetry?.();
      this.#nodes.delete(node.url);
    }
  }

  #add(url: string): KnownNode {
    const known = this.#nodes.get(url);
    if (known !== undefined) return known;
    const node: KnownNode = {
      url,
      connection: undefined,
      failures: 0,
      graceChecks: 0,
      wasLost: false,
      cancelRetry: undefined,
      reason: "",
      requiresAccessKey: false,
      sameAs: undefined,
      isConfigured: this.#endpoints.includes(url),
      wasAccepted: false,
      isForeign: false,
    };
    this.#nodes.set(url, node);
    return node;
  }

  /**
   * Removes one unreachable node that was discovered rather than configured, because it has probably been replaced.
   * Returns false if there is no such node.
   */
  #evictUnreachable(): boolean {
    for (const node of this.#nodes.values()) {
      const isGone = node.connection === undefined && node.failures > 0;
      if (!isGone || node.isConfigured) continue;
      node.cancelRetry?.();
      this.#nodes.delete(node.url);
      return true;
    }
    return false;
  }
}

/** Whether the pool has no connection to the node, and may open one as soon as it needs it. */
export function isStandby({ connection, cancelRetry, sameAs }: KnownNode): boolean {
  return connection === undefined && cancelRetry === undefined && sameAs === undefined;
}

/** Whether the address may get the client's credentials without a further check of its cluster. */
export function isTrusted({ isForeign, isConfigured, wasAccepted }: KnownNode): boolean {
  return !isForeign && (isConfigured || wasAccepted);
}
