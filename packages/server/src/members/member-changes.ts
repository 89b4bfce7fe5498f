/** Proposes membership changes and leadership transfers to the local Raft instance and waits for their outcome. */
import type { NodeId } from "@kqueuey/base";
import { errorWithReason, KQueueyError } from "@kqueuey/contract";
import type { MembershipChange, MembershipChangeResult, RaftStatus } from "@kqueuey/raft";
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";

const POLL_INTERVAL_MS = 10;
/** How long to wait for a change, which may be delayed by another membership change or by an election. */
const WAIT_MS_MAX = 10_000;
const RETRYABLE_REASONS: ReadonlySet<string> = new Set([
  "in-progress",
  "not-ready",
  "transferring",
]);

/** A promise-based interface to Raft membership changes on the leader. */
export class MemberChanges {
  readonly #engine: Pick<NodeEngine, "schedule" | "replica">;

  constructor(engine: Pick<NodeEngine, "schedule" | "replica">) {
    this.#engine = engine;
  }

  /** Returns the Raft status of the group. Throws UNAVAILABLE while the node is starting. */
  status(): RaftStatus {
    const status = this.#engine.replica(METADATA_GROUP)?.raft.status();
    if (status !== undefined) return status;
    throw new KQueueyError("UNAVAILABLE", "this node is starting: try again");
  }

  /**
   * Makes a membership change as the leader. Resolves when it is committed and the joint configuration has ended. It is
   * idempotent, because a caller that got no response may retry while the change is in progress.
   */
  async apply(change: MembershipChange): Promise<void> {
    const untilMs = performance.now() + WAIT_MS_MAX;
    const isApplied = (): boolean => change.every((step) => this.#isApplied(step));
    while (!isApplied()) {
      const result = await this.#propose(change);
      if (result.ok || isApplied()) break;
      if (!RETRYABLE_REASONS.has(result.reason) || performance.now() >= untilMs)
        throw rejectionError(result);
      await pause();
    }
    const isCommitted = (): boolean => {
      const { membership, membershipCommitted } = this.status();
      return membershipCommitted && membership.outgoing.length === 0;
    };
    if (!(await this.until(isCommitted))) {
      const next = "check kqueuey cluster nodes, and retry if it was not applied";
      throw new KQueueyError(
        "OUTCOME_UNKNOWN",
        `the membership change is not committed yet: ${next}`,
      );
    }
    // If the leader was deposed before it replicated the change, its successor's log has overwritten the entry.
    if (isApplied()) return;
    const why = "the leader changed before the membership change was committed";
    throw new KQueueyError("UNAVAILABLE", `${why}: try again`);
  }

  #isApplied({ kind, id }: MembershipChange[number]): boolean {
    const isMember = this.status().membership.members.some((member) => member.id === id);
    return isMember === (kind !== "remove");
  }

  /** Transfers leadership to a voter. Rejects if that node does not become leader in time. */
  async transfer(to: NodeId): Promise<void> {
    await this.#withRaft((raft) => raft.transferLeadership(to));
    if (await this.until(() => this.status().leader === to)) return;
    const why = `node ${to} did not become leader: it may be down, lagging or not a voter`;
    throw errorWithReason("transfer-failed", `${why}; see kqueuey cluster nodes`);
  }

  /** Waits until `condition` holds. Returns false after `limitMs`. */
  async until(condition: () => boolean, limitMs: number = WAIT_MS_MAX): Promise<boolean> {
    const untilMs = performance.now() + limitMs;
    while (!condition()) {
      if (performance.now() > untilMs) return false;
      await pause();
    }
    return true;
  }

  #propose(change: MembershipChange): Promise<MembershipChangeResult> {
    return this.#withRaft((raft) => raft.changeMembership(change));
  }

  #withRaft<T>(
    action: (raft: NonNullable<ReturnType<NodeEngine["replica"]>>["raft"]) => T,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#engine.schedule(() => {
        const raft = this.#engine.replica(METADATA_GROUP)?.raft;
        if (raft === undefined)
          reject(new KQueueyError("UNAVAILABLE", "this node is starting: try again"));
        else resolve(action(raft));
      });
    });
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
}

function rejectionError(
  result: Exclude<MembershipChangeResult, { readonly ok: true }>,
): KQueueyError {
  switch (result.reason) {
    case "unhealthy": {
      const why =
        "the reachable voters that would remain are not a quorum, so the cluster would become unavailable";
      return new KQueueyError("UNSAFE", `${why}: first bring a node back or add one`);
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
