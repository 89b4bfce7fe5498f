/** Simulates an operator who transfers leadership and changes the membership while other faults are active. */
import type { NodeId } from "@kqueuey/base";
import type { MemberChange, Membership, Raft } from "@kqueuey/raft";
import type { MembershipFault, Transfer } from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";

/** How often the operator checks whether all nodes are voters again, in ms. */
const POLL_INTERVAL_MS = 150;

/** Requests a leadership transfer. */
export function transfer(context: NemesisContext, fault: Transfer): boolean {
  const to = context.resolve(fault.to, fault.atMs);
  const groups = context.cluster.activeGroups;
  const raft = context.cluster.leadingReplica(groups[fault.atMs % groups.length])?.raft;
  if (to === undefined || raft === undefined) return false;
  const result = raft.transferLeadership(to);
  context.log(to, `leadership transfer: ${result.ok ? "requested" : result.reason}`);
  return result.ok;
}

/** Demotes and removes voters, and later restores them. */
export class Operator {
  readonly #context: NemesisContext;
  #restoring = false;
  /** The number of active faults that keep each node demoted or removed. */
  readonly #excluded = new Map<NodeId, number>();

  constructor(context: NemesisContext) {
    this.#context = context;
  }

  /** Demotes or removes voters if the rest keep a quorum, and restores them when the fault heals. */
  change(fault: MembershipFault): boolean {
    const raft = leadingRaft(this.#context);
    if (raft === undefined) return false;
    const { membership } = raft.status();
    const change = this.#changeOf(fault, membership);
    if (change === undefined) return false;
    const result = raft.changeMembership(change);
    this.#context.log(undefined, `${describe(change)}: ${result.ok ? "started" : result.reason}`);
    if (!result.ok) return false;
    const ids = change.filter(isLoss).map((step) => step.id);
    for (const id of ids) this.#excluded.set(id, (this.#excluded.get(id) ?? 0) + 1);
    this.#context.healLater(fault.durationMs, () => {
      for (const id of ids) {
        const left = (this.#excluded.get(id) ?? 0) - 1;
        if (left > 0) this.#excluded.set(id, left);
        else this.#excluded.delete(id);
      }
      this.restore();
    });
    return true;
  }

  /** Keeps retrying until every node that no fault excludes is a voter again. */
  restore(): void {
    if (this.#restoring) return;
    this.#restoring = true;
    this.#poll(0);
  }

  #changeOf(fault: MembershipFault, membership: Membership): MemberChange[] | undefined {
    const change: MemberChange[] = [];
    const voters = new Set(
      membership.members.filter((each) => each.role === "voter").map((each) => each.id),
    );
    for (const { kind, victim } of fault.steps) {
      const id = this.#context.resolve(victim, fault.atMs + change.length);
      if (id === undefined || !voters.has(id)) continue;
      voters.delete(id);
      change.push({ kind, id });
    }
    if (change.length === 0 || voters.size === 0) return undefined;
    if (fault.promoting) {
      for (const { id, role } of membership.members) {
        if (role === "learner" && voters.size > 0) {
          voters.add(id);
          change.push({ kind: "promote", id });
        }
      }
    }
    // A joining member becomes a voter as soon as it has caught up.
    const gone = new Set(change.filter(isLoss).map((step) => step.id));
    const joining = membership.members
      .filter(({ id, role }) => role === "joining" && !gone.has(id))
      .map(({ id }) => id);
    return this.#context.budget.wouldHold([...voters], joining) ? change : undefined;
  }

  #poll(round: number): void {
    const missing = this.#missing();
    if (missing !== undefined && missing.length === 0 && this.#excluded.size === 0) {
      this.#restoring = false;
      return;
    }
    if (missing !== undefined && missing.length > 0) this.#readmit(missing, round);
    this.#context.later(POLL_INTERVAL_MS, () => this.#poll(round + 1));
  }

  /** Restores all missing voters in one change if possible, otherwise one at a time. */
  #readmit(missing: readonly MemberChange[], round: number): void {
    const raft = leadingRaft(this.#context);
    if (raft === undefined) return;
    const one = missing[round % missing.length];
    const attempts = [missing, one === undefined ? [] : [one]];
    for (const change of attempts) {
      if (change.length === 0 || (change === attempts[1] && missing.length === 1)) continue;
      if (!this.#keepsQuorum(raft.status().membership, change)) continue;
      const result = raft.changeMembership(change);
      if (!result.ok) continue;
      this.#context.log(undefined, `${describe(change)}: started`);
      return;
    }
  }

  /**
   * Whether the change keeps a quorum. Making a stopped node a voter can leave the running nodes in a minority. A
   * promoted node votes immediately, and an added node only after it has caught up.
   */
  #keepsQuorum({ members }: Membership, change: readonly MemberChange[]): boolean {
    const voters = members.filter((each) => each.role === "voter").map((each) => each.id);
    const joining = members.filter((each) => each.role === "joining").map((each) => each.id);
    const promoted = change.filter((step) => step.kind === "promote").map((step) => step.id);
    const added = change.filter((step) => step.kind === "add").map((step) => step.id);
    return this.#context.budget.wouldHold([...voters, ...promoted], [...joining, ...added]);
  }

  /**
   * Returns the changes that would restore all expected voters, or undefined while there is no leader or a membership
   * change is in progress.
   */
  #missing(): MemberChange[] | undefined {
    const status = this.#context.leaderStatus();
    if (status === undefined || !status.membershipCommitted) return undefined;
    if (status.membership.outgoing.length > 0) return undefined;
    const change: MemberChange[] = [];
    for (const id of this.#context.cluster.ids) {
      if (this.#excluded.has(id)) continue;
      const member = status.membership.members.find((each) => each.id === id);
      if (member === undefined) change.push({ kind: "add", id });
      else if (member.role === "learner") change.push({ kind: "promote", id });
    }
    return change;
  }
}

function isLoss(step: MemberChange): boolean {
  return step.kind === "demote" || step.kind === "remove";
}

function describe(change: readonly MemberChange[]): string {
  return change.map((step) => `${step.kind} ${step.id}`).join(", ");
}

function leadingRaft(context: NemesisContext): Raft | undefined {
  return context.cluster.leadingReplica()?.raft;
}
