/**
 * Keeps nodes apart whose data has different lineages. Restored data keeps the log index and term of its backup, so
 * Raft would take a restored node for a lagging member of the original cluster, or of a cluster that was restored from
 * another backup, although its state is different.
 *
 * Each node reports its lineage in its `features` frames, and exchanges no other frame with a peer of another lineage.
 * A restored node also replicates with no peer until that peer has reported on the current connection.
 * An empty node matches every lineage, and gets its own with the data that it receives.
 *
 * Nodes that were never restored also compare the cluster's identity, because a node that has lost its directory may
 * found a second cluster of the same name. A node that reports no identity, because it does not know one yet, matches
 * every identity. A restore replaces the identity while the cluster runs, so restored nodes compare only their lineage.
 */
import type { NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { RaftStatus } from "@kqueuey/raft";
import type { NodeEvents } from "../api/node-config.ts";
import type { Net } from "../api/ports.ts";
import { IDENTITY_SETTING } from "../layout/node-settings.ts";
import { identityIn } from "../wire/features.ts";
import { type Frame, isFeaturesFrame, isReplicationFrame } from "../wire/frame.ts";

/** The lineage of data that was never restored. */
const ORIGINAL = "";
/** Reported by a node that has no data. */
const EMPTY = "empty";
/** Reported by a node that has not loaded its data yet. */
const LOADING = "loading";

const ADVICE =
  "to rebuild one node, start it with an empty data directory; to restore the cluster, restore the same backup with the same peers on every node";
const IDENTITY_ADVICE =
  "a node probably lost its data directory and founded a second cluster; move that cluster's messages with kqueuey move, stop it, and use kqueuey cluster replace";

/** What a node reports about the origin of its data. */
interface Origin {
  readonly lineage: string;
  readonly identity: string | undefined;
}

/** The part of group 0's replica that the filter reads. */
export interface LineageReplica {
  readonly machine: Pick<QueueMachine, "appliedIndex" | "lineage" | "setting">;
  readonly raft: {
    status(): Pick<RaftStatus, "firstIndex" | "lastIndex" | "probation">;
  };
}

/** The collaborators of {@link LineageFilter}. */
export interface LineageFilterDeps {
  /** Returns group 0's replica, once it is loaded. */
  replica(): LineageReplica | undefined;
  /** Returns true while the node has an empty directory and has not decided whether to bootstrap. */
  isGreeting(): boolean;
  /** Returns true if the node knows of another member of its cluster. */
  hasOtherMembers(): boolean;
  /** Sends this node's report to one peer, or by default to all. */
  report(peer?: NodeId): void;
  readonly log: NodeEvents["log"];
}

/** Decides which frames this node exchanges with each peer. */
export class LineageFilter {
  readonly #deps: LineageFilterDeps;
  #own: Origin = { lineage: LOADING, identity: undefined };
  #isRestored = false;
  /** What each peer has reported on its current connection. */
  readonly #peers = new Map<NodeId, Origin>();
  /** A peer stays in this set until its next report, because its frames may still arrive after one direction closes. */
  readonly #conflicting = new Set<NodeId>();

  constructor(deps: LineageFilterDeps) {
    this.#deps = deps;
  }

  /** The lineage and the identity that this node reports. */
  get own(): Origin {
    return this.#own;
  }

  /** Reads this node's lineage again. Call it when the state has been loaded or replaced, and at every tick. */
  refresh(): void {
    const lineage = this.#read();
    const identity =
      lineage === ORIGINAL ? this.#deps.replica()?.machine.setting(IDENTITY_SETTING) : undefined;
    if (lineage === this.#own.lineage && identity === this.#own.identity) return;
    this.#own = { lineage, identity };
    this.#isRestored = isRestored(lineage);
    for (const [peer, origin] of this.#peers) this.#compare(peer, origin);
    if (this.#isRestored || identity !== undefined) this.#deps.report();
  }

  /** Records the lineage that a peer reported. */
  record(
    peer: NodeId,
    { lineage: reported = ORIGINAL, names }: Extract<Frame, { kind: "features" }>,
  ): void {
    const isNew = this.#peers.get(peer)?.lineage !== reported;
    this.#compare(peer, { lineage: reported, identity: identityIn(names) });
    // A restored peer waits for this node's report, so it should not have to wait for the periodic one.
    if (isNew && isRestored(reported)) this.#deps.report(peer);
  }

  /** Forgets a disconnected peer's lineage, because it may return with other data. */
  forget(peer: NodeId): void {
    this.#peers.delete(peer);
  }

  /** Returns true if the frame that starts with `bytes` may be sent to the peer or accepted from it. */
  allows(peer: NodeId, bytes: Uint8Array | undefined): boolean {
    if (this.ignores(peer)) return isFeaturesFrame(bytes);
    const isUnconfirmed =
      this.#isRestored && (this.#peers.get(peer)?.lineage ?? LOADING) === LOADING;
    return !isUnconfirmed || !isReplicationFrame(bytes);
  }

  /** Wraps the network so that it sends only the frames that are allowed. */
  guard(net: Net): Net {
    return {
      send: (to, channel, frame, urgency) =>
        this.allows(to, frame[0]) && net.send(to, channel, frame, urgency),
    };
  }

  /** Returns true if the peer last reported a lineage or an identity that conflicts with this node's. */
  conflicts(peer: NodeId): boolean {
    return this.#conflicting.has(peer);
  }

  /**
   * Returns true if this node only compares the peer's reports with its own. A cluster's only member ignores all peers,
   * even before it has an identity, because it adds every real peer itself. In probation, it may have forgotten them.
   */
  ignores(peer: NodeId): boolean {
    if (this.conflicts(peer)) return true;
    return !this.#deps.hasOtherMembers() && this.#deps.replica()?.raft.status().probation !== true;
  }

  /**
   * True if a node of another cluster is connected, and thus takes this node for one of its members. A restored node is
   * exempt, because it was created on purpose, and nodes of its predecessor may still dial it.
   */
  get isClaimedByOtherCluster(): boolean {
    return !this.#isRestored && [...this.#peers.keys()].some((peer) => this.ignores(peer));
  }

  /** Describes the connected peers that have other data, or returns undefined if there are none. */
  describeConflicts(): string | undefined {
    const others = [...this.#peers].filter(([peer]) => this.conflicts(peer));
    return others.length === 0 ? undefined : this.#describe(others);
  }

  #read(): string {
    const replica = this.#deps.replica();
    if (replica === undefined) return this.#deps.isGreeting() ? EMPTY : LOADING;
    const { machine, raft } = replica;
    if (machine.appliedIndex > 0) return machine.lineage;
    // A log that starts at index 1 was never restored. A node that is installing its first snapshot is still empty.
    const { firstIndex, lastIndex } = raft.status();
    return firstIndex === 1 && lastIndex > 0 ? ORIGINAL : EMPTY;
  }

  #compare(peer: NodeId, known: Origin): void {
    if (areCompatible(this.#own.lineage, known.lineage) && !differInIdentity(this.#own, known)) {
      this.#conflicting.delete(peer);
    } else if (!this.conflicts(peer)) {
      this.#conflicting.add(peer);
      this.#deps.log("error", "peer.lineage_differs", {
        peer,
        why: this.#describe([[peer, known]]),
      });
    }
    this.#peers.set(peer, known);
  }

  #describe(peers: readonly (readonly [NodeId, Origin])[]): string {
    const isSeparate = peers.every(([, origin]) => differInIdentity(this.#own, origin));
    const describe = isSeparate ? describeIdentity : describeLineage;
    const others = peers.map(([peer, origin]) => `node ${peer} ${describe(origin)}`);
    return `the nodes do not have the same data: this node ${describe(this.#own)}, but ${others.join(" and ")}; ${isSeparate ? IDENTITY_ADVICE : ADVICE}`;
  }
}

function isRestored(lineage: string): boolean {
  return lineage !== ORIGINAL && lineage !== EMPTY && lineage !== LOADING;
}

/** A node that has not completed its restore yet is compatible with every cluster that started from its backup. */
function areCompatible(one: string, other: string): boolean {
  if (one === EMPTY || one === LOADING || other === EMPTY || other === LOADING) return true;
  return one === other || one === backupOf(other) || other === backupOf(one);
}

function differInIdentity({ identity: one }: Origin, { identity: other }: Origin): boolean {
  return one !== undefined && other !== undefined && one !== other;
}

function backupOf(lineage: string): string {
  return lineage.split("/", 1)[0] ?? lineage;
}

function describeIdentity({ identity }: Origin): string {
  return `belongs to the cluster with identity ${identity}`;
}

function describeLineage({ lineage }: Origin): string {
  if (lineage === ORIGINAL) return "was not restored from a backup";
  return `was restored from backup state ${lineage}`;
}
