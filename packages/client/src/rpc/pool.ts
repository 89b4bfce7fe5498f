/**
 * The connection pool: one connection per known node, opened on first use and reopened with backoff. A call goes to the
 * leader if the pool knows it from an earlier response. Otherwise the call goes to any node, which forwards it to the
 * leader.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Transport } from "../api/transport.ts";
import { Connection } from "./connection.ts";
import { streamUrl } from "./endpoint.ts";

/** The bounds of the backoff between connection attempts. */
const RECONNECT_FIRST_MS = 100;
const RECONNECT_MAX_MS = 5_000;
/** The maximum number of known nodes, configured or discovered. */
const NODES_MAX = 64;
/** The maximum number of queues whose leader is cached. A full cache is cleared. */
const LEADERS_MAX = 10_000;

/** The settings of a connection pool. */
export interface PoolConfig {
  /** The WebSocket URLs of the configured endpoints. */
  readonly urls: readonly string[];
  readonly clientName: string;
  readonly clusterId: string | undefined;
  readonly discover: boolean;
  /** The value of the HTTP `Authorization` header. */
  readonly authorization: string | undefined;
}

interface Node {
  readonly url: string;
  connection: Connection | undefined;
  failures: number;
  /** The earliest time of the next connection attempt. */
  retryAtMs: number;
  cancelRetry: (() => void) | undefined;
  /** Why the last connection attempt failed. */
  reason: string;
  /** Whether the node is reachable but requires a valid access key. */
  requiresAccessKey: boolean;
  /** Set if this URL is an alias of a node that is already connected. */
  sameAs: Node | undefined;
}

/** Holds the connections to a cluster and routes calls to leaders. */
export class Pool {
  readonly #config: PoolConfig;
  readonly #transport: Transport;
  readonly #nodes = new Map<string, Node>();
  readonly #leaderOfQueue = new Map<string, string>();
  readonly #waiting = new Set<() => void>();
  #leader: string | undefined;
  #clusterId: string | undefined;
  /** The highest feature level reported on connections that have since closed. */
  #featureLevel = 0;
  #started = false;
  #closed = false;

  constructor(config: PoolConfig, transport: Transport) {
    this.#config = config;
    this.#transport = transport;
    this.#clusterId = config.clusterId;
    // Start at a random endpoint, so that clients do not all call the first node.
    const { urls } = config;
    const first = Math.floor(transport.random() * urls.length);
    for (const url of [...urls.slice(first), ...urls.slice(0, first)]) this.#add(url);
  }

  /**
   * Returns a connection for a call about `queue`, or undefined while none is usable, in which case the caller waits
   * with `whenUsable`. `avoid` is returned only if no other connection is usable.
   */
  pick(queue: string, avoid: Connection | undefined): Connection | undefined {
    this.#start();
    const leader = this.#find(this.#leaderOfQueue.get(queue) ?? this.#leader);
    if (leader?.connection?.usable === true && leader.connection !== avoid) {
      return leader.connection;
    }
    let last: Connection | undefined;
    for (const { connection } of this.#nodes.values()) {
      if (connection?.usable !== true) continue;
      if (connection !== avoid) return connection;
      last = connection;
    }
    return last;
  }

  /** The highest feature level that the cluster has reported. It never decreases. */
  get featureLevel(): number {
    const levels = [...this.#nodes.values()].map(({ connection }) => connection?.featureLevel ?? 0);
    return Math.max(this.#featureLevel, ...levels);
  }

  /**
   * Returns UNAUTHENTICATED if waiting for a connection is pointless, because some nodes rejected the access key and no
   * other node is reachable.
   */
  authenticationError(): KQueueyError | undefined {
    const nodes = [...this.#nodes.values()].filter(({ sameAs }) => sameAs === undefined);
    if (!nodes.some(({ requiresAccessKey }) => requiresAccessKey)) return undefined;
    if (nodes.some(({ reason }) => reason === "")) return undefined;
    const what =
      this.#config.authorization === undefined
        ? "requires an access key: set accessKey in createClient, or KQUEUEY_ACCESS_KEY for the kqueuey command"
        : "does not know this access key: compare it with `kqueuey key list` and the node's accessKeysFile";
    const url = nodes.find(({ requiresAccessKey }) => requiresAccessKey)?.url ?? "";
    return new KQueueyError("UNAUTHENTICATED", `${url} ${what}`);
  }

  /**
   * Calls `run` once, when a connection becomes usable or `authenticationError` starts returning an error. Returns a
   * function that cancels the wait.
   */
  whenUsable(run: () => void): () => void {
    this.#waiting.add(run);
    return () => this.#waiting.delete(run);
  }

  /** Records the leader that a node named for a queue, or for the whole cluster if `queue` is "". */
  learnLeader(queue: string, leaderUrl: string): void {
    if (this.#closed) return;
    const url = streamUrl(leaderUrl);
    if (url === undefined) return;
    if (!this.#nodes.has(url)) {
      if (!this.#config.discover) return;
      if (this.#nodes.size >= NODES_MAX && !this.#evictUnreachable()) return;
      this.#connect(this.#add(url));
    }
    if (queue === "") this.#leader = url;
    else {
      if (this.#leaderOfQueue.size >= LEADERS_MAX) this.#leaderOfQueue.clear();
      this.#leaderOfQueue.set(queue, url);
    }
  }

  /** Drops the cached leader after that node reported that it is not the leader and knows of no leader. */
  forgetLeader(queue: string, connection: Connection): void {
    const url = this.#leaderOfQueue.get(queue);
    if (url !== undefined && this.#find(url)?.connection === connection) {
      this.#leaderOfQueue.delete(queue);
    }
    if (this.#find(this.#leader)?.connection === connection) this.#leader = undefined;
  }

  /** Returns the nodes' WebSocket URLs, with the leader first and unreachable nodes last. */
  urls(): string[] {
    const leader = this.#find(this.#leader);
    const rank = (node: Node): number => {
      if (node === leader) return 0;
      return node.connection?.usable === true ? 1 : 2;
    };
    const nodes = [...this.#nodes.values()].filter(({ sameAs }) => sameAs === undefined);
    return nodes.sort((a, b) => rank(a) - rank(b)).map(({ url }) => url);
  }

  /** Describes the connection state of each node, for error messages. */
  describe(): string {
    const parts = [...this.#nodes.values()].map(({ url, reason, connection }) => {
      if (connection?.usable === true) return `${url}: connected`;
      return `${url}: ${reason === "" ? "connecting" : reason}`;
    });
    return parts.join("; ");
  }

  /** Closes all connections and fails their calls in flight. */
  close(): void {
    this.#closed = true;
    for (const node of this.#nodes.values()) {
      node.cancelRetry?.();
      node.connection?.terminate("the client was closed");
    }
    this.#waiting.clear();
  }

  #start(): void {
    if (this.#started || this.#closed) return;
    this.#started = true;
    for (const node of [...this.#nodes.values()]) this.#connect(node);
  }

  #add(url: string): Node {
    const known = this.#nodes.get(url);
    if (known !== undefined) return known;
    const node: Node = {
      url,
      connection: undefined,
      failures: 0,
      retryAtMs: 0,
      cancelRetry: undefined,
      reason: "",
      requiresAccessKey: false,
      sameAs: undefined,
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
      if (!isGone || this.#config.urls.includes(node.url)) continue;
      node.cancelRetry?.();
      this.#nodes.delete(node.url);
      return true;
    }
    return false;
  }

  #find(url: string | undefined): Node | undefined {
    if (url === undefined) return undefined;
    const node = this.#nodes.get(url);
    return node?.sameAs ?? node;
  }

  #connect(node: Node): void {
    if (this.#closed || node.connection !== undefined || node.sameAs !== undefined) return;
    node.cancelRetry?.();
    node.cancelRetry = undefined;
    node.requiresAccessKey = false;
    const { clientName, authorization } = this.#config;
    const config = { url: node.url, clientName, clusterId: this.#clusterId, authorization };
    node.connection = new Connection(config, this.#transport, {
      ready: (connection) => this.#ready(node, connection),
      goingAway: (connection, leaderUrl) => {
        this.forgetLeader("", connection);
        if (leaderUrl !== undefined) this.learnLeader("", leaderUrl);
      },
      refused: () => {
        node.requiresAccessKey = true;
      },
      closed: (_connection, reason, wasReady) => this.#lost(node, reason, wasReady),
    });
  }

  #ready(node: Node, connection: Connection): void {
    node.failures = 0;
    node.reason = "";
    node.requiresAccessKey = false;
    // The first node to respond fixes the cluster id. Nodes of other clusters are rejected from then on.
    this.#clusterId ??= connection.clusterId;
    if (connection.clusterId !== this.#clusterId) {
      connection.terminate(`the node belongs to another cluster, ${connection.clusterId}`);
      return;
    }
    const original = this.#findAlias(node, connection);
    if (original !== undefined) {
      node.sameAs = original;
      connection.terminate(`it is the same node as ${original.url}`);
      return;
    }
    if (connection.leaderUrl !== undefined) this.learnLeader("", connection.leaderUrl);
    this.#wake();
  }

  #wake(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const run of waiting) run();
  }

  /** Finds another URL of the same node, such as localhost and its IP address. One connection is enough. */
  #findAlias(node: Node, connection: Connection): Node | undefined {
    for (const other of this.#nodes.values()) {
      if (other === node || other.connection?.usable !== true) continue;
      if (connection.nodeId !== 0 && other.connection.nodeId === connection.nodeId) return other;
    }
    return undefined;
  }

  #lost(node: Node, reason: string, wasReady: boolean): void {
    const connection = node.connection;
    if (connection?.clusterId === this.#clusterId) this.#featureLevel = this.featureLevel;
    node.connection = undefined;
    node.reason = reason;
    if (this.#closed) return;
    if (connection !== undefined) this.#forgetAsLeader(node);
    if (node.sameAs !== undefined) return;
    // Aliases of this node need their own connections again.
    for (const other of this.#nodes.values()) {
      if (other.sameAs !== node) continue;
      other.sameAs = undefined;
      this.#connect(other);
    }
    // Reconnect quickly to a node that was just connected. The backoff doubles with each consecutive failure.
    const backoffMs = Math.min(RECONNECT_MAX_MS, RECONNECT_FIRST_MS * 2 ** node.failures);
    node.failures = wasReady ? 0 : node.failures + 1;
    const delayMs = backoffMs * (0.5 + this.#transport.random() / 2);
    node.cancelRetry = this.#transport.timers.schedule(delayMs, () => this.#connect(node));
    if (this.authenticationError() !== undefined) this.#wake();
  }

  #forgetAsLeader(node: Node): void {
    if (this.#find(this.#leader) === node) this.#leader = undefined;
    for (const [queue, url] of this.#leaderOfQueue) {
      if (this.#find(url) === node) this.#leaderOfQueue.delete(queue);
    }
  }
}

/** Creates the error for a call that could not reach any node before its timeout. */
export function unreachableCluster(pool: Pool): KQueueyError {
  return new KQueueyError(
    "UNAVAILABLE",
    `no node of the cluster can be reached (${pool.describe()}); check the endpoints and that the nodes are running`,
  );
}
