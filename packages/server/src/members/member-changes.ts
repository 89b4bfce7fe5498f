/** Proposes membership changes and leadership transfers to the local Raft instance and waits for their outcome. */
import type { NodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { MembershipChange, MembershipChangeResult, RaftStatus } from "@kqueuey/raft";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../broker/queue-directory.ts";

const LOOK_EVERY_MS = 10;
/** How long to wait, since another change or an election may be in progress. */
const WAIT_MS_MAX = 10_000;
const PASSING: ReadonlySet<string> = new Set(["in-progress", "not-ready", "transferring"]);

/** A promise-based interface to Raft membership changes on the leader. */
export class MemberChanges {
  readonly #engine: Pick<NodeEngine, "inTurn" | "replica">;

  constructor(engine: Pick<NodeEngine, "inTurn" | "replica">) {
    this.#engine = engine;
  }

  /** Returns the Raft status of the group. Throws UNAVAILABLE while the node is starting. */
  status(): RaftStatus {
    const status = this.#engine.replica(CATALOGUE)?.raft.status();
    if (status !== undefined) return status;
    throw new KQueueyError("UNAVAILABLE", "this node is starting: try again");
  }

  /**
   * Makes a membership change as the leader. Resolves when it is committed and the joint configuration has ended. It is
   * idempotent, because a caller that got no response may retry while the change is in progress.
   */
  async make(change: MembershipChange): Promise<void> {
    const untilMs = performance.now() + WAIT_MS_MAX;
    const isMade = (): boolean => change.every((step) => this.#isMade(step));
    while (!isMade()) {
      const result = await this.#ask(change);
      if (result.ok || isMade()) break;
      if (!PASSING.has(result.reason) || performance.now() >= untilMs) throw refusalOf(result);
      await pause();
    }
    const isDecided = (): boolean => {
      const { membership, membershipCommitted } = this.status();
      return membershipCommitted && membership.outgoing.length === 0;
    };
    if (!(await this.#until(isDecided))) {
      const next = "see kqueuey cluster nodes, and try again if it was not made";
      throw new KQueueyError("OUTCOME_UNKNOWN", `the change is not decided yet: ${next}`);
    }
    // If the leader was deposed before it replicated the change, its successor's log has overwritten the entry.
    if (isMade()) return;
    const why = "another node began to lead, and does not know of the change";
    throw new KQueueyError("UNAVAILABLE", `${why}: try again`);
  }

  #isMade({ kind, id }: MembershipChange[number]): boolean {
    const isMember = this.status().membership.members.some((member) => member.id === id);
    return isMember === (kind !== "remove");
  }

  /** Transfers leadership to a voter. Rejects if that node does not become leader in time. */
  async transfer(to: NodeId): Promise<void> {
    await this.#inTurn((raft) => raft.transferLeadership(to));
    if (await this.#until(() => this.status().leader === to)) return;
    const why = `node ${to} did not take over: it may be down, far behind, or no voter`;
    throw new KQueueyError("UNAVAILABLE", `${why}; see kqueuey cluster nodes`);
  }

  /** Waits until `condition` holds. Returns false after `WAIT_MS_MAX`. */
  async #until(isSo: () => boolean): Promise<boolean> {
    const untilMs = performance.now() + WAIT_MS_MAX;
    while (!isSo()) {
      if (performance.now() > untilMs) return false;
      await pause();
    }
    return true;
  }

  #ask(change: MembershipChange): Promise<MembershipChangeResult> {
    return this.#inTurn((raft) => raft.changeMembership(change));
  }

  #inTurn<T>(ask: (raft: NonNullable<ReturnType<NodeEngine["replica"]>>["raft"]) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#engine.inTurn(() => {
        const raft = this.#engine.replica(CATALOGUE)?.raft;
        if (raft === undefined) reject(new KQueueyError("UNAVAILABLE", "this node is starting"));
        else resolve(ask(raft));
      });
    });
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
}

function refusalOf(result: Exclude<MembershipChangeResult, { readonly ok: true }>): KQueueyError {
  switch (result.reason) {
    case "unhealthy": {
      const why =
        "the voters that would be left and answer now are no majority, so the cluster would stop";
      return new KQueueyError("UNSAFE", `${why}: bring a node back, or add one, first`);
    }
    case "invalid":
    case "lagging":
      return new KQueueyError("INVALID_ARGUMENT", result.detail);
    case "not-leader":
    case "transferring":
    case "in-progress":
    case "not-ready":
      return new KQueueyError("UNAVAILABLE", `${result.detail}: try again`);
  }
}
