/**
 * Exchanges `groups` frames with the peers and keeps the group table up to date. A report goes out with every status,
 * within a tick of a change of leader, and within 50 ms of any other change except the progress of an index or a clock.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import { isJoint } from "@kqueuey/raft";
import type { Net } from "../api/ports.ts";
import type { Replica } from "../group/replica.ts";
import type { StoppedReplica } from "../group/stopped-replica.ts";
import type { ReplicaLag } from "../health/replica-lag.ts";
import { whyNotCounted } from "../health/voter-readiness.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import type { PeerFeatures } from "../wire/features.ts";
import { controlFrame, type Frame } from "../wire/frame.ts";
import type { GroupsReport, ReplicaReport } from "../wire/group-report.ts";
import type { GroupTable } from "./group-table.ts";
import { MetadataLag } from "./metadata-lag.ts";

/** The collaborators of {@link GroupReporter}. */
export interface GroupReporterDeps {
  readonly id: NodeId;
  readonly net: Net;
  readonly features: Pick<PeerFeatures, "hasReported">;
  readonly table: GroupTable;
  readonly replicaLag: ReplicaLag;
  /** Returns this node's replica of group 0, once it is open. */
  metadata(): Replica | undefined;
  replicas(): Iterable<Replica>;
  /** Returns the replicas that no longer run, because their groups have been recovered without them. */
  superseded(): Iterable<Replica>;
  stopped(): Iterable<StoppedReplica>;
  /** Returns the boot number of this process, once the data directory is open. */
  boot(): number | undefined;
  others(): readonly NodeId[];
  /** Returns the time of the engine's current run. */
  nowMs(): MonotonicMs;
}

/** What this node last sent to all its peers. */
interface Published {
  readonly report: GroupsReport;
  readonly isCurrent: boolean;
  readonly probe: number;
}

const NO_ECHO = { boot: 0, probe: 0 };
/** While no group is electing a leader, the report is checked for changes only this often, because that is costly. */
const CHECK_EVERY_MS = 50;

/** Sends this node's report on its data groups, and records the reports of its peers. */
export class GroupReporter {
  readonly #deps: GroupReporterDeps;
  readonly #lag: MetadataLag;
  /** The latest probe of each peer. */
  readonly #probes = new Map<NodeId, { readonly boot: number; readonly probe: number }>();
  #published: Published | undefined;
  #nextCheckMs = 0;

  constructor(deps: GroupReporterDeps) {
    this.#deps = deps;
    this.#lag = new MetadataLag({
      id: deps.id,
      appliedIndex: () => deps.metadata()?.machine.appliedIndex ?? 0,
      recoveredIndex: () => {
        const replica = deps.metadata();
        if (replica === undefined) return Number.POSITIVE_INFINITY;
        return Math.min(replica.recoveredIndex, replica.raft.lastIndex);
      },
      isServing: () => deps.metadata()?.isServing === true,
      voters: () => {
        const members = deps.metadata()?.raft.membership.membership.members ?? [];
        return members.filter(({ role }) => role === "voter").map(({ id }) => id);
      },
    });
  }

  /** True if this node's copy of group 0 is recent enough to serve calls to data groups. */
  get isCurrent(): boolean {
    return this.#lag.isCurrent(this.#deps.nowMs());
  }

  /** Sends the report to all peers if it has changed. */
  tick(): void {
    if (this.#boot() === undefined) return;
    const nowMs = this.#deps.nowMs();
    this.#deps.table.tick(nowMs);
    const { isCurrent } = this;
    const { probe } = this.#lag;
    const last = this.#published;
    const isSameLag = last?.isCurrent === isCurrent && last.probe === probe;
    const isElecting = this.#isElecting();
    if (isSameLag && !isElecting && nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = isElecting ? nowMs : nowMs + CHECK_EVERY_MS;
    const report = this.#build();
    if (report === undefined || (isSameLag && isEquivalent(report, last.report))) return;
    this.#published = { report, isCurrent, probe };
    this.#send(report, this.#deps.others());
  }

  /** Sends the report to those of `peers` that can read it. */
  sendTo(peers: readonly NodeId[]): void {
    const report = this.#build();
    if (report !== undefined) this.#send(report, peers);
  }

  /** Records a peer's report. */
  onReport(from: NodeId, frame: Extract<Frame, { kind: "groups" }>): void {
    const { report, isCurrent, probe } = frame;
    const { replicaLag, table } = this.#deps;
    const nowMs = this.#deps.nowMs();
    const known = table.reportOf(from) && this.#probes.get(from);
    this.#probes.set(from, { boot: report.boot, probe });
    table.record(from, report, nowMs);
    const echo = frame.echo.boot === this.#deps.boot() ? frame.echo.probe : 0;
    const isRecent = this.#lag.record(
      from,
      { index: report.metadataIndex, isCurrent, echo },
      nowMs,
    );
    // A report that waited in a buffer during a pause would set a new leader's clock back by the length of the pause.
    if (isRecent) table.sampleClocks(report, nowMs);
    if (isRecent) replicaLag.recordReport(report);
    // The peer has just connected or resumed, and serves no calls until it has the response.
    if (known?.boot !== report.boot || known.probe !== probe) this.sendTo([from]);
  }

  #send(report: GroupsReport, peers: readonly NodeId[]): void {
    const { id, net, features, table } = this.#deps;
    const nowMs = this.#deps.nowMs();
    table.record(id, report, nowMs);
    table.sampleClocks(report, nowMs);
    const { isCurrent } = this;
    // After a pause, this node may still report itself as the leader of a group that has continued without it.
    if (isCurrent) this.#recordOwnCommits(report);
    const { probe } = this.#lag;
    for (const peer of peers) {
      // A peer's lineage arrives with its features, and a node with other data must not route its calls by this report.
      if (!features.hasReported(peer)) continue;
      const echo = this.#probes.get(peer) ?? NO_ECHO;
      net.send(peer, "main", controlFrame({ kind: "groups", isCurrent, probe, echo, report }));
    }
  }

  /** `MetadataLag` compares group 0 with the peers. Its own applied index reveals whether its disk keeps up. */
  #recordOwnCommits(report: GroupsReport): void {
    const { replicaLag } = this.#deps;
    const term = this.#deps.metadata()?.raft.term;
    if (term !== undefined) replicaLag.recordCommit(METADATA_GROUP, term, report.metadataIndex);
    replicaLag.recordReport(report);
  }

  #isElecting(): boolean {
    for (const { role, isLeader, isServing } of this.#deps.replicas()) {
      if (role.leader === 0 || (isLeader && !isServing)) return true;
    }
    return false;
  }

  /** Returns the boot number, or undefined while the node is starting. */
  #boot(): number | undefined {
    return this.#deps.metadata() === undefined ? undefined : this.#deps.boot();
  }

  #build(): GroupsReport | undefined {
    const machine = this.#deps.metadata()?.machine;
    const boot = this.#boot();
    if (machine === undefined || boot === undefined) return undefined;
    const replicas: ReplicaReport[] = [];
    for (const replica of this.#deps.replicas()) {
      if (replica.group === METADATA_GROUP) continue;
      const report = reportOn(replica, boot, this.#deps.nowMs());
      const isBehind = this.#deps.replicaLag.whyBehind(replica) !== undefined;
      replicas.push(isBehind ? { ...report, isCounted: false } : report);
    }
    for (const replica of this.#deps.superseded()) replicas.push(leaderlessReport(replica));
    for (const { group, term, applied } of this.#deps.stopped())
      replicas.push({ group, term, applied, isCounted: false, leader: undefined, isStopped: true });
    replicas.sort((one, other) => one.group - other.group);
    return { boot, metadataIndex: machine.appliedIndex, replicas };
  }
}

function reportOn(replica: Replica, boot: number, nowMs: MonotonicMs): ReplicaReport {
  const { group, raft, machine } = replica;
  const status = raft.status();
  const { term, applied, membership } = status;
  const isCounted = whyNotCounted(status, raft.recordedMatches(), boot) === undefined;
  if (status.leader === 0) return { ...leaderlessReport(replica), isCounted };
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

function leaderlessReport({ group, raft }: Replica): ReplicaReport {
  const { term, applied, lastIndex, probation, membership } = raft.status();
  const leaderless = {
    lastTerm: raft.lastTerm,
    lastIndex,
    canVote: !probation,
    membership: membership.members.length === 0 ? undefined : membership,
  };
  return { group, term, applied, isCounted: false, leader: undefined, leaderless };
}

/** Returns true if two reports differ only in their indexes and times. */
function isEquivalent(one: GroupsReport, other: GroupsReport): boolean {
  if (one.replicas.length !== other.replicas.length) return false;
  return one.replicas.every(({ group, term, isCounted, isStopped, leader, leaderless }, at) => {
    const before = other.replicas[at];
    return (
      before?.group === group &&
      before.isStopped === isStopped &&
      before.term === term &&
      before.isCounted === isCounted &&
      before.leaderless?.lastIndex === leaderless?.lastIndex &&
      before.leader?.epoch === leader?.epoch &&
      before.leader?.membership === leader?.membership
    );
  });
}
