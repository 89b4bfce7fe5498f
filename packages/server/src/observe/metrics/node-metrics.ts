/** Collects all of a node's Prometheus metrics on each scrape. */
import { isMoving } from "@kqueuey/contract";
import type { NodeEngine, Replica } from "@kqueuey/replica";
import { METADATA_GROUP, REPLICA_BEHIND, UNREADY } from "@kqueuey/replica";
import type { HealthApi } from "../../broker/health-api.ts";
import { lastBackup } from "../../broker/settings/last-backup.ts";
import { clusterHealth, knowledgeOf } from "../../broker/status/group-health.ts";
import { CONDITION_NAMES, LOG_BLOCKED } from "../conditions.ts";
import { judgeNode } from "../findings/node-checks.ts";
import { type FactSources, type NodeFacts, readNodeFacts } from "../findings/node-facts.ts";
import type { CallMetrics } from "./call-metrics.ts";
import { Exposition } from "./exposition.ts";
import type { Histogram } from "./histogram.ts";
import { addQueueFindings } from "./queue-findings.ts";
import { addLedQueueMetrics } from "./queue-metrics.ts";
import { addTopicMetrics } from "./topic-metrics.ts";

/** The state and the resource usage of a node's edge processes. */
export interface EdgeUsage {
  readonly running: number;
  readonly failures: number;
  /** Includes the edges that have exited. */
  readonly cpuSeconds: number;
  readonly residentBytes: number;
}

/** The components from which the metrics are read. */
export interface MetricSources extends FactSources {
  readonly calls: CallMetrics;
  /** Judges the queues. Without it, a scrape has no findings about them. */
  readonly queueHealth?: HealthApi;
  readonly version: string;
  /** The latencies of write-ahead log syncs. */
  readonly syncTimes: Histogram;
  /** The latencies from appending an entry to applying it. */
  readonly commitTimes: Histogram;
  /** The ids of the other nodes. */
  readonly peers: readonly number[];
  isPeerUp(peer: number): boolean;
  conditions(): readonly string[];
  unreadyReason(): string | undefined;
  connections(): number;
  /** Undefined if the node has no edges. */
  readonly edges: EdgeUsage | undefined;
}

/**
 * Renders the response to a scrape. Per-queue metrics cover only the `queuesMax` queues with the most messages, and the
 * queues in `names`.
 */
export async function renderNodeMetrics(
  sources: MetricSources,
  queuesMax: number,
  names: readonly string[] = [],
): Promise<Buffer> {
  // The findings and the raw metrics come from one reading, so that they never contradict each other.
  const facts = await readNodeFacts(sources);
  const exposition = new Exposition();
  exposition.add("kqueuey_build_info", 1, {
    version: sources.version,
    node_version: process.versions.node,
  });
  exposition.add("kqueuey_ready", sources.unreadyReason() === undefined ? 1 : 0);
  const active = new Set(sources.conditions());
  for (const condition of [...CONDITION_NAMES, LOG_BLOCKED, UNREADY, REPLICA_BEHIND]) {
    exposition.add("kqueuey_condition", active.has(condition) ? 1 : 0, { condition });
  }
  addFindings(exposition, facts);
  sources.calls.collect(exposition);
  addClusterMetrics(exposition, sources, facts);
  for (const replica of sources.engine.replicas()) addReplicaMetrics(exposition, replica);
  for (const { peer, group, entries } of facts.lags) {
    const labels = {
      peer: String(peer),
      ...(group !== METADATA_GROUP && { group: String(group) }),
    };
    exposition.add("kqueuey_peer_lag_entries", entries, labels);
  }
  const selection = { queuesMax, names: new Set(names) };
  await addLedQueueMetrics(exposition, sources, selection);
  if (sources.queueHealth !== undefined && sources.engine.replica(METADATA_GROUP)?.isLeader)
    await addQueueFindings(exposition, sources.queueHealth, selection);
  await addTopicMetrics(exposition, sources, selection);
  exposition.add("kqueuey_log_syncs_total", sources.engine.log.syncs);
  exposition.addHistogram("kqueuey_log_sync_seconds", sources.syncTimes);
  exposition.addHistogram("kqueuey_commit_seconds", sources.commitTimes);
  if (facts.freeBytes !== undefined) exposition.add("kqueuey_disk_free_bytes", facts.freeBytes);
  for (const { bytes, ...labels } of facts.largest)
    exposition.add("kqueuey_largest_stored_bytes", bytes, labels);
  addMaintenanceMetrics(exposition, sources.engine);
  exposition.add("kqueuey_connections", sources.connections());
  exposition.add("kqueuey_loop_iteration_max_seconds", facts.longestIterationMs / 1_000);
  addProcessMetrics(exposition, sources, facts);
  return exposition.bytes();
}

/** A check that names several causes has one series for each set of labels. */
function addFindings(exposition: Exposition, facts: NodeFacts): void {
  const bySeries = new Map(
    judgeNode(facts).map((each) => [JSON.stringify([each.kind, each.labels]), each]),
  );
  for (const { kind, isFound, labels } of bySeries.values())
    exposition.add("kqueuey_finding", isFound ? 1 : 0, { finding: kind, ...labels });
}

/** Adds the metrics that describe the node as a whole, and those that only group 0's leader reports. */
function addClusterMetrics(exposition: Exposition, sources: MetricSources, facts: NodeFacts): void {
  const { engine } = sources;
  const replica = engine.replica(METADATA_GROUP);
  if (replica === undefined) return;
  exposition.add("kqueuey_leader", replica.isLeader ? 1 : 0);
  const cutPeers = new Set(facts.cutPeers);
  for (const peer of sources.peers) {
    exposition.add("kqueuey_peer_up", sources.isPeerUp(peer) ? 1 : 0, { peer: String(peer) });
    exposition.add("kqueuey_peer_link_cut", cutPeers.has(peer) ? 1 : 0, { peer: String(peer) });
  }
  const stores = [...engine.replicas()].map(({ storeStats }) => storeStats);
  const sumOf = (name: "uncheckpointedBytes" | "bodySegmentBytes"): number =>
    stores.reduce((sum, stats) => sum + stats[name], 0);
  exposition.add("kqueuey_checkpoint_due_bytes", sumOf("uncheckpointedBytes"));
  exposition.add("kqueuey_bodies_bytes", sumOf("bodySegmentBytes"));
  if (!replica.isLeader) return;
  const reports = engine.reports(sources.monotonicMs());
  for (const { peer, ms } of facts.cluster?.roundTrips ?? []) {
    exposition.add("kqueuey_peer_round_trip_seconds", Math.round(ms * 1_000) / 1e6, {
      peer: String(peer),
    });
  }
  const backup = lastBackup({ get: (name) => replica.machine.setting(name) });
  if (backup !== undefined) {
    exposition.add("kqueuey_last_backup_timestamp_seconds", backup.madeAtMs / 1_000);
  }
  const { failuresTolerated, groups } = clusterHealth(knowledgeOf(engine, reports));
  exposition.add("kqueuey_failures_tolerated", failuresTolerated);
  const dataGroups = groups.filter(({ id, isFounding }) => id !== METADATA_GROUP && !isFounding);
  // An alert rule that fires for any condition thus also covers a data group without a leader.
  const isLeaderless = dataGroups.some(({ leader }) => leader === undefined);
  exposition.add("kqueuey_condition", isLeaderless ? 1 : 0, { condition: "group.leaderless" });
  for (const group of dataGroups) {
    const labels = { group: String(group.id) };
    exposition.add("kqueuey_group_has_leader", group.leader === undefined ? 0 : 1, labels);
    exposition.add("kqueuey_group_replicas_ready", group.ready.length, labels);
    exposition.add("kqueuey_group_replicas_wanted", group.replicasWanted, labels);
    exposition.add("kqueuey_group_moving", isMoving(group) ? 1 : 0, labels);
  }
}

/** Adds the Raft metrics of one replica. Group 0's series have no `group` label, so they never change identity. */
function addReplicaMetrics(exposition: Exposition, replica: Replica): void {
  const { group, isLeader } = replica;
  const labels = group === METADATA_GROUP ? {} : { group: String(group) };
  const status = replica.raft.status();
  // Alerts detect a missing leader by summing `kqueuey_leader`, so the leaders of data groups must not add to it.
  if (group !== METADATA_GROUP) exposition.add("kqueuey_group_leader", isLeader ? 1 : 0, labels);
  exposition.add("kqueuey_term", status.term, labels);
  exposition.add("kqueuey_log_last_index", status.lastIndex, labels);
  exposition.add("kqueuey_log_commit_index", status.commit, labels);
  exposition.add("kqueuey_log_applied_index", status.applied, labels);
  exposition.add("kqueuey_messages_expired_total", replica.machine.expired, labels);
  for (const [kind, count] of Object.entries(replica.machine.earlyEvictions))
    exposition.add("kqueuey_early_evictions_total", count, { kind, ...labels });
}

function addMaintenanceMetrics(exposition: Exposition, { scrub, erasure }: NodeEngine): void {
  if (scrub === undefined || erasure === undefined) return;
  exposition.add("kqueuey_scrub_progress_ratio", scrub.progress);
  exposition.add("kqueuey_scrub_passes_total", scrub.passes);
  exposition.add("kqueuey_scrub_corrupt_entries_total", scrub.corruptEntries);
  exposition.add("kqueuey_erasure_pending_seconds", erasure.overdueMs / 1_000);
  exposition.add("kqueuey_erasure_rewritten_bytes_total", erasure.rewrittenBytes);
}

function addProcessMetrics(
  exposition: Exposition,
  { edges }: MetricSources,
  { memory }: NodeFacts,
): void {
  exposition.add("kqueuey_edges", edges?.running ?? 0);
  exposition.add("kqueuey_edge_failures_total", edges?.failures ?? 0);
  exposition.add("kqueuey_memory_budget_bytes", memory.estimate);
  exposition.add("kqueuey_job_memory_bytes", memory.state);
  exposition.add("kqueuey_job_memory_limit_bytes", memory.stateLimit);
  exposition.add("kqueuey_dead_letter_memory_bytes", memory.deadLetters);
  exposition.add("kqueuey_memory_limit_bytes", memory.limit);
  exposition.add("kqueuey_heap_limit_bytes", memory.heapLimit);
  exposition.add("kqueuey_heap_used_bytes", memory.heap);
  const { active, idle } = performance.eventLoopUtilization();
  exposition.add("kqueuey_loop_seconds_total", active / 1_000, { state: "active" });
  exposition.add("kqueuey_loop_seconds_total", idle / 1_000, { state: "idle" });
  const { user, system } = process.cpuUsage();
  exposition.add("process_cpu_seconds_total", (user + system) / 1e6 + (edges?.cpuSeconds ?? 0));
  exposition.add("process_resident_memory_bytes", memory.resident);
  exposition.add("process_start_time_seconds", performance.timeOrigin / 1_000);
}
