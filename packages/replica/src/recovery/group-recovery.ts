/**
 * Serves an operator's request to recover a data group. The only step that it takes is to commit a layout that begins
 * the group's next era. The nodes do the rest when they apply that layout, so this node may crash at any time. See
 * docs/internals/groups/recovery.md.
 */
import { ByteWriter, type GroupId, type MonotonicMs, type NodeId } from "@kqueuey/base";
import { encodeSetLayout } from "@kqueuey/queue";
import { type Failure, failure } from "../api/engine-request.ts";
import type { NodeEvents } from "../api/node-config.ts";
import type { ClusterView } from "../layout/cluster-view.ts";
import { eraOfPlacement, eraOfTerm, startOfEra } from "../layout/era.ts";
import { encodeLayout, type GroupPlacement, METADATA_GROUP } from "../layout/layout.ts";
import type { ClusterObserverDeps } from "../placement/cluster-observer.ts";
import type { PlannerSettingsDeps } from "../placement/planner-settings.ts";
import { NO_LAYOUT } from "../placement/planner-settings.ts";
import { type Assessment, assess, type Knowledge, nextPlacement } from "./assessment.ts";

/** An operator's request. */
export interface RecoveryRequest {
  readonly group: GroupId;
  /** The most advanced survivor, or "empty" if there is none. Without it, the group is only assessed. */
  readonly from?: NodeId | "empty" | undefined;
}

/** The state in which the group was found and, if it has been recovered, its new nodes. */
export interface Recovery extends Pick<Assessment, "survivors" | "lost"> {
  readonly kind: "assessed" | "recovered";
  readonly nodes: readonly NodeId[];
}

/** The part of the node engine that {@link GroupRecovery} uses. */
export interface GroupRecoveryDeps
  extends PlannerSettingsDeps,
    Pick<ClusterObserverDeps, "groups" | "reports"> {}

interface Job {
  readonly request: RecoveryRequest;
  readonly done: (result: Recovery | Failure) => void;
  readonly untilMs: number;
  /** The assessment and the placement of the last layout that this job proposed. */
  proposed?: { readonly assessment: Assessment; readonly placement: GroupPlacement };
  isWriting: boolean;
}

const STEP_EVERY_MS = 100;
/** A request fails after this time. The recovery continues, and the caller may repeat the request. */
const WAIT_MS_MAX = 20_000;
const JOBS_MAX = 64;

/** The recovery requests that this node is serving. */
export class GroupRecovery {
  readonly #deps: GroupRecoveryDeps;
  readonly #view: () => ClusterView | undefined;
  readonly #log: NodeEvents["log"];
  readonly #jobs = new Set<Job>();
  #nowMs = 0;
  #nextStepMs = 0;

  constructor(
    deps: GroupRecoveryDeps,
    view: () => ClusterView | undefined,
    log: NodeEvents["log"],
  ) {
    this.#deps = deps;
    this.#view = view;
    this.#log = log;
  }

  /** Assesses or recovers a group. `done` is called once. After a recovery, the group has a leader by then. */
  request(request: RecoveryRequest, done: Job["done"]): void {
    if (this.#jobs.size >= JOBS_MAX)
      done(failure("THROTTLED", "too many recoveries are in progress: retry shortly"));
    else this.#jobs.add({ request, done, untilMs: this.#nowMs + WAIT_MS_MAX, isWriting: false });
  }

  /** Advances the requests. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    if (this.#jobs.size === 0 || nowMs < this.#nextStepMs) return;
    this.#nextStepMs = nowMs + STEP_EVERY_MS;
    const known = this.#knowledge(nowMs);
    for (const job of this.#jobs) {
      const late = `the recovery of group ${job.request.group} has not completed yet: retry`;
      const result =
        this.#step(job, known) ?? (nowMs < job.untilMs ? undefined : failure("UNAVAILABLE", late));
      if (result === undefined) continue;
      this.#jobs.delete(job);
      job.done(result);
    }
  }

  #knowledge(nowMs: MonotonicMs): Knowledge | undefined {
    const { layout, groups } = this.#deps;
    const view = this.#view();
    const reachable = this.#deps.reports(nowMs).filter(({ healthy }) => healthy);
    const reports = new Map(reachable.map(({ id }) => [id, groups.reportOf(id)]));
    return layout && view && { layout, view, reports };
  }

  /** Returns the job's result, or undefined if the job must wait. */
  #step(job: Job, known: Knowledge | undefined): Recovery | Failure | undefined {
    const { group, from } = job.request;
    if (known === undefined) return NO_LAYOUT;
    if (job.isWriting) return undefined;
    const current = known.layout.groups.find(({ id }) => id === group);
    const { proposed } = job;
    if (proposed !== undefined && current !== undefined && hasBegun(current, proposed.placement)) {
      const { survivors, lost } = proposed.assessment;
      if (this.#deps.groups.leaderOf(group) !== undefined)
        return { kind: "recovered", survivors, lost, nodes: current.nodes };
      if (isFounderRunning(current, known)) return undefined;
      const text = `node ${current.founder.node} stopped during the recovery of group ${group}`;
      return failure("UNAVAILABLE", `${text}: start it and retry`);
    }
    if (current !== undefined && isBeingRefounded(current, known)) return undefined;
    const assessment = assess(group, known);
    if ("code" in assessment) return assessment;
    const { survivors, lost } = assessment;
    if (from === undefined) return { kind: "assessed", survivors, lost, nodes: [] };
    const placement = nextPlacement(assessment, from, known);
    if ("code" in placement) return placement;
    job.proposed = { assessment, placement };
    this.#write(job, placement, known);
    return undefined;
  }

  /** Proposes the next layout. If group 0 rejects it because of another change, the next step decides again. */
  #write(job: Job, placement: GroupPlacement, { layout }: Knowledge): void {
    const groups = layout.groups.map((each) => (each.id === placement.id ? placement : each));
    const writer = new ByteWriter();
    encodeSetLayout(writer, encodeLayout({ ...layout, version: layout.version + 1, groups }));
    job.isWriting = true;
    this.#deps.call(METADATA_GROUP, { kind: "command", command: writer.take() }, (reply) => {
      job.isWriting = false;
      if (reply.kind !== "outcome" || reply.outcome.kind !== "done") return;
      const { group, from = "empty" } = job.request;
      const nodes = placement.nodes.join(",");
      this.#log("warn", "placement.changed", { step: "recover", group, from, nodes });
    });
  }
}

function hasBegun(current: GroupPlacement, proposed: GroupPlacement): boolean {
  const isSameFounder = current.founder.node === proposed.founder.node;
  return isSameFounder && eraOfPlacement(current) === eraOfPlacement(proposed);
}

function isFounderRunning({ founder }: GroupPlacement, { reports }: Knowledge): boolean {
  return reports.get(founder.node)?.boot === founder.boot;
}

/** Returns true if an earlier request has begun an era, whose founder is running and has not acted on it yet. */
function isBeingRefounded(placement: GroupPlacement, known: Knowledge): boolean {
  const era = eraOfPlacement(placement);
  if (placement.epoch !== startOfEra(era).epoch || !isFounderRunning(placement, known))
    return false;
  const replicas = known.reports.get(placement.founder.node)?.replicas;
  return eraOfTerm(replicas?.find(({ group }) => group === placement.id)?.term ?? 0) < era;
}
