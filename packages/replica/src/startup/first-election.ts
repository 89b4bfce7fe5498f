/**
 * Starts the first elections after the whole cluster has started, without waiting for the election timeout. They must
 * not start before every member has opened its replica of group 0. A founding member that finds the cluster past term 0
 * starts in probation, and the member that is still missing may be the only one that can detect a stale disk. A peer
 * may still be loading its data groups, whose elections then use the ordinary quorum.
 */
import type { MonotonicMs } from "@kqueuey/base";
import type { Raft, SoftState } from "@kqueuey/raft";
import type { NodeReport } from "../health/peer-status.ts";

/**
 * A node that restarts as its cluster's only member may be an old copy from before the cluster grew. Within this time
 * the real members have normally redialled it, so it is never ready (see peer-readiness.ts).
 */
const ALONE_AFTER_MS = 400;

/** The part of a replica that {@link FirstElection} uses. */
export interface ElectingReplica {
  readonly role: SoftState;
  readonly raft: Pick<Raft, "shortenElectionTimer">;
}

/** The collaborators of {@link FirstElection}. */
export interface FirstElectionDeps {
  /** Returns the replica of group 0, once it is open. */
  metadata(): ElectingReplica | undefined;
  /** Returns all replicas, or undefined while some are still being loaded. */
  loadedReplicas(): Iterable<ElectingReplica> | undefined;
  peerReports(): readonly NodeReport[];
  /** Sends this node's status to its peers. */
  announce(): void;
}

/** Waits until all members are followers in group 0, and then shortens this node's election timers once. */
export class FirstElection {
  readonly #deps: FirstElectionDeps;
  #openedAtMs: MonotonicMs | undefined;
  #isDone = false;

  constructor(deps: FirstElectionDeps) {
    this.#deps = deps;
  }

  tick(nowMs: MonotonicMs): void {
    const metadata = this.#isDone ? undefined : this.#deps.metadata();
    if (metadata === undefined) return;
    if (this.#openedAtMs === undefined) this.#deps.announce();
    this.#openedAtMs ??= nowMs;
    this.#isDone = metadata.role.leader !== 0;
    const replicas = this.#deps.loadedReplicas();
    const peers = this.#deps.peerReports();
    if (this.#isDone || replicas === undefined || peers.some(({ role }) => role !== "follower"))
      return;
    const hasRestartedAlone = peers.length === 0 && metadata.role.term > 0;
    if (hasRestartedAlone && nowMs < this.#openedAtMs + ALONE_AFTER_MS) return;
    this.#isDone = true;
    for (const { raft, role } of replicas) if (role.leader === 0) raft.shortenElectionTimer();
  }
}
