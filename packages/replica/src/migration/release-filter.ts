/**
 * Keeps a node apart from peers that are older than the previous release. Such a peer could not read this node's
 * frames or log entries, and as a leader it might serve clients by the rules of an old level.
 */
import { lastReleaseOf, type NodeId } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import type { NodeEvents } from "../api/node-config.ts";
import type { Net } from "../api/ports.ts";
import { highestLevel } from "../wire/features.ts";
import { decodeFrame, isFeaturesFrame, isReplicationFrame, isStatusFrame } from "../wire/frame.ts";

/** The previous release, from which a rolling upgrade works. */
const OLDEST_PEER_RELEASE = lastReleaseOf(LEVEL_MIN);
/**
 * Release 0.1.0 reports no features, so it is recognised by this many status frames without them. Later releases repeat
 * their features with at least every fourth status, and one such report may be lost.
 */
const STATUSES_WITHOUT_FEATURES = 10;

/** Names the peers that are too old, and both ways to upgrade the cluster. */
export function describeOlderPeers(peers: readonly number[]): string {
  const subject = peers.length === 1 ? `node ${peers[0]} runs` : `nodes ${peers.join(", ")} run`;
  return `${subject} a release older than ${OLDEST_PEER_RELEASE}, which cannot run beside this one: either stop all nodes and start them on this release, or do a rolling upgrade to ${OLDEST_PEER_RELEASE} and run kqueuey cluster upgrade first`;
}

/**
 * Returns whether a peer is too old, or undefined if this frame does not show it. Only the first result on a new
 * connection is valid: every release that reports features does so before its first status.
 */
export function isOlderPeer(bytes: Uint8Array): boolean | undefined {
  if (isStatusFrame(bytes)) return true;
  const names = reportedFeatures(bytes);
  return names && !isSupportedRelease(names, LEVEL_MIN);
}

function reportedFeatures(bytes: Uint8Array): readonly string[] | undefined {
  const frame = isFeaturesFrame(bytes) ? decodeFrame(bytes) : undefined;
  return frame?.kind === "features" ? frame.names : undefined;
}

function isSupportedRelease(names: readonly string[], levelMin: number): boolean {
  return highestLevel((name) => names.includes(name)) >= levelMin;
}

/** Decides from each peer's release which frames this node exchanges with it. */
export class ReleaseFilter {
  readonly #levelMin: number;
  readonly #log: NodeEvents["log"];
  /** A peer stays in this set while it reconnects, so that replication resumes without waiting for its next report. */
  readonly #supported = new Set<NodeId>();
  readonly #older = new Set<NodeId>();
  /** The number of status frames from each peer since it connected or last reported its features. */
  readonly #statuses = new Map<NodeId, number>();

  constructor(levelMin: number, log: NodeEvents["log"]) {
    this.#levelMin = levelMin;
    this.#log = log;
  }

  /** Records what an incoming frame shows about the peer's release, and returns true if it may be processed. */
  accepts(peer: NodeId, bytes: Uint8Array): boolean {
    const names = reportedFeatures(bytes);
    if (names !== undefined) this.#record(peer, isSupportedRelease(names, this.#levelMin));
    if (this.#supported.has(peer)) return true;
    if (isStatusFrame(bytes)) {
      const statuses = (this.#statuses.get(peer) ?? 0) + 1;
      this.#statuses.set(peer, statuses);
      if (statuses >= STATUSES_WITHOUT_FEATURES) this.#record(peer, false);
      // A status would make the peer look healthy, and lead clients to its address.
      return false;
    }
    return !this.#older.has(peer) && !isReplicationFrame(bytes);
  }

  /** Wraps the network so that it sends only the frames that each peer's release allows. */
  guard(net: Net): Net {
    return {
      send: (to, channel, frame, urgency) =>
        this.#maySend(to, frame[0]) && net.send(to, channel, frame, urgency),
    };
  }

  #maySend(peer: NodeId, bytes: Uint8Array | undefined): boolean {
    if (this.#supported.has(peer)) return true;
    return this.#older.has(peer) ? isFeaturesFrame(bytes) : !isReplicationFrame(bytes);
  }

  /** Forgets that a disconnected peer was too old, because it may return with another release. */
  peerDown(peer: NodeId): void {
    this.#older.delete(peer);
    this.#statuses.delete(peer);
  }

  /** Describes the connected peers that are too old, or returns undefined if there are none. */
  describeConflicts(): string | undefined {
    const peers = [...this.#older].sort((one, other) => one - other);
    return peers.length === 0 ? undefined : describeOlderPeers(peers);
  }

  #record(peer: NodeId, isSupported: boolean): void {
    this.#statuses.delete(peer);
    if (isSupported) {
      this.#supported.add(peer);
      this.#older.delete(peer);
    } else if (!this.#older.has(peer)) {
      this.#supported.delete(peer);
      this.#older.add(peer);
      this.#log("error", "peer.too_old", { peer, why: describeOlderPeers([peer]) });
    }
  }
}
