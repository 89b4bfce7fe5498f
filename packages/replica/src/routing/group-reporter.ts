/**
 * Exchanges `groups` frames with the peers and keeps the group table up to date. A report goes out with every status,
 * and within a tick of any change other than the progress of an index or a clock.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import { logIndex, monotonic } from "@kqueuey/base";
import { isJoint } from "@kqueuey/raft";
import type { Net } from "../api/ports.ts";
import { whyNotCounted } from "../health/voter-readiness.ts";
import { METADATA_GROUP } from "../placement/layout.ts";
import type { Replica } from "../replica.ts";
import { LEVEL_3, type PeerFeatures } from "../wire/features.ts";
import { controlFrame, type Frame } from "../wire/frame.ts";
import type { GroupsReport, ReplicaReport } from "../wire/group-report.ts";
import type { GroupTable } from "./group-table.ts";

/** The feature level at which a cluster has data groups. */
const GROUPS_LEVEL = 3;

/** The collaborators of {@link GroupReporter}. */
export interface GroupReporterDeps {
  readonly id: NodeId;
  readonly net: Net;
  readonly features: Pick<PeerFeatures, "understands">;
  readonly table: GroupTable;
  /** Returns this node's replica of group 0, once it is open. */
  metadata(): Replica | undefined;
  replicas(): Iterable<Replica>;
  /** Returns the boot number of this process, once the data directory is open. */
  boot(): number | undefined;
  others(): readonly NodeId[];
}

/** Sends this node's report on its data groups, and records the reports of its peers. */
export class GroupReporter {
  readonly #deps: GroupReporterDeps;
  /** The last report that was sent to all peers. */
  #published: GroupsReport | undefined;
  /** The highest index of group 0 that a peer has reported. */
  #heardIndex = 0;
  /** True once a peer has sent a report, which shows that the cluster has groups even if this node is behind. */
  #hasHeard = false;
  #nowMs: MonotonicMs = monotonic(0);

  constructor(deps: GroupReporterDeps) {
    this.#deps = deps;
  }

  /** Sends the report to all peers if it has changed. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    const report = this.#build();
    if (report === undefined) return;
    this.#deps.table.tick(nowMs);
    if (this.#published !== undefined && isEquivalent(report, this.#published)) return;
    this.#published = report;
    this.#send(report, this.#deps.others());
  }

  /** Sends the report to those of `peers` that can read it. */
  sendTo(peers: readonly NodeId[]): void {
    const report = this.#build();
    if (report !== undefined) this.#send(report, peers);
  }

  /** Records a peer's report. */
  onReport(from: NodeId, { report }: Extract<Frame, { kind: "groups" }>, nowMs: MonotonicMs): void {
    const { table } = this.#deps;
    const isNewProcess = table.reportOf(from)?.boot !== report.boot;
    this.#nowMs = nowMs;
    this.#hasHeard = true;
    this.#heardIndex = Math.max(this.#heardIndex, report.metadataIndex);
    table.record(from, report, nowMs);
    table.sampleClocks(report, nowMs);
    // The peer has just connected, and cannot route calls until it knows the leaders.
    if (isNewProcess) this.sendTo([from]);
  }

  #send(report: GroupsReport, peers: readonly NodeId[]): void {
    const { id, net, features, table } = this.#deps;
    table.record(id, report, this.#nowMs);
    table.sampleClocks(report, this.#nowMs);
    const frame = controlFrame({ kind: "groups", report });
    for (const peer of peers) {
      if (features.understands(peer, LEVEL_3)) net.send(peer, "main", frame);
    }
  }

  /** Returns undefined while the node is starting, and in a cluster without data groups. */
  #build(): GroupsReport | undefined {
    const machine = this.#deps.metadata()?.machine;
    if (machine === undefined || (machine.level < GROUPS_LEVEL && !this.#hasHeard))
      return undefined;
    const boot = this.#deps.boot();
    if (boot === undefined) return undefined;
    const replicas: ReplicaReport[] = [];
    for (const replica of this.#deps.replicas()) {
      if (replica.group !== METADATA_GROUP) replicas.push(reportOn(replica, boot, this.#nowMs));
    }
    replicas.sort((one, other) => one.group - other.group);
    const metadataIndex = logIndex(Math.max(machine.appliedIndex, this.#heardIndex));
    return { boot, metadataIndex, replicas };
  }
}

function reportOn(replica: Replica, boot: number, nowMs: MonotonicMs): ReplicaReport {
  const { group, raft, machine } = replica;
  const status = raft.status();
  const { term, applied, membership } = status;
  const isCounted = whyNotCounted(status, raft.recordedMatches(), boot) === undefined;
  // A leader's clock may jump forward until it serves. Raft's role changes before the replica learns of it.
  if (!replica.isServing || status.role !== "leader" || term !== replica.role.term) {
    return { group, term, applied, isCounted, leader: undefined };
  }
  const leader = {
    clusterTime: replica.clusterNow(nowMs),
    epoch: machine.layout?.version ?? 0,
    membership: status.membershipCommitted && !isJoint(membership) ? membership : undefined,
  };
  return { group, term, applied, isCounted, leader };
}

/** Returns true if two reports differ only in their indexes and times. */
function isEquivalent(one: GroupsReport, other: GroupsReport): boolean {
  if (one.replicas.length !== other.replicas.length) return false;
  return one.replicas.every(({ group, term, isCounted, leader }, at) => {
    const before = other.replicas[at];
    return (
      before?.group === group &&
      before.term === term &&
      before.isCounted === isCounted &&
      before.leader?.epoch === leader?.epoch &&
      before.leader?.membership === leader?.membership
    );
  });
}
