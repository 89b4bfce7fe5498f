/**
 * Detects diverged replicas. At a fixed interval of entries, each replica sends its peers the running hash of its
 * state. A mismatch means that the state machine is not deterministic, or that memory or a disk is corrupt.
 *
 * A replica that differs from a majority of the voters stops, even if it is the leader. If no majority agrees in time,
 * the replicas that differ from the leader stop. The correct state is then unknown, but an unavailable replica is
 * better than replicas that give conflicting responses.
 */
import type { GroupId, LogIndex, MonotonicMs, NodeId } from "@kqueuey/base";
import { RecentMap } from "@kqueuey/base";
import type { RaftStatus } from "@kqueuey/raft";

/** Hashes are exchanged at every log index that is a multiple of this number. */
export const HASH_EVERY_ENTRIES = 1_024;
/** The number of most recent indexes whose hashes are kept. */
const INDEXES_KEPT = 64;
/** How long a replica that differs from the leader waits for a majority. */
const UNDECIDED_MS = 5_000;

/** The callbacks of {@link ConsistencyChecker}. */
export interface ConsistencyCheckerDeps {
  /** Sends a hash to all peers. */
  sendHash(index: LogIndex, hash: string): void;
  fatal(reason: string): void;
}

/** The replica whose state is being checked. */
export interface CheckedReplica {
  readonly group: GroupId;
  readonly raft: { status(): Pick<RaftStatus, "id" | "leader" | "membership"> };
}

/** Compares this replica's state hashes with those of its peers. */
export class ConsistencyChecker {
  readonly #replica: CheckedReplica;
  readonly #deps: ConsistencyCheckerDeps;
  /** The hash that each node, including this one, reported at each index. */
  readonly #hashes = new RecentMap<LogIndex, Map<NodeId, string>>(INDEXES_KEPT);
  /** The index at which this replica differs from the leader while no majority is known. */
  #mismatch: { readonly index: LogIndex; readonly sinceMs: MonotonicMs } | undefined;

  constructor(replica: CheckedReplica, deps: ConsistencyCheckerDeps) {
    this.#replica = replica;
    this.#deps = deps;
  }

  /** Records and broadcasts this replica's hash at `index`. */
  reached(index: LogIndex, hash: string, nowMs: MonotonicMs): void {
    this.#deps.sendHash(index, hash);
    this.recordHash(this.#replica.raft.status().id, { index, hash }, nowMs);
  }

  /** Records a node's hash at an index, which this replica may not have reached yet. */
  recordHash(
    node: NodeId,
    report: { readonly index: LogIndex; readonly hash: string },
    nowMs: MonotonicMs,
  ): void {
    const { index, hash } = report;
    const hashes = this.#hashes.get(index) ?? new Map<NodeId, string>();
    this.#hashes.set(index, hashes.set(node, hash));
    this.#compare(index, hashes, nowMs);
  }

  /** Stops a follower that has differed from the leader for too long while no majority has agreed on a hash. */
  tick(nowMs: MonotonicMs): void {
    if (this.#mismatch === undefined || nowMs - this.#mismatch.sinceMs < UNDECIDED_MS) return;
    const { index } = this.#mismatch;
    this.#mismatch = undefined;
    const { id, leader } = this.#replica.raft.status();
    if (leader !== id) this.#stop(index, "the leader's");
  }

  /** Drops all hashes, because a snapshot replaced the state. */
  reset(): void {
    this.#hashes.clear();
    this.#mismatch = undefined;
  }

  #compare(index: LogIndex, hashes: ReadonlyMap<NodeId, string>, nowMs: MonotonicMs): void {
    const { id, leader, membership } = this.#replica.raft.status();
    const own = hashes.get(id);
    if (own === undefined) return;
    const agreed = majorityOf(membership.members, hashes);
    if (agreed !== undefined) {
      if (this.#mismatch?.index === index) this.#mismatch = undefined;
      if (agreed !== own) this.#stop(index, "that of a majority");
    } else if (leader !== 0 && (hashes.get(leader) ?? own) !== own) {
      this.#mismatch ??= { index, sinceMs: nowMs };
    }
  }

  #stop(index: LogIndex, other: string): void {
    const { group } = this.#replica;
    this.#deps.fatal(
      `state of group ${group} at index ${index} differs from ${other}: stopping this diverged replica; keep a copy of its data directory and report this as a bug`,
    );
  }
}

/** Returns the hash that a majority of the voters reported, if there is one. */
function majorityOf(
  members: RaftStatus["membership"]["members"],
  hashes: ReadonlyMap<NodeId, string>,
): string | undefined {
  const counts = new Map<string, number>();
  let voters = 0;
  for (const { id, role } of members) {
    if (role !== "voter") continue;
    voters += 1;
    const hash = hashes.get(id);
    if (hash !== undefined) counts.set(hash, (counts.get(hash) ?? 0) + 1);
  }
  for (const [hash, count] of counts) if (count * 2 > voters) return hash;
  return undefined;
}
