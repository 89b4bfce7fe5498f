/**
 * Starts the first election of a new cluster without waiting for the election timeout. It must not start before every
 * founding member has opened its replica, because a member that finds the cluster past term 0 starts in probation.
 */
import type { Raft } from "@kqueuey/raft";
import type { NodeReport } from "../health/peer-status.ts";

/** The collaborators of {@link FirstElection}. */
export interface FirstElectionDeps {
  /** Returns the consensus state of group 0, once its replica is open. */
  raft(): Pick<Raft, "term" | "shortenElectionTimer"> | undefined;
  peerReports(): readonly NodeReport[];
  /** Sends this node's status to its peers. */
  announce(): void;
}

/** Waits until all founding members are followers in term 0, and then shortens this node's election timer once. */
export class FirstElection {
  readonly #deps: FirstElectionDeps;
  #state: "opening" | "waiting" | "done" = "opening";

  constructor(deps: FirstElectionDeps) {
    this.#deps = deps;
  }

  tick(): void {
    const raft = this.#deps.raft();
    if (raft === undefined || raft.term > 0 || this.#state === "done") return;
    if (this.#state === "opening") this.#deps.announce();
    this.#state = "waiting";
    if (this.#deps.peerReports().some(({ role, term }) => role !== "follower" || term > 0)) return;
    this.#state = "done";
    raft.shortenElectionTimer();
  }
}
