/**
 * Keeps a pool on one cluster. The configured endpoints determine which cluster that is, and an advertised address is
 * used only if it leads to the same one. Such an address gets the access key only after it has reported the cluster's
 * identity.
 */
import type { Connection } from "./connection.ts";
import type { KnownNode, KnownNodes } from "./known-nodes.ts";

interface ClusterVerifierDeps {
  /** Connects to the known nodes that are on standby. */
  connectStandbys(): void;
  /** Called when the pool starts to use another cluster, which has taken over an endpoint. */
  clusterReplaced(): void;
}

/** Remembers the cluster of one pool, and checks each connection against it. */
export class ClusterVerifier {
  readonly #nodes: KnownNodes;
  readonly #deps: ClusterVerifierDeps;
  #clusterId: string | undefined;
  /** The cluster's unique identity, or "" while no node has reported one. */
  #identity = "";

  constructor(nodes: KnownNodes, deps: ClusterVerifierDeps) {
    this.#nodes = nodes;
    this.#deps = deps;
  }

  get identity(): string {
    return this.#identity;
  }

  /** Whether a node has reported the cluster's identity. */
  get hasIdentity(): boolean {
    return this.#identity !== "";
  }

  /** Decides by the identity that a discovered node reports before the client has sent it any credentials. */
  mayGetAccessKey(node: KnownNode, identity: string | undefined): boolean {
    node.isForeign =
      this.#identity === "" && identity !== undefined
        ? !this.#isSameCluster(node, { clusterId: this.#clusterId ?? "", identity })
        : identity !== this.#identity;
    return !node.isForeign;
  }

  /** Returns whether the connection leads to the cluster that the pool should use, and closes it if not. */
  verify(node: KnownNode, connection: Connection): boolean {
    const { clusterId, identity = "" } = connection;
    this.#clusterId ??= clusterId;
    node.isForeign = !this.#isSameCluster(node, connection);
    if (node.isForeign && node.isConfigured && node.wasAccepted && this.#isOnlyOption(node)) {
      // The cluster is gone and its endpoint now serves another one, as it does after a restore.
      node.isForeign = false;
      this.#clusterId = clusterId;
      this.#identity = identity;
      this.#deps.clusterReplaced();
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
      if (other.connection?.identity) this.verify(other, other.connection);
    }
    return true;
  }

  #isSameCluster(
    node: KnownNode,
    { clusterId, identity }: Pick<Connection, "clusterId" | "identity">,
  ): boolean {
    if (clusterId !== this.#clusterId) return false;
    // The nodes of an in-process test cluster report no identity, so only their cluster id can be compared.
    if (identity === undefined || identity === this.#identity) return true;
    // A node that has just started may not know the identity yet. It is used only if it is the last endpoint left.
    if (identity === "") return node.isConfigured && this.#isOnlyOption(node);
    if (this.#identity !== "") return false;
    // While an endpoint that would report an identity has reported none, a discovered node cannot be verified.
    const isUnconfirmed = (other: KnownNode): boolean =>
      other.isConfigured && other.connection?.identity === "";
    return node.isConfigured || ![...this.#nodes.values()].some(isUnconfirmed);
  }

  /** Whether every other node has been tried, and none of them serves the pool's cluster. */
  #isOnlyOption(node: KnownNode): boolean {
    this.#deps.connectStandbys();
    return [...this.#nodes.values()].every(
      (other) => other === node || other.connection === undefined || other.failures > 0,
    );
  }
}
