/** A model cluster for the planner's tests. Its groups change their membership by the rule that real leaders use. */
import { type GroupId, groupId, logIndex, must, type NodeId, nodeId } from "@kqueuey/base";
import {
  applyChange,
  bootstrapMembership,
  type MemberChange,
  type Membership,
  type PeerStatus,
} from "@kqueuey/raft";
import { type ClusterView, isUp, type NodeView } from "../src/layout/cluster-view.ts";
import type { GroupPlacement, Layout } from "../src/layout/layout.ts";
import { nextMemberChange } from "../src/placement/group-leader.ts";
import { nextVoterStep } from "../src/placement/metadata-voters.ts";
import { firstLayout, nextStep } from "../src/placement/planner.ts";
import { applyStep, type LayoutStep, type VoterStep } from "../src/placement/steps.ts";

export const DEAD_AFTER_MS = 600_000;
export const UP: Partial<NodeView> = { boot: 1, downMs: 0 };
export const DOWN: Partial<NodeView> = { boot: undefined, downMs: 1_000 };
export const STALLED: Partial<NodeView> = { boot: undefined, downMs: DEAD_AFTER_MS / 10 };
export const DEAD: Partial<NodeView> = { boot: undefined, downMs: DEAD_AFTER_MS };
const ROUNDS_MAX = 5_000;

export type Step = LayoutStep | VoterStep;

interface ModelGroup {
  readonly epoch: number;
  readonly membership: Membership;
}

export class PlacementModel {
  readonly nodes: Map<NodeId, NodeView> = new Map();
  readonly groups: Map<GroupId, ModelGroup> = new Map();
  readonly leaderlessMs: Map<GroupId, number> = new Map();
  readonly queues: Map<GroupId, number> = new Map();
  layout: Layout;
  /** Called before each step of the planner. */
  onStep: (step: Step) => void = () => undefined;
  /** Called for each change of a data group's membership. */
  onChange: (placement: GroupPlacement, before: Membership, after: Membership) => void = () =>
    undefined;

  /** Creates a cluster without groups, with one node for each letter of `zones`. */
  constructor(zones: string, replicas = 3) {
    for (const zone of zones) this.set(this.add(zone), { role: "voter" });
    this.layout = { ...firstLayout(zones.length, true), replicas };
  }

  /** Only the groups that have a quorum have a leader. */
  get view(): ClusterView {
    const led = [...this.groups].filter(([, { membership }]) => this.spareVoters(membership) >= 0);
    const leader = nodeId(1);
    const { nodes, leaderlessMs, queues } = this;
    return {
      nodes,
      groups: new Map(led),
      leaderlessMs,
      queues,
      leader,
      deadAfterMs: DEAD_AFTER_MS,
    };
  }

  /** The voters of group 0. */
  get voters(): number[] {
    return [...this.nodes.values()].filter(({ role }) => role === "voter").map(({ id }) => id);
  }

  add(zone: string): NodeId {
    const id = nodeId(this.nodes.size + 1);
    const flags = { isFull: false, isDrained: false, isLeaving: false };
    this.nodes.set(id, { id, zone, role: "learner", boot: 1, downMs: 0, ...flags });
    return id;
  }

  set(node: number, changes: Partial<NodeView>): void {
    const id = nodeId(node);
    this.nodes.set(id, { ...must(this.nodes.get(id), "a known node"), ...changes });
  }

  placement(group: number): GroupPlacement {
    const found = this.layout.groups.find(({ id }) => id === groupId(group));
    return must(found, "a known group");
  }

  /** Counts each node's replicas or, if `first` is 1, the groups that prefer it as their leader. */
  counts(first?: number): number[] {
    const all = this.layout.groups.flatMap(({ nodes }) => nodes.slice(0, first));
    return [...this.nodes.keys()].map((id) => all.filter((node) => node === id).length);
  }

  /** Counts the queues that each node stores or, if `first` is 1, that prefer it as their leader. */
  queueCounts(first?: number): number[] {
    return [...this.nodes.keys()].map((node) =>
      this.layout.groups
        .filter(({ nodes }) => nodes.slice(0, first).includes(node))
        .reduce((sum, { id }) => sum + (this.queues.get(id) ?? 0), 0),
    );
  }

  /** Sets the numbers of queues in the first groups, and empties the other groups. */
  setQueues(counts: readonly number[]): void {
    for (const [at, { id }] of this.layout.groups.entries()) this.queues.set(id, counts[at] ?? 0);
  }

  /** Returns how many more voters may fail. It is negative without a quorum. */
  spareVoters({ members }: Membership): number {
    const voters = members.filter(({ role }) => role === "voter");
    const up = voters.filter(({ id }) => isUp(this.nodes.get(id)));
    return up.length - Math.floor(voters.length / 2) - 1;
  }

  /** Lets the planner take steps until it must wait for the groups. */
  plan(): Step[] {
    const steps: Step[] = [];
    while (steps.length < ROUNDS_MAX) {
      const step = nextVoterStep(this.layout, this.view) ?? nextStep(this.layout, this.view);
      if (step === undefined) return steps;
      this.onStep(step);
      steps.push(step);
      if ("group" in step) this.layout = applyStep(this.layout, step);
      else this.set(step.node, { role: step.kind === "promote" ? "voter" : "learner" });
    }
    throw new Error("the planner never waits");
  }

  /** Lets every group take one step. Returns false if none could. */
  progress(): boolean {
    return this.layout.groups.filter((placement) => this.#progress(placement)).length > 0;
  }

  /** Runs the planner and the groups until neither has anything to do, and returns the planner's steps. */
  converge(): Step[] {
    const steps: Step[] = [];
    for (let round = 0; round < ROUNDS_MAX; round++) {
      steps.push(...this.plan());
      if (!this.progress()) return steps;
    }
    throw new Error("the planner does not converge");
  }

  #progress(placement: GroupPlacement): boolean {
    const { id, epoch, founder } = placement;
    const group = this.groups.get(id);
    const before = group?.membership ?? bootstrapMembership([founder.node]);
    if (this.spareVoters(before) < 0) return false;
    if (group?.epoch !== epoch) {
      this.groups.set(id, { epoch, membership: before });
      return true;
    }
    const outcome = applyChange(before, this.#nextChange(before, placement));
    if (!outcome.ok || this.spareVoters(outcome.membership) < 0) return false;
    // Raft leaves a joint membership by itself.
    const membership = { ...outcome.membership, outgoing: [] };
    this.onChange(placement, before, membership);
    this.groups.set(id, { epoch, membership });
    return true;
  }

  #nextChange(membership: Membership, { nodes }: GroupPlacement): readonly MemberChange[] {
    const peers = membership.members.map(
      (member): PeerStatus => ({
        ...member,
        state: "replicate",
        match: logIndex(1),
        next: logIndex(2),
        active: isUp(this.nodes.get(member.id)),
      }),
    );
    const leader = peers.find(({ active, role }) => active && role === "voter");
    const change = nextMemberChange({ id: must(leader, "a leader").id, membership, peers }, nodes);
    const joining = peers.find(({ active, role }) => active && role === "joining");
    if (change.length > 0 || joining === undefined) return change;
    return [{ kind: "promote", id: joining.id }];
  }
}

/** Returns a cluster in which the planner has finished its work. */
export function settledModel(zones: string, replicas = 3): PlacementModel {
  const model = new PlacementModel(zones, replicas);
  model.converge();
  return model;
}
