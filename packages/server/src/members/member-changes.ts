/** Changes of the members, asked of this node's raft and waited for until they are decided. */
import type { NodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { MembershipChange, MembershipChangeResult, RaftStatus } from "@kqueuey/raft";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../broker/queue-directory.ts";

const LOOK_EVERY_MS = 10;
/** Another change or an election may be under way. */
const WAIT_MS_MAX = 10_000;
const PASSING: ReadonlySet<string> = new Set(["in-progress", "not-ready", "transferring"]);

export class MemberChanges {
  readonly #engine: Pick<NodeEngine, "inTurn" | "replica">;

  constructor(engine: Pick<NodeEngine, "inTurn" | "replica">) {
    this.#engine = engine;
  }

  /** Raft's view of the group; throws UNAVAILABLE while the node is starting. */
  status(): RaftStatus {
    const status = this.#engine.replica(CATALOGUE)?.raft.status();
    if (status !== undefined) return status;
    throw new KQueueyError("UNAVAILABLE", "this node is starting: try again");
  }

  /**
   * Makes the change as the leader; done when it is committed and no joint membership is left. Who had no answer asks
   * again, perhaps while it is being made.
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
    // A leader that was replaced before others had the change decides nothing: its successor's log takes its place.
    if (isMade()) return;
    const why = "another node began to lead, and does not know of the change";
    throw new KQueueyError("UNAVAILABLE", `${why}: try again`);
  }

  #isMade({ kind, id }: MembershipChange[number]): boolean {
    const isMember = this.status().membership.members.some((member) => member.id === id);
    return isMember === (kind !== "remove");
  }

  /** Hands leadership to a voter; rejects when it does not take it. */
  async transfer(to: NodeId): Promise<void> {
    await this.#inTurn((raft) => raft.transferLeadership(to));
    if (await this.#until(() => this.status().leader === to)) return;
    const why = `node ${to} did not take over: it may be down, far behind, or no voter`;
    throw new KQueueyError("UNAVAILABLE", `${why}; see kqueuey cluster nodes`);
  }

  /** Waits until `isSo`, some seconds at most. */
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
