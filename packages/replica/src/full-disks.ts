/**
 * What a replica does about full disks, its own and the others'. A full node has a few segments of log left, and only
 * tombstones give it more: so what is left must not go to sends while the cluster needs that node.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import {
  type AppendRequest,
  majoritySize,
  type PeerStatus,
  type Raft,
  type RaftStatus,
} from "@kqueuey/raft";
import type { GroupStore } from "@kqueuey/storage";

/** Nothing is proposed while leadership is handed over: a try that fails must not come again at once. */
const HAND_OVER_EVERY_MS = 5_000;
/** Who lacks more entries may not have them in the time that a hand-over has. */
const SUCCESSOR_LAG_MAX = 256;
/** Each answer has the leader send a window of entries anew, which would be dropped like the last. */
const SILENT_MS = 2_000;
/** What the log takes for an entry beside its data, at most. */
const ENTRY_BYTES = 64;

export interface FullDisksOutside {
  isStorageFull(): boolean;
  /** Other nodes that say so of theirs. */
  readonly fullPeers: ReadonlySet<NodeId>;
}

export interface FullDisksParts {
  readonly raft: Pick<Raft, "transferLeadership"> & {
    status(): Pick<RaftStatus, "id" | "lastIndex"> & {
      readonly peers: readonly Pick<PeerStatus, "id" | "role" | "active" | "match">[];
    };
  };
  readonly store: Pick<GroupStore, "logRoomBytes">;
}

export class FullDisks {
  readonly #parts: FullDisksParts;
  readonly #outside: FullDisksOutside;
  /** As of the last tick: asking costs more than a send does. */
  #hadRoom = false;
  #nextHandOverMs = 0;
  #lastSuccessor = 0;
  /** Of appends that were let in, and that the log has not heard of. */
  #admittedBytes = 0;
  #dropped: { readonly bytes: number; readonly untilMs: number } | undefined;

  constructor(parts: FullDisksParts, outside: FullDisksOutside) {
    this.#parts = parts;
    this.#outside = outside;
  }

  /** Of a leader: its own disk has room, and so have those of a majority. */
  get takesSends(): boolean {
    if (this.#outside.isStorageFull()) return false;
    return this.#outside.fullPeers.size === 0 || this.#hadRoom || this.#hasMajorityRoom();
  }

  /** A snapshot keeps its bodies on the leader's disk: a full one makes none for who has no room for it either. */
  withholdsSnapshot(to: NodeId): boolean {
    return this.#outside.isStorageFull() && this.#outside.fullPeers.has(to);
  }

  /** A leader that is full hands over where the others can take sends without it. */
  tick(nowMs: MonotonicMs, isLeader: boolean): void {
    this.#hadRoom = isLeader && this.#outside.fullPeers.size > 0 && this.#hasMajorityRoom();
    if (!isLeader || !this.#outside.isStorageFull() || nowMs < this.#nextHandOverMs) return;
    const { raft } = this.#parts;
    const { roomy, needed } = this.#otherVoters();
    const { lastIndex } = raft.status();
    const able = roomy.filter(({ match }) => lastIndex - match <= SUCCESSOR_LAG_MAX);
    // In turn: one that is drained gives it back.
    const successor = able.find(({ id }) => id > this.#lastSuccessor) ?? able[0];
    if (successor === undefined || roomy.length < needed) return;
    this.#lastSuccessor = successor.id;
    this.#nextHandOverMs = nowMs + HAND_OVER_EVERY_MS;
    raft.transferLeadership(successor.id);
  }

  /**
   * What a follower takes of an append; undefined: nothing. Entries that waited for room in the log would keep all back
   * that comes after them: votes, and the snapshot that tells this node what was drained meanwhile.
   */
  admit(append: AppendRequest, nowMs: MonotonicMs): AppendRequest | undefined {
    if (!this.#outside.isStorageFull()) return append;
    const room = Math.max(0, this.#parts.store.logHeadroomBytes() - this.#admittedBytes);
    const dropped = this.#dropped;
    if (dropped !== undefined && room < dropped.bytes && nowMs < dropped.untilMs) return undefined;
    const bytes = append.entries.reduce((sum, { data }) => sum + ENTRY_BYTES + data.length, 0);
    if (bytes <= room) {
      this.#admittedBytes += bytes;
      return append;
    }
    this.#dropped = { bytes, untilMs: nowMs + SILENT_MS };
    // The answer tells the leader how far this log is.
    return { ...append, entries: [] };
  }

  /** Raft has handed to the log what it wanted of all that was admitted. */
  handedOver(): void {
    this.#admittedBytes = 0;
  }

  /** A majority that is missing for other reasons is told in other words. */
  #hasMajorityRoom(): boolean {
    const { roomy, needed, isAnyFull } = this.#otherVoters();
    return !isAnyFull || roomy.length + 1 >= needed;
  }

  #otherVoters(): {
    readonly roomy: readonly Pick<PeerStatus, "id" | "match">[];
    /** Of all voters, this one included. */
    readonly needed: number;
    readonly isAnyFull: boolean;
  } {
    const { fullPeers } = this.#outside;
    const { id: self, peers } = this.#parts.raft.status();
    const voters = peers.filter(({ id, role }) => id !== self && role === "voter");
    return {
      roomy: voters.filter(({ id, active }) => active && !fullPeers.has(id)),
      needed: majoritySize(voters.length + 1),
      isAnyFull: voters.some(({ id }) => fullPeers.has(id)),
    };
  }
}
