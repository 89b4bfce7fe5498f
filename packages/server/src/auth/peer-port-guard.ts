/**
 * Enforces the rule of `config/peer-auth-choice.ts` while a node runs. It concerns a node whose peer port other machines
 * can reach, and that has neither `peerTlsDirectory` nor `peerAuth`.
 *
 * - Such a node closes its peer port as soon as it knows that it requires access keys. A member of a secured cluster
 *   learns that from its Raft log, so it may need its peers until then.
 * - It then exits, unless it is the only member. A single node, such as one container, keeps serving its clients.
 * - The operations that would make a running node exit are refused: securing its cluster, and adding a second member.
 */
import { KQueueyError, listOf } from "@kqueuey/contract";
import type { NodeReport } from "@kqueuey/replica";
import {
  describeMissingPeerAuth,
  lacksPeerAuth,
  PEER_AUTH_CHOICES,
  type PeerPortConfig,
} from "../config/peer-auth-choice.ts";
import type { ServerConfig } from "../config/spec.ts";
import { configInvalid } from "../config/startup-errors.ts";
import { parseLacksPeerAuth } from "../host/node-info.ts";

/** The dependencies of `PeerPortGuard`. */
export interface PeerPortGuardDeps {
  /** Returns true if the node has `auth: all`, or its replica shows that the cluster is secured. */
  requiresKeys(): boolean;
  /** Returns true once the node's replica is recent enough for `requiresKeys` to be reliable. */
  isCaughtUp(): boolean;
  /** Returns one report for each other member, whether or not it is running. */
  peerReports(): readonly Pick<NodeReport, "id" | "nodeInfo">[];
}

/** Decides whether a node may use its peer port. */
export class PeerPortGuard {
  /** True if the guard restricts this node. The node reports it to its peers. */
  readonly lacksPeerAuth: boolean;
  readonly #config: PeerPortConfig & Pick<ServerConfig, "nodeId">;
  readonly #deps: PeerPortGuardDeps;

  constructor(config: PeerPortConfig & Pick<ServerConfig, "nodeId">, deps: PeerPortGuardDeps) {
    this.lacksPeerAuth = lacksPeerAuth(config);
    this.#config = config;
    this.#deps = deps;
  }

  /** True if the node must neither listen for peers nor dial them. It then stays true until the node stops. */
  get mustClose(): boolean {
    return this.lacksPeerAuth && this.#deps.requiresKeys();
  }

  /** Whether a peer may connect. A single node needs no peer to find out if its cluster is secured, so it waits. */
  get admitsPeers(): boolean {
    if (!this.lacksPeerAuth) return true;
    return !this.mustClose && (this.#hasPeers() || this.#deps.isCaughtUp());
  }

  /** Returns the error with which the node must exit, or undefined if it may run. */
  refusal(): KQueueyError | undefined {
    if (!this.mustClose || !this.#hasPeers()) return undefined;
    return configInvalid(describeMissingPeerAuth(this.#config));
  }

  /**
   * Throws UNSAFE if securing the cluster would make a running member exit. A member that is down does not prevent it,
   * and exits when it returns without the setting.
   */
  requireSecurable(): void {
    const peers = this.#deps.peerReports();
    const lacking = peers.filter(({ nodeInfo }) => parseLacksPeerAuth(nodeInfo));
    const ids: number[] = lacking.map(({ id }) => id);
    if (this.lacksPeerAuth && peers.length > 0) ids.push(this.#config.nodeId);
    if (ids.length === 0) return;
    ids.sort((one, other) => one - other);
    throw new KQueueyError(
      "UNSAFE",
      `the cluster was not secured, because anyone who can reach the peer port of ${listOf("node", ids)} could still read ` +
        `and change all data. First set peerTlsDirectory or peerAuth on every node. ${PEER_AUTH_CHOICES}`,
    );
  }

  /** Throws UNSAFE if this node has closed its peer port, so that no other node could connect to it. */
  requireGrowable(): void {
    if (!this.mustClose) return;
    throw new KQueueyError(
      "UNSAFE",
      `node ${this.#config.nodeId} admits no other node, because it requires access keys and nothing protects its peer ` +
        `port. First restart it with peerTlsDirectory or peerAuth. ${PEER_AUTH_CHOICES}`,
    );
  }

  #hasPeers(): boolean {
    return this.#deps.peerReports().length > 0;
  }
}
