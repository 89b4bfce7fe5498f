/**
 * The connection pool: one connection per known node, opened on first use and reopened with backoff. A call goes to the
 * leader if the pool knows it from an earlier response. Otherwise the call goes to any node, which forwards it to the
 * leader.
 *
 * The configured endpoints determine which cluster the pool uses. An address that a node advertises is used only if it
 * is as secure as the endpoints and leads to the same cluster. The pool connects to the advertised leader at once, and
 * to the other members only when it needs to fail over. It sends the access key to an advertised address only after
 * that address has reported the cluster's identity.
 *
 * The pool leaves a silent node early only when another node has responded since the silence was detected. A slow
 * network delays all nodes alike and therefore causes no failover, and the only reachable node keeps its connection.
 */
import { isDowngrade, KQueueyError, type PartitionKey } from "@kqueuey/contract";
import type { Transport } from "../api/transport.ts";
import { Connection } from "./connection.ts";
import { httpUrl, streamUrl } from "./endpoint.ts";
import { checkingIdentity } from "./identity-check.ts";
import { PartitionLeaders } from "./partition-leaders.ts";
import { TLS_FAILURE_PREFIX } from "./tls-failure.ts";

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
  /** Whether the URL is one of the client's endpoints, as opposed to an address that a node advertised. */
  readonly isConfigured: boolean;
  /** Whether the URL has ever led to the cluster that the pool was using. */
  wasAccepted: boolean;
  /** Whether the latest connection led to another cluster. */
  isForeign: boolean;
}

/** Holds the connections to a cluster and routes calls to leaders. */
export class Pool {
  readonly #config: PoolConfig;
  readonly #transport: Transport;
  readonly #nodes = new Map<string, Node>();
  readonly #leaderOfQueue = new Map<string, string>();
  readonly #partitionLeaders = new PartitionLeaders();
  readonly #waiting = new Set<() => void>();
  #leader: string | undefined;
  #clusterId: string | undefined;
  /** The cluster's unique identity, or "" while no node has reported one. */
  #identity = "";
  /** The highest feature level reported on connections that have since closed. */
  #featureLevel = 0;
  #started = false;
  #closed = false;

  constructor(config: PoolConfig, transport: Transport) {
    this.#config = config;
    this.#transport = transport;
    // Start at a random endpoint, so that clients do not all call the first node.
    const { urls } = config;
    const first = Math.floor(transport.random() * urls.length);
    for (const url of [...urls.slice(first), ...urls.slice(0, first)]) this.#add(url);
  }

  /**
   * Returns a connection for a call about `queue`, or undefined while none is usable, in which case the caller waits
   * with `whenUsable`. `avoid` is returned only if no other connection is usable. `key` selects one partition if the
   * queue has several.
   */
  pick(queue: string, avoid: Connection | undefined, key?: PartitionKey): Connection | undefined {
    this.#start();
    if (avoid !== undefined) return this.#nextAfter(avoid);
    const leader = this.#find(
      this.#partitionLeaders.get(queue, key) ?? this.#leaderOfQueue.get(queue) ?? this.#leader,
    );
    if (leader?.connection?.usable === true) return leader.connection;
    for (const { connection } of this.#nodes.values()) {
      if (connection?.usable === true) return connection;
    }
    this.#connectStandbys();
    return undefined;
  }

  /** Returns the next usable connection in a fixed cycle, so that the retries of a call reach every node. */
  #nextAfter(failed: Connection): Connection | undefined {
    this.#connectStandbys();
    const usable = this.#usable();
    return usable[usable.indexOf(failed) + 1] ?? usable[0];
  }

  #usable(): Connection[] {
    return [...this.#nodes.values()].flatMap(({ connection }) =>
      connection?.usable === true ? [connection] : [],
    );
  }

  /** Connects to the other members if only one node is connected, so that `urls` can name a second one. */
  prepareFailover(): void {
    if (this.#usable().length === 1) this.#connectStandbys();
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
   * Returns UNAVAILABLE if every endpoint fails with a TLS error and none has ever worked, which means that the client
   * is misconfigured. A client that was connected before keeps retrying, because a certificate may be being replaced.
   */
  tlsError(): KQueueyError | undefined {
    for (const { wasAccepted, reason } of this.#nodes.values()) {
      if (wasAccepted || !reason.startsWith(TLS_FAILURE_PREFIX)) return undefined;
    }
    const text = `no node of the cluster can be reached (${this.describe()})`;
    return new KQueueyError("UNAVAILABLE", text, { details: { tls: true } });
  }

  /**
   * Calls `run` once, when a connection becomes usable or `authenticationError` or `tlsError` returns an error.
   * Returns a function that cancels the wait.
   */
  whenUsable(run: () => void): () => void {
    this.#waiting.add(run);
    return () => this.#waiting.delete(run);
  }

  /** Records the leader that a node named for a queue, or for the whole cluster if `queue` is "". */
  learnLeader(queue: string, leaderUrl: string): void {
    this.#partitionLeaders.delete(queue);
    const url = this.#connectAdvertised(leaderUrl);
    if (url === undefined) return;
    if (queue === "") this.#leader = url;
    else {
      if (this.#leaderOfQueue.size >= LEADERS_MAX) this.#leaderOfQueue.clear();
      this.#leaderOfQueue.set(queue, url);
    }
  }

  /** Records the leader that a node named for the partition that `key` selects among `count` partitions. */
  learnPartitionLeader(queue: string, key: PartitionKey, count: number, leaderUrl: string): void {
    // The count is recorded even if the address cannot be used, because senders batch by partition.
    this.#partitionLeaders.set(queue, key, count, this.#connectAdvertised(leaderUrl) ?? "");
  }

  /** Sends further calls like this one to the node that has served it after another node could not. */
  learnRoute(queue: string, key: PartitionKey | undefined, { url }: Connection): void {
    const count = this.partitionCountOf(queue);
    if (count === 1) this.learnLeader(queue, httpUrl(url));
    else if (key !== undefined) this.#partitionLeaders.set(queue, key, count, url);
    this.#leader ??= url;
  }

  /** Records the queue's number of partitions without any of their leaders. */
  learnPartitionCount(queue: string, count: number): void {
    this.#partitionLeaders.setCount(queue, count);
  }

  /** Returns the queue's number of partitions, which is 1 until a response has stated it. */
  partitionCountOf(queue: string): number {
    return this.#partitionLeaders.countOf(queue);
  }

  /** Connects to an advertised address if necessary. Returns its WebSocket URL, unless the pool may not use it. */
  #connectAdvertised(clientUrl: string): string | undefined {
    const node = this.#closed ? undefined : this.#discover(clientUrl);
    if (node !== undefined && isStandby(node)) this.#connect(node);
    return node?.url;
  }

  /** Drops the cached leader after that node reported that it is not the leader and knows of no leader. */
  forgetLeader(queue: string, connection: Connection): void {
    const url = this.#leaderOfQueue.get(queue);
    if (url !== undefined && this.#find(url)?.connection === connection) {
      this.#leaderOfQueue.delete(queue);
    }
    if (this.#find(this.#leader)?.connection === connection) this.#leader = undefined;
  }

  /**
   * Returns the nodes' WebSocket URLs, with the leader first and unreachable nodes last. An advertised address is
   * included only once it is known to lead to this cluster.
   */
  urls(): string[] {
    const leader = this.#find(this.#leader);
    const rank = (node: Node): number => {
      if (node === leader) return 0;
      return node.connection?.usable === true ? 1 : 2;
    };
    const nodes = [...this.#nodes.values()].filter(
      (node) =>
        node.sameAs === undefined && !node.isForeign && (node.isConfigured || node.wasAccepted),
    );
    return nodes.sort((a, b) => rank(a) - rank(b)).map(({ url }) => url);
  }

  /** Whether any connection accepts calls. */
  get isConnected(): boolean {
    return [...this.#nodes.values()].some(({ connection }) => connection?.usable === true);
  }

  /** Describes the connection state of each node, for error messages. */
  describe(): string {
    const tried = [...this.#nodes.values()].filter((node) => node.isConfigured || !isStandby(node));
    const parts = tried.map(({ url, reason, connection }) => {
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

  #connectStandbys(): void {
    for (const node of this.#nodes.values()) if (isStandby(node)) this.#connect(node);
  }

  /** Returns the node at an advertised address, and adds it if it is new and the pool may use it. */
  #discover(clientUrl: string): Node | undefined {
    const url = streamUrl(clientUrl);
    if (url === undefined) return undefined;
    const known = this.#nodes.get(url);
    if (known !== undefined) return known;
    if (!this.#config.discover || isDowngrade(this.#config.urls, url)) return undefined;
    if (this.#nodes.size >= NODES_MAX && !this.#evictUnreachable()) return undefined;
    return this.#add(url);
  }

  /** Adds the members that a node reports. If its list is complete, unconnected nodes that it omits are forgotten. */
  #learnMembers({ memberUrls }: Connection): void {
    const members = new Set(memberUrls.map((url) => this.#discover(url)));
    if (memberUrls.length === 0 || memberUrls.includes("")) return;
    for (const node of this.#nodes.values()) {
      if (node.isConfigured || node.connection !== undefined || members.has(node)) continue;
      node.cancelRetry?.();
      this.#nodes.delete(node.url);
    }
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
      isConfigured: this.#config.urls.includes(url),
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
    const { clientName, clusterId, authorization } = this.#config;
    const config = { url: node.url, clientName, clusterId, authorization };
    const transport =
      node.isConfigured || authorization === undefined
        ? this.#transport
        : checkingIdentity(this.#transport, (identity) => this.#mayGetAccessKey(node, identity));
    node.connection = new Connection(config, transport, {
      ready: (connection) => this.#ready(node, connection),
      updated: (connection) => this.#updated(node, connection),
      goingAway: (connection, leaderUrl) => {
        this.forgetLeader("", connection);
        if (leaderUrl !== undefined) this.learnLeader("", leaderUrl);
      },
      hasAlternative: () => this.#nodes.size > 1,
      suspected: (connection) => this.#findAlternative(connection),
      refused: () => {
        node.requiresAccessKey = true;
      },
      closed: (_connection, reason, wasReady) => this.#lost(node, reason, wasReady),
    });
  }

  #findAlternative(silent: Connection): void {
    this.#connectStandbys();
    const askedMs = this.#transport.timers.nowMs();
    for (const other of this.#usable()) {
      if (other !== silent) other.probe(() => this.#failOverTo(other, askedMs));
    }
  }

  /**
   * Closes the connections to the silent nodes that were pinged before the responsive one, which was contacted at
   * `askedMs`. Their calls are then retried like those of a crashed node.
   */
  #failOverTo(responsive: Connection, askedMs: number): void {
    if (!responsive.usable) return;
    for (const { connection } of [...this.#nodes.values()]) {
      if (connection?.isSuspectedSince(askedMs) !== true) continue;
      connection.terminate(`the node stopped responding, while ${responsive.url} still responds`);
      this.#leader ??= responsive.url;
    }
  }

  /** Decides by the identity that a discovered node reports before the client has sent it any credentials. */
  #mayGetAccessKey(node: Node, identity: string | undefined): boolean {
    node.isForeign =
      this.#identity === ""
        ? !this.#isSameCluster(node, { clusterId: this.#clusterId ?? "", identity })
        : identity !== this.#identity;
    return !node.isForeign;
  }

  #ready(node: Node, connection: Connection): void {
    if (!this.#verify(node, connection)) return;
    node.failures = 0;
    node.reason = "";
    node.requiresAccessKey = false;
    this.#learnMembers(connection);
    const original = this.#findAlias(node, connection);
    if (original !== undefined) {
      node.sameAs = original;
      connection.terminate(`it is the same node as ${original.url}`);
      return;
    }
    if (connection.leaderUrl !== undefined) this.learnLeader("", connection.leaderUrl);
    this.#failOverTo(connection, connection.startedMs);
    this.#wake();
  }

  #updated(node: Node, connection: Connection): void {
    // A new cluster's nodes announce its identity at slightly different times. A discovered node that is first stays
    // connected, and is verified when an endpoint reports the identity.
    const isEarly = !node.isConfigured && this.#identity === "";
    if (isEarly || this.#verify(node, connection)) this.#learnMembers(connection);
  }

  /** Returns whether the connection leads to the cluster that the pool should use, and closes it if not. */
  #verify(node: Node, connection: Connection): boolean {
    const { clusterId, identity = "" } = connection;
    this.#clusterId ??= clusterId;
    node.isForeign = !this.#isSameCluster(node, connection);
    if (node.isForeign && node.isConfigured && node.wasAccepted && this.#isOnlyOption(node)) {
      // The cluster is gone and its endpoint now serves another one, as it does after a restore.
      node.isForeign = false;
      this.#clusterId = clusterId;
      this.#identity = identity;
      this.#featureLevel = 0;
    }
    if (node.isForeign) {
      const which = clusterId === this.#clusterId ? `that is also named ${clusterId}` : clusterId;
      connection.terminate(`the node belongs to another cluster, ${which}`);
      return false;
    }
    node.wasAccepted = true;
    if (this.#identity !== "" || identity === "") return true;
    this.#identity = identity;
    for (const other of [...this.#nodes.values()]) {
      if (other.connection?.identity) this.#verify(other, other.connection);
    }
    return true;
  }

  #isSameCluster(
    node: Node,
    { clusterId, identity }: Pick<Connection, "clusterId" | "identity">,
  ): boolean {
    if (clusterId !== this.#clusterId) return false;
    // Older servers report no identity, so only their cluster id can be compared.
    if (identity === undefined || identity === this.#identity) return true;
    // A node that has just started may not know the identity yet. It is used only if it is the last endpoint left.
    if (identity === "") return node.isConfigured && this.#isOnlyOption(node);
    if (this.#identity !== "") return false;
    // While an endpoint that would report an identity has reported none, a discovered node cannot be verified.
    const isUnconfirmed = (other: Node): boolean =>
      other.isConfigured && other.connection?.identity === "";
    return node.isConfigured || ![...this.#nodes.values()].some(isUnconfirmed);
  }

  /** Whether every other node has been tried, and none of them serves the pool's cluster. */
  #isOnlyOption(node: Node): boolean {
    this.#connectStandbys();
    return [...this.#nodes.values()].every(
      (other) => other === node || other.connection === undefined || other.failures > 0,
    );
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
    if (wasReady && !node.isForeign) this.#featureLevel = this.featureLevel;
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
    node.failures = wasReady && !node.isForeign ? 0 : node.failures + 1;
    const delayMs = backoffMs * (0.5 + this.#transport.random() / 2);
    node.cancelRetry = this.#transport.timers.schedule(delayMs, () => this.#connect(node));
    if (!this.isConnected) this.#connectStandbys();
    if ((this.authenticationError() ?? this.tlsError()) !== undefined) this.#wake();
  }

  #forgetAsLeader(node: Node): void {
    if (this.#find(this.#leader) === node) this.#leader = undefined;
    for (const [queue, url] of this.#leaderOfQueue) {
      if (this.#find(url) === node) this.#leaderOfQueue.delete(queue);
    }
  }
}

/** Whether the pool knows the node but has not tried to connect to it. */
function isStandby({ connection, cancelRetry, sameAs }: Node): boolean {
  return connection === undefined && cancelRetry === undefined && sameAs === undefined;
}

/** Creates the error for a call that has had no response from any node. */
export function unreachableCluster(pool: Pool): KQueueyError {
  if (pool.isConnected) {
    const text = `timed out waiting for a response (${pool.describe()}); the node or this process may be overloaded`;
    return new KQueueyError("DEADLINE_EXCEEDED", text);
  }
  return new KQueueyError(
    "UNAVAILABLE",
    `no node of the cluster can be reached (${pool.describe()}); check the endpoints and that the nodes are running`,
  );
}
