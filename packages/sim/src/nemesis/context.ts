/**
 * The state that all fault injectors share: the cluster, the fault budget and the pending undo actions. Each fault
 * registers how and when it heals, and the end of the fault phase heals everything at once.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { RaftStatus } from "@kqueuey/raft";
import { GROUP, type SimCluster } from "../cluster/cluster.ts";
import type { NetworkFaults } from "../cluster/network.ts";
import type { Victim } from "../faults/fault.ts";
import { Budget, type VoterSet } from "./budget.ts";

/** Gives fault injectors access to the cluster, victim selection and healing. */
export class NemesisContext {
  readonly cluster: SimCluster;
  readonly budget: Budget;
  /** The behaviour of the network when no fault is active. */
  readonly baselineNetwork: NetworkFaults;
  /** True once the fault phase has ended. No new fault is injected after that. */
  isFinished = false;
  /** True during a power outage, when no node can be started. */
  isPowerOff = false;
  /**
   * The node that has lost data in a cluster with data groups. The planner may make it a voter of any group before the
   * operator wipes its disk, so it counts against the budget of every group.
   */
  mayJoinAnyGroup: NodeId | undefined;
  /** The nodes that the operator is adding to a cluster with data groups. */
  readonly joining: Set<NodeId> = new Set();
  /** The nodes that the operator is removing from such a cluster, or has removed. */
  readonly leaving: Set<NodeId> = new Set();
  /** The group of each `cut-group` fault in progress. */
  readonly cutGroups: GroupId[] = [];
  /** Called for each process that `restart` starts. */
  onStart: ((id: NodeId) => void) | undefined;
  /** The pending undo actions. Each runs once, at its scheduled time or at the end of the fault phase. */
  readonly #undos = new Set<() => void>();

  constructor(cluster: SimCluster, baselineNetwork: NetworkFaults) {
    this.cluster = cluster;
    this.baselineNetwork = baselineNetwork;
    this.budget = new Budget(() => this.#voterSets());
  }

  #voterSets(): readonly VoterSet[] {
    const { cluster, mayJoinAnyGroup: id } = this;
    const known = cluster.activeGroups.flatMap((group) => knownVoterSets(cluster, group));
    const sets = [...known, ...this.#shrunk(known)];
    if (id === undefined) return sets;
    const without = sets.filter(({ voters, joining }) => ![...voters, ...joining].includes(id));
    return [
      ...sets,
      ...without.map(({ voters, joining }) => ({ voters, joining: [...joining, id] })),
    ];
  }

  /**
   * Returns what may remain of the sets that have more voters than there are staying nodes. The planner demotes their
   * leaving voters without a replacement, and in the worst case it begins with those that work.
   */
  #shrunk(sets: readonly VoterSet[]): VoterSet[] {
    if (this.leaving.size === 0) return [];
    const count = this.staying.length;
    const remains = (id: NodeId): boolean => !this.leaving.has(id) || this.budget.isFailed(id);
    return sets
      .filter(({ voters }) => voters.length > count)
      .map(({ voters, joining }) => ({ voters: voters.filter(remains), joining }));
  }

  /** The nodes that are neither being added nor being removed. */
  get staying(): readonly NodeId[] {
    return this.cluster.ids.filter((id) => !this.leaving.has(id) && !this.joining.has(id));
  }

  log(id: NodeId | undefined, what: string): void {
    this.cluster.log(id, what);
  }

  /** Schedules a task that runs even if the fault phase has ended. */
  later(delayMs: number, task: () => void): void {
    this.cluster.world.schedule(delayMs, task);
  }

  /** Runs `undo` after `durationMs`, or at the end of the fault phase if that is sooner. */
  healLater(durationMs: number, undo: () => void): void {
    const once = (): void => {
      if (this.#undos.delete(once)) undo();
    };
    this.#undos.add(once);
    this.cluster.world.schedule(durationMs, once);
  }

  /** True if every fault that heals at a given time has healed. */
  get hasHealed(): boolean {
    return this.#undos.size === 0;
  }

  /** Like `hasHealed`, but disregards the cuts of other groups. */
  spares(group: GroupId): boolean {
    return this.#undos.size === this.cutGroups.filter((cut) => cut !== group).length;
  }

  /** Counts the node as faulty for `durationMs`, then runs `undo`. */
  fail(id: NodeId, durationMs: number, undo: () => void): void {
    const release = this.budget.hold(id);
    this.healLater(durationMs, () => {
      release();
      undo();
    });
  }

  /** Ends the fault phase and runs all pending undo actions. */
  healAll(): void {
    this.isFinished = true;
    for (const undo of [...this.#undos]) undo();
  }

  /** Resolves a victim to a node. `salt` selects among the followers, and among the leaders of the groups. */
  resolve(victim: Victim, salt: number): NodeId | undefined {
    const { ids } = this.cluster;
    if (typeof victim === "number") return ids.find((id) => id === victim);
    const groups = this.cluster.activeGroups;
    const leader = this.cluster.leader(groups[salt % groups.length]);
    if (victim === "leader") return leader;
    const followers = ids.filter((id) => id !== leader);
    return followers[salt % followers.length];
  }

  /** Returns the fault's victim if it is running, healthy and allowed to fail now. */
  victim(fault: { readonly victim: Victim; readonly atMs: number }): NodeId | undefined {
    const id = this.resolve(fault.victim, fault.atMs);
    if (id === undefined || !this.cluster.isUp(id)) return undefined;
    return !this.budget.isFailed(id) && this.budget.allows([id]) ? id : undefined;
  }

  restart(id: NodeId): void {
    if (this.isPowerOff || this.cluster.isUp(id) || !this.cluster.ids.includes(id)) return;
    this.cluster.start(id);
    this.onStart?.(id);
  }

  /** Whether the node passes its readiness check, as a rolling upgrade would see it. */
  isReady(id: NodeId): boolean {
    if (this.cluster.isPaused(id)) return false;
    const process = this.cluster.process(id);
    return process !== undefined && process.engine.unreadyReason() === undefined;
  }

  /** Returns the leader's Raft status, or undefined if there is no leader or some node has a higher term. */
  leaderStatus(group: GroupId = GROUP): RaftStatus | undefined {
    const { cluster } = this;
    const status = cluster.leadingReplica(group)?.raft.status();
    if (status === undefined) return undefined;
    const termOf = (id: NodeId): number => cluster.replica(id, group)?.role.term ?? 0;
    return cluster.ids.some((id) => termOf(id) > status.term) ? undefined : status;
  }

  /**
   * Whether, in every group, the leader counts the node as a caught-up member or the node is not a member at all. The
   * node's own status is not sufficient, because a node with a wiped disk no longer knows the membership.
   */
  isAdmitted(id: NodeId): boolean {
    if (this.cluster.replica(id) === undefined) return false;
    return this.cluster.activeGroups.every((group) => this.#isAdmittedTo(group, id));
  }

  #isAdmittedTo(group: GroupId, id: NodeId): boolean {
    const own = this.cluster.replica(id, group)?.raft.status();
    const theirs = this.leaderStatus(group);
    if (theirs === undefined || !theirs.membershipCommitted) return false;
    const { members, outgoing } = theirs.membership;
    if (outgoing.length > 0) return false;
    const member = members.find((each) => each.id === id);
    if (member === undefined) return true;
    if (own === undefined) return false;
    const counted = member.role !== "joining" && member.incarnation === own.incarnation;
    return counted && !own.probation && own.durable >= theirs.commit;
  }
}

/**
 * Returns the voter sets of every membership of the group that some node uses or will use after a restart. The nodes of
 * a data group's placement are another set, because its leader makes them the voters without asking the nemesis.
 */
function knownVoterSets(cluster: SimCluster, group: GroupId): readonly VoterSet[] {
  const placement = cluster.layout?.groups.find(({ id }) => id === group);
  const all: VoterSet[] = placement === undefined ? [] : [{ voters: placement.nodes, joining: [] }];
  for (const id of cluster.ids) {
    const membership = cluster.membershipOf(id, group);
    if (membership === undefined) continue;
    const { members, outgoing } = membership;
    const inRole = (role: "voter" | "joining"): NodeId[] =>
      members.filter((each) => each.role === role).map((each) => each.id);
    all.push({ voters: inRole("voter"), joining: inRole("joining") });
    if (outgoing.length > 0) all.push({ voters: outgoing.map((each) => each.id), joining: [] });
  }
  return all.length > 0 ? all : [{ voters: cluster.ids, joining: [] }];
}
