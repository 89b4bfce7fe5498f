/**
 * Runs a node's part in placement: the planner while the node leads group 0, and a leader's duties for each data group
 * that it leads. It also moves leadership to healthier nodes.
 */
import type { GroupId, MonotonicMs, Term } from "@kqueuey/base";
import { encodeSetLayout } from "@kqueuey/queue";
import type { NodeConfig, NodeEvents } from "../api/node-config.ts";
import type { Replica } from "../group/replica.ts";
import type { ClusterView } from "../layout/cluster-view.ts";
import { encodeLayout, type Layout, METADATA_GROUP } from "../layout/layout.ts";
import { ClusterObserver, type ClusterObserverDeps } from "../placement/cluster-observer.ts";
import { GroupLeaderDuties } from "../placement/group-leader.ts";
import {
  LeaderHealthPolicy,
  type LeaderHealthPolicyDeps,
} from "../placement/leader-health-policy.ts";
import { LocalProposer } from "../placement/local-proposer.ts";
import { nextVoterStep } from "../placement/metadata-voters.ts";
import { describePlan, type Plan } from "../placement/plan.ts";
import { firstLayout, nextStep } from "../placement/planner.ts";
import { type PlannerSettingsDeps, PlannerSettingsWriter } from "../placement/planner-settings.ts";
import { leadershipOrder } from "../placement/preferred-leader.ts";
import { applyStep, type LayoutStep } from "../placement/steps.ts";
import { GroupRecovery } from "../recovery/group-recovery.ts";

const DEAD_AFTER_MS = 600_000;
const HAND_OVER_AFTER_MS = 30_000;
/** A cluster that gives up on a node quickly also trusts a returning one quickly. */
const HAND_OVER_FRACTION_MAX = 0.25;
const RUN_EVERY_MS = 200;
/**
 * While the cluster is stable and group 0 is unchanged, only a handover can become due. Runs are then further apart by
 * these fractions of the time to a handover, which is half a second or three seconds by default.
 */
const STABLE_DELAY_FRACTIONS = { awake: 1 / 60, quiescent: 1 / 10 };
/** The number of steps in one version of the layout. It is enough to found a group on every node. */
const STEPS_MAX = 64;

/** The part of the node engine that {@link PlacementController} uses. */
export interface PlacementControllerDeps
  extends ClusterObserverDeps,
    PlannerSettingsDeps,
    LeaderHealthPolicyDeps {
  readonly isMigrated: boolean;
  replica(group: GroupId): Replica | undefined;
}

/** One node's placement work. */
export class PlacementController {
  readonly settings: PlannerSettingsWriter;
  readonly recovery: GroupRecovery;
  readonly #deps: PlacementControllerDeps;
  readonly #events: Pick<NodeEvents, "log">;
  readonly #isDisabled: boolean;
  readonly #handOverAfterMs: number;
  readonly #observer: ClusterObserver;
  readonly #healthPolicy: LeaderHealthPolicy;
  readonly #proposer = new LocalProposer();
  readonly #duties = new WeakMap<Replica, { term: Term; duties: GroupLeaderDuties }>();
  #view: ClusterView | undefined;
  #nextRunMs = 0;
  #isStable = true;
  /** The applied index of group 0 at the last run. */
  #observedIndex = 0;

  constructor(
    config: Pick<NodeConfig, "placement">,
    deps: PlacementControllerDeps,
    events: Pick<NodeEvents, "log">,
  ) {
    this.#events = events;
    this.#deps = deps;
    this.#isDisabled = config.placement?.isDisabled === true;
    this.settings = new PlannerSettingsWriter(deps);
    this.recovery = new GroupRecovery(deps, () => this.#view, events.log);
    const { deadAfterMs = DEAD_AFTER_MS, handOverAfterMs } = config.placement ?? {};
    this.#handOverAfterMs =
      handOverAfterMs ?? Math.min(HAND_OVER_AFTER_MS, deadAfterMs * HAND_OVER_FRACTION_MAX);
    this.#healthPolicy = new LeaderHealthPolicy(deps, events);
    this.#observer = new ClusterObserver(deadAfterMs, deps);
  }

  /** Does the work that is due. Call it on every tick of the engine. */
  tick(nowMs: MonotonicMs, isQuiescent = false): void {
    this.settings.tick(nowMs);
    this.recovery.tick(nowMs);
    this.#healthPolicy.tick(nowMs);
    if (nowMs < this.#nextRunMs) return;
    const metadata = this.#deps.replica(METADATA_GROUP);
    if (metadata === undefined || this.#isDisabled || !this.#deps.isMigrated) return;
    const { appliedIndex } = metadata.machine;
    if (this.#isStable && appliedIndex === this.#observedIndex) {
      const fraction = STABLE_DELAY_FRACTIONS[isQuiescent ? "quiescent" : "awake"];
      if (nowMs < this.#nextRunMs + fraction * this.#handOverAfterMs) return;
    }
    this.#observedIndex = appliedIndex;
    const layout = this.#deps.layout ?? initialLayout(metadata);
    // A new cluster waits for its first groups, so every tick counts until they are active.
    const isStarting =
      layout.version === 0 || layout.groups.some(({ state }) => state !== "active");
    this.#nextRunMs = isStarting ? nowMs : nowMs + RUN_EVERY_MS;
    const view = this.#observer.observe(metadata, layout, nowMs);
    this.#view = view;
    this.#isStable = !isStarting && isStable(layout, view);
    const { secret, level } = metadata.machine;
    for (const placement of layout.groups) {
      const replica = this.#deps.replica(placement.id);
      if (replica === undefined) continue;
      replica.raft.setFailoverOrder(leadershipOrder(view, placement.nodes));
      if (replica.isLeader) this.#dutiesOf(replica).run({ secret, level, placement }, view, nowMs);
    }
    if (!metadata.isServing) return;
    if (!this.#proposer.isBusy) this.#writeLayout(metadata, layout, view);
    // The first layout must count the voters before any of them is demoted.
    if (layout.version > 0) this.#changeVoters(metadata, layout, view);
  }

  /** True if the last run found no failure and no change of membership in progress. */
  get isStable(): boolean {
    return this.#isStable;
  }

  /** Returns the plan according to the latest observation, or undefined if the cluster has no data groups. */
  plan(): Plan | undefined {
    const { layout } = this.#deps;
    return layout && this.#view && describePlan(layout, this.#view);
  }

  #dutiesOf(replica: Replica): GroupLeaderDuties {
    const { term } = replica.role;
    const current = this.#duties.get(replica);
    if (current?.term === term) return current.duties;
    const duties = new GroupLeaderDuties(replica, this.#handOverAfterMs, this.#deps.health);
    this.#duties.set(replica, { term, duties });
    return duties;
  }

  /** Proposes the next version of the layout. Group 0 rejects it if `layout` is no longer the latest. */
  #writeLayout(metadata: Replica, layout: Layout, view: ClusterView): void {
    const steps: LayoutStep[] = [];
    let next = layout;
    while (steps.length < STEPS_MAX) {
      const step = nextStep(next, view);
      if (step === undefined) break;
      steps.push(step);
      next = applyStep(next, step);
    }
    if (steps.length === 0 && layout.version > 0) return;
    const stored = encodeLayout({ ...next, version: layout.version + 1 });
    this.#proposer.submit(
      metadata,
      (writer) => encodeSetLayout(writer, stored),
      () => {
        for (const step of steps) this.#events.log("info", "placement.changed", logFields(step));
      },
    );
  }

  #changeVoters({ raft }: Replica, layout: Layout, view: ClusterView): void {
    const step = nextVoterStep(layout, view);
    if (step === undefined) return;
    if (!raft.changeMembership([{ kind: step.kind, id: step.node }], { canWait: true }).ok) return;
    const fields = { step: step.kind, group: METADATA_GROUP, target: step.node };
    this.#events.log("info", "placement.changed", fields);
  }
}

/** Returns true if every node is up, and every group has a leader and the voters that it should have. */
function isStable(layout: Layout, view: ClusterView): boolean {
  for (const { boot } of view.nodes.values()) if (boot === undefined) return false;
  if (nextVoterStep(layout, view) !== undefined) return false;
  return layout.groups.every(({ id, nodes, leaving }) => {
    const members = view.groups.get(id)?.membership?.members ?? [];
    if (leaving.length > 0 || members.length !== nodes.length) return false;
    return members.every((member) => member.role === "voter" && nodes.includes(member.id));
  });
}

/** A restart makes a node forget that its cluster is new, so a cluster without queues counts as new too. */
function initialLayout({ raft, machine, isNewCluster }: Replica): Layout {
  const voters = raft.membership.membership.members.filter(({ role }) => role !== "learner");
  const hasQueues = machine.list({ prefix: "", after: "", limit: 1 }).length > 0;
  return firstLayout(voters.length, isNewCluster || !hasQueues);
}

function logFields(step: LayoutStep): Readonly<Record<string, string | number>> {
  const fields = { step: step.kind, group: step.group };
  switch (step.kind) {
    case "move":
      return { ...fields, from: step.from ?? "none", to: step.to ?? "none", reason: step.reason };
    case "found":
      return { ...fields, nodes: step.nodes.join(",") };
    case "prefer":
      return { ...fields, target: step.node };
    case "activate":
    case "abandon":
    case "confirm":
      return fields;
  }
}
