/**
 * Simulates an operator who adds, removes and upgrades the nodes of a cluster with data groups. The operator changes
 * only group 0's membership and settings, and the planner moves the replicas. A procedure that has begun is completed
 * even after the fault phase.
 */
import type { NodeId } from "@kqueuey/base";
import { LEAVING } from "@kqueuey/replica";
import type { Join, Leave, Upgrade } from "../faults/fault.ts";
import { createSetting } from "../workload/create-setting.ts";
import type { NemesisContext } from "./context.ts";

const POLL_INTERVAL_MS = 50;
/** How long a node is down during an upgrade, in ms. */
const RESTART_MS = 50;
const NODES_MIN = 3;

/** One step of a procedure. It is called repeatedly until it returns true. */
type Step = () => boolean;

/** Runs the operator's procedures. */
export class GroupOperator {
  readonly #context: NemesisContext;
  #running = 0;

  constructor(context: NemesisContext) {
    this.#context = context;
  }

  /** True if no procedure is in progress. */
  get isIdle(): boolean {
    return this.#running === 0;
  }

  /** Begins a procedure. Returns false if it was skipped. */
  begin(fault: Join | Leave | Upgrade): boolean {
    const steps = this.#stepsOf(fault);
    if (steps === undefined) return false;
    this.#running += 1;
    const poll = (): void => {
      while (steps[0]?.() === true) steps.shift();
      if (steps.length === 0) this.#running -= 1;
      else this.#context.later(POLL_INTERVAL_MS, poll);
    };
    poll();
    return true;
  }

  #stepsOf(fault: Join | Leave | Upgrade): Step[] | undefined {
    switch (fault.kind) {
      case "join":
        return this.#join();
      case "leave":
        return this.#leave(fault);
      case "upgrade":
        return this.#context.cluster.ids.map((id) => () => this.#restartWhenReady(id));
    }
  }

  #join(): Step[] {
    const context = this.#context;
    const id = context.cluster.addMachine();
    context.joining.add(id);
    context.restart(id);
    return [() => this.#add(id), () => context.joining.delete(id)];
  }

  #add(id: NodeId): boolean {
    const { cluster } = this.#context;
    if (this.#isMember(id) === true) return true;
    if (!this.#hasGroups) return false;
    if (
      cluster.leadingReplica()?.raft.changeMembership([{ kind: "add-learner", id }]).ok === true
    ) {
      cluster.log(id, "the operator adds the node");
    }
    return false;
  }

  #leave(fault: Leave): Step[] | undefined {
    const context = this.#context;
    const { cluster, budget, staying } = context;
    const id = context.victim(fault);
    if (id === undefined || !staying.includes(id) || staying.length <= NODES_MIN) return undefined;
    if (!this.#hasGroups) return undefined;
    context.leaving.add(id);
    const retire = (): boolean => {
      if (budget.isFailed(id)) return false;
      cluster.crash(id, "power");
      cluster.retire(id);
      return true;
    };
    const release = fault.isDead && retire() ? budget.hold(id) : undefined;
    let isMarked = false;
    createSetting(cluster, LEAVING + id, () => {
      isMarked = true;
    });
    const finish = (): boolean => {
      release?.();
      return retire();
    };
    return [() => isMarked && !this.#isPlaced(id), () => this.#remove(id), finish];
  }

  #isPlaced(id: NodeId): boolean {
    const groups = this.#context.cluster.layout?.groups ?? [];
    return groups.some(({ nodes, leaving }) => nodes.includes(id) || leaving.includes(id));
  }

  #remove(id: NodeId): boolean {
    const { cluster, budget } = this.#context;
    const isMember = this.#isMember(id);
    const raft = cluster.leadingReplica()?.raft;
    if (isMember !== true || raft === undefined) return isMember === false;
    const voters = raft.membership.membership.members
      .filter((member) => member.role === "voter" && member.id !== id)
      .map((member) => member.id);
    if (budget.wouldHold(voters) && raft.changeMembership([{ kind: "remove", id }]).ok) {
      cluster.log(id, "the operator removes the node");
    }
    return false;
  }

  /** Returns undefined while group 0 has no leader or its membership is changing. */
  #isMember(id: NodeId): boolean | undefined {
    const status = this.#context.leaderStatus();
    if (status?.membershipCommitted !== true || status.membership.outgoing.length > 0) {
      return undefined;
    }
    return status.membership.members.some((member) => member.id === id);
  }

  #restartWhenReady(id: NodeId): boolean {
    const context = this.#context;
    const { cluster } = context;
    if (!cluster.ids.includes(id)) return true;
    if (context.victim({ victim: id, atMs: 0 }) === undefined) return false;
    if (!cluster.ids.every((each) => context.isReady(each))) return false;
    cluster.crash(id, "process");
    context.fail(id, RESTART_MS, () => context.restart(id));
    return true;
  }

  /** False until a migrated cluster that had no data groups has its first layout. */
  get #hasGroups(): boolean {
    return this.#context.cluster.layout !== undefined;
  }
}
