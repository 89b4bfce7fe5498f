/**
 * Keeps nodes apart whose data has different lineages. Restored data keeps the log index and term of its backup, so
 * Raft would take a restored node for a lagging member of the original cluster, or of a cluster that was restored from
 * another backup, although its state is different.
 *
 * Each node reports its lineage in its `features` frames, and exchanges no other frame with a peer of another lineage.
 * A restored node also replicates with no peer until that peer has reported on the current connection.
 * An empty node matches every lineage, and gets its own with the data that it receives.
 */
import type { NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { RaftStatus } from "@kqueuey/raft";
import type { NodeEvents } from "../api/node-config.ts";
import type { Net } from "../api/ports.ts";
import { type Frame, isFeaturesFrame, isReplicationFrame } from "../wire/frame.ts";

/** The lineage of data that was never restored. */
const ORIGINAL = "";
/** Reported by a node that has no data. */
const EMPTY = "empty";
/** Reported by a node that has not loaded its data yet. */
const LOADING = "loading";

const ADVICE =
  "to rebuild one node, start it with an empty data directory; to restore the cluster, restore the same backup with the same peers on every node";

/** The part of group 0's replica that the filter reads. */
export interface LineageReplica {
  readonly machine: Pick<QueueMachine, "appliedIndex" | "lineage">;
  readonly raft: {
    status(): Pick<RaftStatus, "firstIndex" | "lastIndex">;
  };
}

/** The collaborators of {@link LineageFilter}. */
export interface LineageFilterDeps {
  /** Returns group 0's replica, once it is loaded. */
  replica(): LineageReplica | undefined;
  /** Returns true while the node has an empty directory and has not decided whether to bootstrap. */
  isGreeting(): boolean;
  /** Sends this node's report to one peer, or by default to all. */
  report(peer?: NodeId): void;
  readonly log: NodeEvents["log"];
}

/** Decides which frames this node exchanges with each peer. */
export class LineageFilter {
  readonly #deps: LineageFilterDeps;
  #own = LOADING;
  #isRestored = false;
  /** What each peer has reported on its current connection, and whether that conflicts with this node's lineage. */
  readonly #peers = new Map<NodeId, { readonly lineage: string; readonly conflicts: boolean }>();

  constructor(deps: LineageFilterDeps) {
    this.#deps = deps;
  }

  /** The lineage that this node reports. */
  get own(): string {
    return this.#own;
  }

  /** Reads this node's lineage again. Call it when the state has been loaded or replaced, and at every tick. */
  refresh(): void {
    const own = this.#read();
    if (own === this.#own) return;
    this.#own = own;
    this.#isRestored = isRestored(own);
    for (const [peer, { lineage }] of this.#peers) this.#compare(peer, lineage);
    if (this.#isRestored) this.#deps.report();
  }

  /** Records the lineage that a peer reported. */
  record(
    peer: NodeId,
    { lineage: reported = ORIGINAL }: Extract<Frame, { kind: "features" }>,
  ): void {
    const isNew = this.#peers.get(peer)?.lineage !== reported;
    this.#compare(peer, reported);
    // A restored peer waits for this node's report, so it should not have to wait for the periodic one.
    if (isNew && isRestored(reported)) this.#deps.report(peer);
  }

  /** Forgets a disconnected peer's lineage, because it may return with other data. */
  forget(peer: NodeId): void {
    this.#peers.delete(peer);
  }

  /** Returns true if the frame that starts with `bytes` may be sent to the peer or accepted from it. */
  allows(peer: NodeId, bytes: Uint8Array | undefined): boolean {
    const known = this.#peers.get(peer);
    if (known?.conflicts === true) return isFeaturesFrame(bytes);
    const isUnconfirmed = this.#isRestored && (known === undefined || known.lineage === LOADING);
    return !isUnconfirmed || !isReplicationFrame(bytes);
  }

  /** Wraps the network so that it sends only the frames that are allowed. */
  guard(net: Net): Net {
    return {
      send: (to, channel, frame, urgency) =>
        this.allows(to, frame[0]) && net.send(to, channel, frame, urgency),
    };
  }

  /** Returns true if the peer has reported a lineage that conflicts with this node's. */
  conflicts(peer: NodeId): boolean {
    return this.#peers.get(peer)?.conflicts === true;
  }

  /** Describes the connected peers that have another lineage, or returns undefined if there are none. */
  describeConflicts(): string | undefined {
    const others = [...this.#peers].filter(([, { conflicts }]) => conflicts);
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

  #compare(peer: NodeId, lineage: string): void {
    const known = {
      lineage,
      conflicts: !areCompatible(this.#own, lineage),
    };
    if (known.conflicts && !this.conflicts(peer)) {
      this.#deps.log("error", "peer.lineage_differs", {
        peer,
        why: this.#describe([[peer, known]]),
      });
    }
    this.#peers.set(peer, known);
  }

  #describe(peers: readonly (readonly [NodeId, { readonly lineage: string }])[]): string {
    const others = peers.map(([peer, { lineage }]) => `node ${peer} ${describe(lineage)}`);
    return `the nodes do not have the same data: this node ${describe(this.#own)}, but ${others.join(" and ")}; ${ADVICE}`;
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

function backupOf(lineage: string): string {
  return lineage.split("/", 1)[0] ?? lineage;
}

function describe(lineage: string): string {
  if (lineage === ORIGINAL) return "was not restored from a backup";
  return `was restored from backup state ${lineage}`;
}
