/**
 * The connection pool: one connection per known node, opened on first use and reopened with backoff. A call goes to the
 * leader if the pool knows it from an earlier response. Otherwise the call goes to any node, which forwards it to the
 * leader.
 *
 * The pool connects to its endpoints and the advertised leader at once, and to the other members only when it needs to
 * fail over. It closes unused connections, so that a cluster serves more clients as it grows. It keeps the last one,
 * over which it learns of changes to the members.
 *
 * After the loss of a node with many clients, the polls of a worker that holds no lease wait for a `ReconnectDelay`.
 * Any other call ends that delay.
 *
 * The pool leaves a silent node early only when another node has responded since the silence was detected. A slow
 * network delays all nodes alike and therefore causes no failover, and the only reachable node keeps its connection.
 */

import { CLIENT_CAPS, type KQueueyError, type PartitionKey } from "@kqueuey/contract";
import type { Transport } from "../api/transport.ts";
import { ClusterVerifier } from "./cluster-verifier.ts";
import { Connection } from "./connection.ts";
import { authenticationError, tlsError, unreachableCluster } from "./connection-errors.ts";
import { httpUrl } from "./endpoint.ts";
import { checkingIdentity } from "./identity-check.ts";
import type { KnownNode } from "./known-nodes.ts";
import { isStandby, isTrusted, KnownNodes } from "./known-nodes.ts";
import { PartitionLeaders } from "./partition-leaders.ts";
import { ReconnectDelay } from "./reconnect-delay.ts";

/** The bounds of the backoff between connection attempts. */
const RECONNECT_FIRST_MS = 100;
const RECONNECT_MAX_MS = 5_000;
/**
 * A client that has lost its last connection may hold leases, which it must renew or release before they end. For the
 * length of the default visibility timeout, its backoff therefore stays short.
 */
const URGENT_RECONNECT = { periodMs: 30_000, backoffMaxMs: 500 };
/** A connection that was opened too late for one long poll must still be open for the next. Checks are 1 s apart. */
const GRACE_CHECKS = 30;
/** The reason for closing an unused connection. It is empty because the node has not failed. */
const UNUSED = "";

/** The settings of a connection pool. */
export interface PoolConfig {
  /** The WebSocket URLs of the configured endpoints. */
  readonly urls: readonly string[];
  readonly clientName: string;
  readonly clusterId: string | undefined;
  readonly discover: boolean;
  /** The value of the HTTP `Authorization` header. */
  readonly authorization: string | undefined;
  /** Returns true if a worker of this client holds messages. */
  readonly holdsLeases?: () => boolean;
}

/** Holds the connections to a cluster and routes calls to leaders. */
export class Pool {
  readonly #config: PoolConfig;
  readonly #transport: Transport;
  readonly #nodes: KnownNodes;
  readonly #verifier: ClusterVerifier;
  readonly #reconnectDelay: ReconnectDelay;
  readonly #leaderOfQueue = new Map<string, string>();
  readonly #partitionLeaders = new PartitionLeaders();
  readonly #waiting = new Set<() => void>();
  #leader: string | undefined;
  /** The highest feature level reported on connections that have since closed. */
  #featureLevel = 0;
  /** When a working connection was last lost. */
  #lostAtMs = Number.NEGATIVE_INFINITY;
  /** The calls that end or renew leases, and have failed to reach a leader. */
  readonly #urgentCalls = new Set<object>();
  #cancelUrgentReconnect: (() => void) | undefined;
  #started = false;
  #closed = false;

  constructor(config: PoolConfig, transport: Transport) {
    this.#config = config;
    this.#transport = transport;
    // Start at a random endpoint, so that clients do not all call the first node.
    const { urls } = config;
    const first = Math.floor(transport.random() * urls.length);
    this.#nodes = new KnownNodes([...urls.slice(first), ...urls.slice(0, first)], config.discover);
    this.#verifier = new ClusterVerifier(this.#nodes, {
      connectStandbys: () => this.#connectStandbys(),
      clusterReplaced: () => {
        this.#featureLevel = 0;
      },
    });
    this.#reconnectDelay = new ReconnectDelay(transport, {
      connectOne: () => this.#connectRandomStandby(),
      connectAll: () => this.#connectStandbys(),
    });
  }

  /**
   * Returns a connection for a call about `queue`, or undefined while none is usable, in which case the caller waits
   * with `whenUsable`. `avoid` is returned only if no other connection is usable. `key` selects one partition if the
   * queue has several. Unless `mayDelayFailover` is true, the call ends the delay of a reconnection.
   */
  pick(
    queue: string,
    avoid: Connection | undefined,
    key?: PartitionKey,
    mayDelayFailover = false,
  ): Connection | undefined {
    this.#start();
    if (this.#reconnectDelay.isActive) {
      if (mayDelayFailover) return undefined;
      this.#reconnectDelay.cancel();
    }
    if (avoid !== undefined) return this.#nextAfter(avoid);
    const url = this.#partitionLeaders.get(queue, key) ?? this.#leaderOfQueue.get(queue);
    const leader = this.#nodes.find(url ?? this.#leader);
    // For a queue, the cluster's leader is only a guess, which is not worth another connection.
    if (leader !== undefined && (url !== undefined || queue === "")) this.#keepConnected(leader);
    if (leader?.connection?.usable === true) return leader.connection;
    for (const { connection } of this.#nodes.values()) {
      if (connection?.usable === true) return connection;
    }
    this.#connectStandbys();
    return undefined;
  }

  /** Returns the next usable connection in a fixed cycle, so that the retries of a call reach every node. */
  #nextAfter(failed: Connection): Connection | undefined {
    for (const node of this.#nodes.values()) this.#keepConnected(node);
    const usable = this.#nodes.usable();
    return usable[usable.indexOf(failed) + 1] ?? usable[0];
  }

  #keepConnected(node: KnownNode): void {
    node.graceChecks = GRACE_CHECKS;
    if (isStandby(node)) this.#connect(node);
  }

  /** Verifies the other members if only one node is connected, so that `urls` can name a second one. */
  prepareFailover(): void {
    if (this.#nodes.usable().length !== 1) return;
    for (const node of this.#nodes.values()) {
      if (isStandby(node) && !isTrusted(node)) this.#connect(node);
    }
  }

  /** The cluster's unique identity, or "" while no node has reported one. */
  get clusterIdentity(): string {
    return this.#verifier.identity;
  }

  /** The highest feature level that the cluster has reported. It never decreases. */
  get featureLevel(): number {
    const levels = [...this.#nodes.values()].map(({ connection }) => connection?.featureLevel ?? 0);
    return Math.max(this.#featureLevel, ...levels);
  }

  /** The longest spread that a connected node has stated. */
  get statedSpreadMs(): number {
    const nodes = [...this.#nodes.values()];
    return Math.max(0, ...nodes.map(({ connection }) => connection?.statedSpreadMs ?? 0));
  }

  /** Returns the error that makes waiting for a connection pointless: a rejected access key, or a TLS failure. */
  configurationError(): KQueueyError | undefined {
    const hasAccessKey = this.#config.authorization !== undefined;
    return authenticationError(this.#nodes, hasAccessKey) ?? tlsError(this.#nodes);
  }

  /** Creates the error for a call that has had no response from any node. */
  unreachableError(): KQueueyError {
    return unreachableCluster(this.#nodes);
  }

  /**
   * Calls `run` once, when a connection becomes usable or `configurationError` returns an error.
   * Returns a function that cancels the wait.
   */
  whenUsable(run: () => void): () => void {
    this.#waiting.add(run);
    return () => this.#waiting.delete(run);
  }

  /**
   * Keeps the intervals between connection attempts short until `removeUrgentCall`, however long the outage lasts. A
   * cluster that returns gives its workers only ten seconds to renew or end their leases.
   */
  addUrgentCall(call: object): void {
    this.#urgentCalls.add(call);
    if (this.#cancelUrgentReconnect === undefined) this.#scheduleUrgentReconnect();
  }

  removeUrgentCall(call: object): void {
    if (!this.#urgentCalls.delete(call) || this.#urgentCalls.size > 0) return;
    this.#cancelUrgentReconnect?.();
    this.#cancelUrgentReconnect = undefined;
  }

  #scheduleUrgentReconnect(): void {
    const { timers } = this.#transport;
    this.#cancelUrgentReconnect = timers.schedule(URGENT_RECONNECT.backoffMaxMs, () => {
      this.#scheduleUrgentReconnect();
      for (const node of this.#nodes.values()) {
        // A node that has just restarted may count as foreign until it knows the cluster's identity.
        if (node.wasAccepted || !node.isForeign) this.#connect(node);
      }
    });
  }

  /** Records the leader that a node named for a queue, or for the whole cluster if `queue` is "". */
  learnLeader(queue: string, leaderUrl: string): void {
    this.#partitionLeaders.delete(queue);
    const url = this.#connectAdvertised(leaderUrl);
    if (url === undefined) return;
    if (queue === "") this.#leader = url;
    else {
      if (CLIENT_CAPS.leaders(this.#leaderOfQueue.size)) this.#leaderOfQueue.clear();
      this.#leaderOfQueue.set(queue, url);
    }
  }

  /** Records the leader that a node named for the partition that `key` selects among `count` partitions. */
  learnPartitionLeader(queue: string, key: PartitionKey, count: number, leaderUrl: string): void {
    // The count is recorded even if the address cannot be used, because senders batch by partition.
    this.#partitionLeaders.set(queue, key, count, this.#connectAdvertised(leaderUrl) ?? "");
  }

  /** Sends further calls like this one to the node that has served it. */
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
    const node = this.#closed ? undefined : this.#nodes.discover(clientUrl);
    if (node !== undefined && isStandby(node)) this.#connect(node);
    return node?.url;
  }

  /** Drops the cached leader after that node reported that it is not the leader and knows of no leader. */
  forgetLeader(queue: string, connection: Connection): void {
    // The retry needs another node, so the handshake overlaps with its backoff.
    this.#connectStandbys();
    const url = this.#leaderOfQueue.get(queue);
    if (url !== undefined && this.#nodes.find(url)?.connection === connection) {
      this.#leaderOfQueue.delete(queue);
    }
    if (this.#nodes.find(this.#leader)?.connection === connection) this.#leader = undefined;
  }

  /**
   * Returns the nodes' WebSocket URLs, with connected nodes first and unreachable nodes last. An advertised address is
   * included only once it is known to lead to this cluster.
   */
  urls(): string[] {
    const leader = this.#nodes.find(this.#leader);
    const rank = (node: KnownNode): number => {
      if (node.connection?.usable === true) return node === leader ? 0 : 1;
      return node.reason === "" ? 2 : 3;
    };
    const nodes = [...this.#nodes.values()].filter(
      (node) => node.sameAs === undefined && isTrusted(node),
    );
    return nodes.sort((a, b) => rank(a) - rank(b)).map(({ url }) => url);
  }

  get knowsSeveralNodes(): boolean {
    return this.#nodes.size > 1;
  }

  /** Whether any connection accepts calls. */
  get isConnected(): boolean {
    return [...this.#nodes.values()].some(({ connection }) => connection?.usable === true);
  }

  /** Closes all connections and fails their calls in flight. */
  close(): void {
    this.#closed = true;
    this.#reconnectDelay.cancel();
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

  #connectRandomStandby(): boolean {
    const nodes = [...this.#nodes.values()].filter((node) => isStandby(node) && node.reason === "");
    const node = nodes[Math.floor(this.#transport.random() * nodes.length)];
    if (node !== undefined) this.#connect(node);
    return node !== undefined;
  }

  #connect(node: KnownNode): void {
    if (this.#closed || node.connection !== undefined || node.sameAs !== undefined) return;
    node.cancelRetry?.();
    node.cancelRetry = undefined;
    node.requiresAccessKey = false;
    const { clientName, clusterId, authorization } = this.#config;
    const config = { url: node.url, clientName, clusterId, authorization };
    const transport =
      node.isConfigured || authorization === undefined
        ? this.#transport
        : checkingIdentity(this.#transport, (identity) =>
            this.#verifier.mayGetAccessKey(node, identity),
          );
    node.connection = new Connection(config, transport, {
      ready: (connection) => this.#ready(node, connection),
      updated: (connection) => this.#updated(node, connection),
      goingAway: (connection, leaderUrl) => {
        this.forgetLeader("", connection);
        if (leaderUrl !== undefined) this.learnLeader("", leaderUrl);
      },
      hasAlternative: () => this.knowsSeveralNodes,
      isNeededForLeases: () => this.#urgentCalls.size > 0,
      suspected: (connection) => this.#findAlternative(connection),
      unused: (connection) => this.#closeUnused(node, connection),
      refused: () => {
        node.requiresAccessKey = true;
      },
      closed: (_connection, reason, wasReady) => this.#lost(node, reason, wasReady),
    });
  }

  #closeUnused(node: KnownNode, connection: Connection): void {
    if (node.graceChecks > 0) node.graceChecks -= 1;
    else if (this.#urgentCalls.size === 0) {
      const usable = this.#nodes.usable();
      // A slow call may soon need another node, and under load many calls would wait for a new handshake.
      if (usable.length > 1 && !usable.some(({ needsStandby }) => needsStandby))
        connection.terminate(UNUSED);
    }
  }

  #findAlternative(silent: Connection): void {
    for (const node of this.#nodes.values()) this.#keepConnected(node);
    const askedMs = this.#transport.timers.nowMs();
    for (const other of this.#nodes.usable()) {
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

  #ready(node: KnownNode, connection: Connection): void {
    if (!this.#verifier.verify(node, connection)) return;
    node.failures = 0;
    node.reason = "";
    node.requiresAccessKey = false;
    this.#nodes.learnMembers(connection);
    const original = this.#nodes.findAlias(node, connection);
    if (original !== undefined) {
      node.sameAs = original;
      connection.terminate(`it is the same node as ${original.url}`);
      return;
    }
    // An idle worker needs no connection to the cluster's leader.
    if (this.#reconnectDelay.isActive) this.#reconnectDelay.cancel();
    else if (connection.leaderUrl !== undefined) this.learnLeader("", connection.leaderUrl);
    this.#failOverTo(connection, connection.startedMs);
    this.#wake();
  }

  #updated(node: KnownNode, connection: Connection): void {
    // A new cluster's nodes announce its identity at slightly different times. A discovered node that is first stays
    // connected, and is verified when an endpoint reports the identity.
    const isEarly = !node.isConfigured && !this.#verifier.hasIdentity;
    if (isEarly || this.#verifier.verify(node, connection)) this.#nodes.learnMembers(connection);
  }

  #wake(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const run of waiting) run();
  }

  #lost(node: KnownNode, reason: string, wasReady: boolean): void {
    const connection = node.connection;
    if (wasReady && !node.isForeign) this.#featureLevel = this.featureLevel;
    node.connection = undefined;
    node.reason = reason;
    const spreadMs = this.#config.holdsLeases?.() ? 0 : (connection?.reconnectSpreadMs ?? 0);
    // The idle workers of a large fleet do not keep dialling a lost node. They return when a response names it.
    if (wasReady) node.wasLost = reason !== UNUSED && !node.isForeign && spreadMs === 0;
    else if (connection?.wasRejected === true) node.wasLost = false;
    if (this.#closed) return;
    if (connection !== undefined && reason !== UNUSED) this.#forgetAsLeader(node);
    if (node.sameAs !== undefined) return;
    // Aliases of this node need their own connections again.
    for (const other of this.#nodes.values()) {
      if (other.sameAs === node) other.sameAs = undefined;
    }
    if (reason === UNUSED && wasReady && this.isConnected) return;
    if (spreadMs > 0 && !this.isConnected) this.#reconnectDelay.start(spreadMs);
    const nowMs = this.#transport.timers.nowMs();
    if (wasReady && !node.isForeign) this.#lostAtMs = nowMs;
    const isUrgent =
      !node.isForeign && !this.isConnected && nowMs - this.#lostAtMs < URGENT_RECONNECT.periodMs;
    const backoffMaxMs = isUrgent ? URGENT_RECONNECT.backoffMaxMs : RECONNECT_MAX_MS;
    // Reconnect quickly to a node that was just connected. The backoff doubles with each consecutive failure.
    const backoffMs = Math.min(backoffMaxMs, RECONNECT_FIRST_MS * 2 ** node.failures);
    node.failures = wasReady && !node.isForeign ? 0 : node.failures + 1;
    const delayMs = backoffMs * (0.5 + this.#transport.random() / 2);
    node.cancelRetry = this.#transport.timers.schedule(delayMs, () => {
      node.cancelRetry = undefined;
      // A lost node will probably lead again when it returns. Any other is tried only if the client needs it.
      if (node.wasLost) node.graceChecks = GRACE_CHECKS;
      if (node.wasLost || !(this.isConnected || this.#reconnectDelay.isActive)) this.#connect(node);
    });
    if (!this.isConnected) {
      // The failures of a standby may be long past, and must not make the verifier assume that the cluster is gone.
      for (const other of this.#nodes.values()) if (isStandby(other)) other.failures = 0;
      if (!this.#reconnectDelay.isActive) this.#connectStandbys();
    }
    if (this.configurationError() !== undefined) this.#wake();
  }

  #forgetAsLeader(node: KnownNode): void {
    if (this.#nodes.find(this.#leader) === node) this.#leader = undefined;
    for (const [queue, url] of this.#leaderOfQueue) {
      if (this.#nodes.find(url) === node) this.#leaderOfQueue.delete(queue);
    }
  }
}
