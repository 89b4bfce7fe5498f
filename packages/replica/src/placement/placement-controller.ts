/**
 * Runs a node's part in placement: the planner while the node leads group 0, and a leader's duties for each data group
 * that it leads. It does nothing below feature level 3.
 */
import type { GroupId, MonotonicMs, Term } from "@kqueuey/base";
import { encodeSetLayout, GROUPS_LEVEL } from "@kqueuey/queue";
import type { NodeConfig } from "../api/node-config.ts";
import type { Replica } from "../replica.ts";
import { ClusterObserver, type ClusterObserverDeps } from "./cluster-observer.ts";
import type { ClusterView } from "./cluster-view.ts";
import { GroupLeaderDuties } from "./group-leader.ts";
import { encodeLayout, type Layout, METADATA_GROUP } from "./layout.ts";
import { LocalProposer } from "./local-proposer.ts";
import { firstLayout, nextStep } from "./planner.ts";
import { applyStep, type LayoutStep } from "./steps.ts";

const DEAD_AFTER_MS = 600_000;
const RUN_EVERY_MS = 200;
/** The number of steps in one version of the layout. It is enough to found a group on every node. */
const STEPS_MAX = 64;

/** The part of the node engine that {@link PlacementController} uses. */
export interface PlacementControllerDeps extends ClusterObserverDeps {
  readonly layout: Layout | undefined;
  replica(group: GroupId): Replica | undefined;
  replicas(): Iterable<Replica>;
}

/** One node's placement work. */
export class PlacementController {
  readonly #deps: PlacementControllerDeps;
  readonly #observer: ClusterObserver;
  readonly #proposer = new LocalProposer();
  readonly #duties = new WeakMap<Replica, { term: Term; duties: GroupLeaderDuties }>();
  #nextRunMs = 0;

  constructor(config: Pick<NodeConfig, "placement">, deps: PlacementControllerDeps) {
    this.#deps = deps;
    this.#observer = new ClusterObserver(config.placement?.deadAfterMs ?? DEAD_AFTER_MS, deps);
  }

  /** Does the work that is due. Call it on every tick of the engine. */
  tick(nowMs: MonotonicMs): void {
    if (nowMs < this.#nextRunMs) return;
    const metadata = this.#deps.replica(METADATA_GROUP);
    if (metadata === undefined || metadata.machine.level < GROUPS_LEVEL) return;
    const layout = this.#deps.layout ?? initialLayout(metadata);
    // A new cluster waits for its first groups, so every tick counts until they are active.
    const isStarting =
      layout.version === 0 || layout.groups.some(({ state }) => state !== "active");
    this.#nextRunMs = isStarting ? nowMs : nowMs + RUN_EVERY_MS;
    for (const replica of this.#deps.replicas()) {
      if (replica !== metadata && replica.isLeader) this.#lead(replica, metadata, layout);
    }
    const view = this.#observer.observe(metadata, layout, nowMs);
    if (metadata.isLeader && !this.#proposer.isBusy) this.#plan(metadata, layout, view);
  }

  #lead(replica: Replica, { machine }: Replica, layout: Layout): void {
    let current = this.#duties.get(replica);
    if (current?.term !== replica.role.term) {
      current = { term: replica.role.term, duties: new GroupLeaderDuties(replica) };
      this.#duties.set(replica, current);
    }
    const placement = layout.groups.find(({ id }) => id === replica.group);
    current.duties.run({ secret: machine.secret, level: machine.level, placement });
  }

  /** Proposes the next version of the layout. Group 0 rejects it if `layout` is no longer the latest. */
  #plan(metadata: Replica, layout: Layout, view: ClusterView): void {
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
    this.#proposer.submit(metadata, (writer) => encodeSetLayout(writer, stored));
  }
}

function initialLayout({ raft, isNewCluster }: Replica): Layout {
  const voters = raft.membership.membership.members.filter(({ role }) => role !== "learner");
  return firstLayout(voters.length, isNewCluster);
}
