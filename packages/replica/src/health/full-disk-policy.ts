/**
 * Decides what a replica does when its own disk or a peer's disk is full. A node with a full disk has only a few WAL
 * segments left, and it needs them to log the message deletions that free more space. While the cluster depends on that
 * node, the remaining space must therefore not be spent on sends.
 */

import type { MonotonicMs, NodeId } from "@kqueuey/base";
import {
  type AppendRequest,
  majoritySize,
  type PeerStatus,
  type Raft,
  type RaftStatus,
} from "@kqueuey/raft";
import type { DiskRoom, GroupStore } from "@kqueuey/storage";
import { AMPLE_ROOM, type DiskSpace } from "./disk-space.ts";
import { SUCCESSOR_LAG_MAX, TRANSFER_INTERVAL_MS } from "./transfer-rules.ts";

/** How long a full follower ignores appends. Each response would make the leader resend entries that do not fit. */
const IGNORE_APPENDS_MS = 2_000;
/** An upper bound of the WAL's overhead per entry. */
const ENTRY_BYTES = 64;
/** The room of a full node that has not reported any yet. */
const NO_ROOM: DiskRoom = { roomBytes: 0, segmentBytes: 1 };

/** Reports which disks are full. */
export interface DiskSpaceView {
  isStorageFull(): boolean;
  /** The peers that report a full disk. */
  readonly fullPeers: ReadonlySet<NodeId>;
  readonly diskSpace: DiskSpace;
}

/** The parts of Raft and the store that {@link FullDiskPolicy} uses. */
export interface FullDiskPolicyDeps {
  readonly raft: Pick<Raft, "transferLeadership"> & {
    status(): Pick<RaftStatus, "id" | "lastIndex"> & {
      readonly peers: readonly Pick<PeerStatus, "id" | "role" | "active" | "state" | "match">[];
    };
  };
  readonly store: Pick<GroupStore, "logHeadroomBytes">;
}

/** Rejects sends, transfers leadership and drops appends when disks are full. */
export class FullDiskPolicy {
  readonly #deps: FullDiskPolicyDeps;
  readonly #space: DiskSpaceView;
  /** Cached on each tick, because computing it costs more than a send. */
  #majorityHadSpace = false;
  #rooms: { readonly quorum: DiskRoom; readonly leader: DiskRoom } | undefined;
  #nextTransferMs = 0;
  #lastSuccessor = 0;
  /** The bytes of admitted appends that have not been submitted to the WAL yet. All replicas share the WAL. */
  readonly #shared: { admittedBytes: number };
  /** The highest committed index that this follower could not store for lack of space. */
  #missedIndex = 0;
  #dropped: { readonly bytes: number; readonly untilMs: number } | undefined;

  constructor(deps: FullDiskPolicyDeps, space: DiskSpaceView, shared: { admittedBytes: number }) {
    this.#shared = shared;
    this.#deps = deps;
    this.#space = space;
  }

  /** On the leader, true if its own disk and those of a majority have free space. */
  get acceptsSends(): boolean {
    if (this.#space.isStorageFull()) return false;
    return this.#space.fullPeers.size === 0 || this.#majorityHadSpace || this.#majorityHasSpace();
  }

  /** On the leader, true if the other voters that have space are a quorum, so that one of them can take over. */
  get canHandOver(): boolean {
    const { withSpace, needed } = this.#otherVoters();
    return withSpace.length >= needed;
  }

  /** On the leader, the room that a quorum of the active voters has. A minority of small disks does not lower it. */
  get quorumRoom(): DiskRoom {
    this.#rooms ??= this.#measureRooms();
    return this.#rooms.quorum;
  }

  /** The same for a quorum that includes this leader, which has to write every entry that it proposes. */
  get leaderRoom(): DiskRoom {
    this.#rooms ??= this.#measureRooms();
    return this.#rooms.leader;
  }

  /**
   * Returns true if no snapshot should be sent because this node's disk and the peer's are both full. The snapshot
   * would keep the leader from deleting bodies during the transfer, and it would not fit on the peer's disk.
   */
  withholdsSnapshot(to: NodeId): boolean {
    return this.#space.isStorageFull() && this.#space.fullPeers.has(to);
  }

  /** On the leader, true if the voters that have space and receive entries are a quorum without `peer`. */
  hasQuorumWithout(peer: NodeId): boolean {
    const { withSpace, needed } = this.#otherVoters();
    const others = withSpace.filter(({ id, state }) => id !== peer && state === "replicate");
    return others.length + 1 >= needed;
  }

  /** Transfers leadership away from a full leader if the other voters can accept sends without it. */
  tick(nowMs: MonotonicMs, isLeader: boolean): void {
    this.#rooms = undefined;
    // After a recovery of the group, a leader's log can end before an index that was once committed.
    if (isLeader) this.#missedIndex = 0;
    this.#majorityHadSpace = isLeader && this.#space.fullPeers.size > 0 && this.#majorityHasSpace();
    if (!isLeader || !this.#space.isStorageFull() || nowMs < this.#nextTransferMs) return;
    const { raft } = this.#deps;
    const { withSpace, needed } = this.#otherVoters();
    const { lastIndex } = raft.status();
    // A new leader counts every peer as active, so only the state shows whether a peer has responded.
    const candidates = withSpace.filter(
      ({ state, match }) => state === "replicate" && lastIndex - match <= SUCCESSOR_LAG_MAX,
    );
    // Rotate through the candidates, because a node that an operator has drained transfers leadership straight back.
    const successor = candidates.find(({ id }) => id > this.#lastSuccessor) ?? candidates[0];
    if (successor === undefined || withSpace.length < needed) return;
    this.#lastSuccessor = successor.id;
    this.#nextTransferMs = nowMs + TRANSFER_INTERVAL_MS;
    raft.transferLeadership(successor.id);
  }

  /**
   * Returns the part of an append that a follower accepts, or undefined to ignore it. Entries that waited for space in
   * the WAL would block all later writes, including votes and the snapshot that would free this node's space.
   */
  admit(append: AppendRequest, nowMs: MonotonicMs): AppendRequest | undefined {
    if (!this.#space.isStorageFull()) return append;
    const freeBytes = Math.max(0, this.#deps.store.logHeadroomBytes() - this.#shared.admittedBytes);
    const dropped = this.#dropped;
    if (dropped !== undefined && freeBytes < dropped.bytes && nowMs < dropped.untilMs)
      return undefined;
    const bytes = append.entries.reduce((sum, { data }) => sum + ENTRY_BYTES + data.length, 0);
    if (bytes <= freeBytes) {
      this.#shared.admittedBytes += bytes;
      return append;
    }
    this.#dropped = { bytes, untilMs: nowMs + IGNORE_APPENDS_MS };
    this.recordMissed(append.commit);
    // Accept it without entries, so that the response still tells the leader where this log ends.
    return { ...append, entries: [] };
  }

  /** Reports that the committed entries up to `index`, or a snapshot of them, did not fit on the disk. */
  recordMissed(index: number): void {
    this.#missedIndex = Math.max(this.#missedIndex, index);
  }

  get missedIndex(): number {
    return this.#missedIndex;
  }

  /** Reports that Raft has submitted all admitted entries that it needs to the WAL. */
  entriesSubmitted(): void {
    this.#shared.admittedBytes = 0;
  }

  /**
   * Returns false only if some voter's disk is full and the active voters with free space are not a majority. A
   * majority that is missing for other reasons produces a different error.
   */
  #majorityHasSpace(): boolean {
    const { withSpace, needed, isAnyFull } = this.#otherVoters();
    return !isAnyFull || withSpace.length + 1 >= needed;
  }

  #measureRooms(): { readonly quorum: DiskRoom; readonly leader: DiskRoom } {
    const { diskSpace, fullPeers } = this.#space;
    const { id: self, peers } = this.#deps.raft.status();
    const voters = peers.filter(({ id, role }) => id !== self && role === "voter");
    const own = diskSpace.ownRoom ?? (this.#space.isStorageFull() ? NO_ROOM : AMPLE_ROOM);
    const rooms = voters
      .filter(({ active }) => active)
      .map(({ id }) => diskSpace.roomOf(id) ?? (fullPeers.has(id) ? NO_ROOM : AMPLE_ROOM))
      .concat(own)
      .sort((a, b) => segmentsOf(b) - segmentsOf(a));
    const quorum = rooms[majoritySize(voters.length + 1) - 1] ?? rooms.at(-1) ?? own;
    return { quorum, leader: segmentsOf(own) < segmentsOf(quorum) ? own : quorum };
  }

  #otherVoters(): {
    readonly withSpace: readonly Pick<PeerStatus, "id" | "state" | "match">[];
    /** The majority size of all voters, including this node. */
    readonly needed: number;
    readonly isAnyFull: boolean;
  } {
    const { fullPeers } = this.#space;
    const { id: self, peers } = this.#deps.raft.status();
    const voters = peers.filter(({ id, role }) => id !== self && role === "voter");
    return {
      withSpace: voters.filter(({ id, active }) => active && !fullPeers.has(id)),
      needed: majoritySize(voters.length + 1),
      isAnyFull: voters.some(({ id }) => fullPeers.has(id)),
    };
  }
}

function segmentsOf({ roomBytes, segmentBytes }: DiskRoom): number {
  return roomBytes / segmentBytes;
}
