/**
 * Checks the invariants of a node engine, which must hold after every run. The checks change no state of the engine and
 * draw no random numbers.
 */
import type { Replica } from "../group/replica.ts";
import type { NodeEngine } from "../node/node.ts";
import { checkCourier } from "./courier-invariants.ts";
import { LeadershipInvariants } from "./leadership-invariants.ts";
import { checkPolls } from "./poll-invariants.ts";
import { checkRouting } from "./routing-invariants.ts";
import { SnapshotInvariants } from "./snapshot-invariants.ts";

/** A recount of calls or receives skips one run for each this many of them, which bounds its average cost per run. */
const ITEMS_PER_RUN = 64;

/** A violated invariant. `what` describes the evidence. */
export interface InvariantViolation {
  readonly subject: "leadership" | "routing" | "the courier" | "polls" | "snapshots";
  readonly what: string;
}

/** The checks that compare a replica with its state after the previous run. */
interface ReplicaInvariants {
  readonly leadership: LeadershipInvariants;
  readonly snapshots: SnapshotInvariants;
}

/** Checks one engine. */
export class NodeInvariants {
  readonly #engine: NodeEngine;
  readonly #replicas = new WeakMap<Replica, ReplicaInvariants>();
  #runs = 0;

  constructor(engine: NodeEngine) {
    this.#engine = engine;
  }

  /** Returns the first violated invariant, or undefined if all hold. Call it after each run of the engine. */
  check(): InvariantViolation | undefined {
    if (this.#engine.phase !== "running") return undefined;
    this.#runs += 1;
    const { router, budgets } = this.#engine.internals;
    let leaders = 0;
    for (const replica of this.#engine.replicas()) {
      const found = this.#checkReplica(replica);
      if (found !== undefined) return { ...found, what: `group ${replica.group}: ${found.what}` };
      if (replica.isLeader) leaders += 1;
    }
    if (leaders !== budgets.leaderCount) {
      const what = `${budgets.leaderCount} leaders share the budgets, but ${leaders} replicas lead`;
      return { subject: "leadership", what };
    }
    const calls = router.calls + router.forwarded.internals.forwarded.size;
    return this.#isRecountDue(calls) ? violation("routing", checkRouting(router)) : undefined;
  }

  #checkReplica(replica: Replica): InvariantViolation | undefined {
    let checks = this.#replicas.get(replica);
    if (checks === undefined) {
      checks = { leadership: new LeadershipInvariants(), snapshots: new SnapshotInvariants() };
      this.#replicas.set(replica, checks);
    }
    const { leadership, receives } = replica.internals;
    const recountsPolls = this.#isRecountDue(receives.bySerial.size);
    return (
      violation("leadership", checks.leadership.check(replica, leadership)) ??
      violation("snapshots", checks.snapshots.check(replica)) ??
      violation("the courier", leadership && checkCourier(replica, leadership)) ??
      violation("polls", recountsPolls ? checkPolls(replica) : undefined)
    );
  }

  #isRecountDue(items: number): boolean {
    return this.#runs % (1 + Math.floor(items / ITEMS_PER_RUN)) === 0;
  }
}

function violation(
  subject: InvariantViolation["subject"],
  what: string | undefined,
): InvariantViolation | undefined {
  return what === undefined ? undefined : { subject, what };
}
