/** Collects all of a node's Prometheus metrics on each scrape. */
import { getHeapStatistics } from "node:v8";
import type { MonotonicMs } from "@kqueuey/base";
import { isMoving } from "@kqueuey/contract";
import type { NodeEngine, Replica } from "@kqueuey/replica";
import { METADATA_GROUP, REPLICA_BEHIND, UNREADY } from "@kqueuey/replica";
import { lastBackup } from "../../broker/settings/last-backup.ts";
import { clusterHealth, knowledgeOf } from "../../broker/status/group-health.ts";
import { memoryLimits } from "../../host/memory.ts";
import { CONDITION_NAMES, LOG_BLOCKED } from "../conditions.ts";
import type { CallMetrics } from "./call-metrics.ts";
import { addDiskMetrics } from "./disk-metrics.ts";
import { Exposition } from "./exposition.ts";
import type { Histogram } from "./histogram.ts";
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
export interface MetricSources {
  readonly engine: NodeEngine;
  readonly calls: CallMetrics;
  readonly version: string;
  /** The latencies of write-ahead log syncs. */
  readonly syncTimes: Histogram;
  /** The latencies from appending an entry to applying it. */
  readonly commitTimes: Histogram;
  /** The ids of the other nodes. */
  readonly peers: readonly number[];
  monotonicMs(): MonotonicMs;
  isPeerUp(peer: number): boolean;
  conditions(): readonly string[];
  unreadyReason(): string | undefined;
  connections(): number;
  longestIterationMs(): number;
  /** The estimated memory use of a busy node with this configuration. */
  readonly memoryBudgetBytes: number;
  /** Undefined if the node has no edges. */
  readonly edges: EdgeUsage | undefined;
  /** Resolves with undefined if the free space cannot be read. */
  freeBytes(): Promise<number | undefined>;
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
  const freeBytes = await withDiskTimeout(sources.freeBytes());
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
  sources.calls.collect(exposition);
  addClusterMetrics(exposition, sources);
  for (const replica of sources.engine.replicas()) addReplicaMetrics(exposition, replica);
  const selection = { queuesMax, names: new Set(names) };
  await addLedQueueMetrics(exposition, sources, selection);
  await addTopicMetrics(exposition, sources, selection);
  exposition.add("kqueuey_log_syncs_total", sources.engine.log.syncs);
  exposition.addHistogram("kqueuey_log_sync_seconds", sources.syncTimes);
  exposition.addHistogram("kqueuey_commit_seconds", sources.commitTimes);
  if (freeBytes !== undefined) exposition.add("kqueuey_disk_free_bytes", freeBytes);
  addDiskMetrics(exposition, sources.engine);
  addMaintenanceMetrics(exposition, sources.engine);
  exposition.add("kqueuey_connections", sources.connections());
  exposition.add("kqueuey_loop_iteration_max_seconds", sources.longestIterationMs() / 1_000);
  exposition.add("kqueuey_memory_budget_bytes", sources.memoryBudgetBytes);
  const { retainedBytes, budgetBytes } = sources.engine.memory;
  exposition.add("kqueuey_job_memory_bytes", retainedBytes);
  exposition.add(
    "kqueuey_job_memory_limit_bytes",
    Math.min(budgetBytes, memoryLimits().processBytes),
  );
  addProcessMetrics(exposition, sources.edges);
  return exposition.bytes();
}

/** A scrape must not hang on the disk, because a hung disk is when metrics are needed most. */
const DISK_TIMEOUT_MS = 1_000;

async function withDiskTimeout<T>(promise: Promise<T>): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<undefined>((resolve) => {
    timer = setTimeout(resolve, DISK_TIMEOUT_MS, undefined);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

/** Adds the metrics that describe the node as a whole, and those that only group 0's leader reports. */
function addClusterMetrics(exposition: Exposition, sources: MetricSources): void {
  const { engine } = sources;
  const replica = engine.replica(METADATA_GROUP);
  if (replica === undefined) return;
  exposition.add("kqueuey_leader", replica.isLeader ? 1 : 0);
  const cutPeers = new Set<number>(engine.health.cutPeers());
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
  for (const { id, roundTripMs } of reports) {
    if (roundTripMs === undefined) continue;
    exposition.add("kqueuey_peer_round_trip_seconds", Math.round(roundTripMs * 1_000) / 1e6, {
      peer: String(id),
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
  if (!isLeader) return;
  for (const { id, match } of status.peers) {
    if (id === status.id) continue;
    const lag = Math.max(0, status.lastIndex - match);
    exposition.add("kqueuey_peer_lag_entries", lag, { peer: String(id), ...labels });
  }
}

function addMaintenanceMetrics(exposition: Exposition, { scrub, erasure }: NodeEngine): void {
  if (scrub === undefined || erasure === undefined) return;
  exposition.add("kqueuey_scrub_progress_ratio", scrub.progress);
  exposition.add("kqueuey_scrub_passes_total", scrub.passes);
  exposition.add("kqueuey_scrub_corrupt_entries_total", scrub.corruptEntries);
  exposition.add("kqueuey_erasure_pending_seconds", erasure.overdueMs / 1_000);
  exposition.add("kqueuey_erasure_rewritten_bytes_total", erasure.rewrittenBytes);
}

function addProcessMetrics(exposition: Exposition, edges: EdgeUsage | undefined): void {
  exposition.add("kqueuey_edges", edges?.running ?? 0);
  exposition.add("kqueuey_edge_failures_total", edges?.failures ?? 0);
  const { processBytes, heapBytes } = memoryLimits();
  exposition.add("kqueuey_memory_limit_bytes", processBytes);
  exposition.add("kqueuey_heap_limit_bytes", heapBytes);
  exposition.add("kqueuey_heap_used_bytes", getHeapStatistics().used_heap_size);
  const { active, idle } = performance.eventLoopUtilization();
  exposition.add("kqueuey_loop_seconds_total", active / 1_000, { state: "active" });
  exposition.add("kqueuey_loop_seconds_total", idle / 1_000, { state: "idle" });
  const { user, system } = process.cpuUsage();
  exposition.add("process_cpu_seconds_total", (user + system) / 1e6 + (edges?.cpuSeconds ?? 0));
  exposition.add(
    "process_resident_memory_bytes",
    process.memoryUsage.rss() + (edges?.residentBytes ?? 0),
  );
  exposition.add("process_start_time_seconds", performance.timeOrigin / 1_000);
}
