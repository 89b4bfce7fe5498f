/** Collects all of a node's Prometheus metrics on each scrape. */
import type { MonotonicMs } from "@kqueuey/base";
import type { QueueMachine, QueueStats } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../../broker/queue-directory.ts";
import { lastBackup } from "../../broker/settings/last-backup.ts";
import { memoryLimits } from "../../host/memory.ts";
import { CONDITION_NAMES, LOG_BLOCKED, UNREADY } from "../conditions.ts";
import type { CallMetrics } from "./call-metrics.ts";
import type { MetricName } from "./catalogue.ts";
import { Exposition, escapeLabelValue } from "./exposition.ts";
import type { Histogram } from "./histogram.ts";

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
  /** Resolves with undefined if the free space cannot be read. */
  freeBytes(): Promise<number | undefined>;
}

/** The queues for which a scrape asks. */
interface QueueSelection {
  readonly queuesMax: number;
  readonly names: ReadonlySet<string>;
}

const STATES = ["available", "inFlight", "delayed"] as const;
const LABELS = { available: "available", inFlight: "in_flight", delayed: "delayed" } as const;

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
  for (const condition of [...CONDITION_NAMES, LOG_BLOCKED, UNREADY]) {
    exposition.add("kqueuey_condition", active.has(condition) ? 1 : 0, { condition });
  }
  sources.calls.collect(exposition);
  await addGroupMetrics(exposition, sources, { queuesMax, names: new Set(names) });
  exposition.add("kqueuey_log_syncs_total", sources.engine.log.syncs);
  exposition.addHistogram("kqueuey_log_sync_seconds", sources.syncTimes);
  exposition.addHistogram("kqueuey_commit_seconds", sources.commitTimes);
  if (freeBytes !== undefined) exposition.add("kqueuey_disk_free_bytes", freeBytes);
  exposition.add("kqueuey_connections", sources.connections());
  const longestIteration = sources.longestIterationMs() / 1_000;
  exposition.add("kqueuey_loop_iteration_max_seconds", longestIteration);
  exposition.add("kqueuey_longest_turn_seconds", longestIteration);
  exposition.add("kqueuey_memory_budget_bytes", sources.memoryBudgetBytes);
  addProcessMetrics(exposition);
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

async function addGroupMetrics(
  exposition: Exposition,
  sources: MetricSources,
  selection: QueueSelection,
): Promise<void> {
  const replica = sources.engine.replica(CATALOGUE);
  if (replica === undefined) return;
  const { isLeader, machine } = replica;
  const status = replica.raft.status();
  exposition.add("kqueuey_leader", isLeader ? 1 : 0);
  exposition.add("kqueuey_term", status.term);
  exposition.add("kqueuey_log_last_index", status.lastIndex);
  exposition.add("kqueuey_log_commit_index", status.commit);
  exposition.add("kqueuey_log_applied_index", status.applied);
  for (const peer of sources.peers) {
    exposition.add("kqueuey_peer_up", sources.isPeerUp(peer) ? 1 : 0, { peer: String(peer) });
  }
  const { uncheckpointedBytes, bodySegmentBytes } = replica.storeStats;
  exposition.add("kqueuey_checkpoint_due_bytes", uncheckpointedBytes);
  exposition.add("kqueuey_bodies_bytes", bodySegmentBytes);
  exposition.add("kqueuey_messages_expired_total", machine.expired);
  if (!isLeader) return;
  for (const { id, match } of status.peers) {
    if (id === status.id) continue;
    const lag = Math.max(0, status.lastIndex - match);
    exposition.add("kqueuey_peer_lag_entries", lag, { peer: String(id) });
  }
  for (const { id, roundTripMs } of sources.engine.reports(sources.monotonicMs())) {
    if (roundTripMs === undefined) continue;
    exposition.add("kqueuey_peer_round_trip_seconds", Math.round(roundTripMs * 1_000) / 1e6, {
      peer: String(id),
    });
  }
  exposition.add("kqueuey_receives_waiting", replica.waitingPolls);
  const backup = lastBackup({ get: (name) => machine.setting(name) });
  if (backup !== undefined) {
    exposition.add("kqueuey_last_backup_timestamp_seconds", backup.madeAtMs / 1_000);
  }
  const loads = await readLoads(exposition, sources, machine);
  const nowSecond = replica.clusterNow(sources.monotonicMs()) / 1_000;
  const deadLetterQueues = new Set(loads.map(({ deadLetterQueue }) => deadLetterQueue));
  const expiries = machine.expiries();
  const expired = new Map(expiries.map(({ id, count }) => [id, count]));
  const context = { machine, nowSecond, deadLetterQueues, expired };
  const reported = selectQueues(loads, selection);
  // A queue whose messages have expired may be empty, so this counter is not limited to the largest queues.
  const reportedNames = new Set(reported.map(({ name }) => name));
  for (const { name, count } of expiries.slice(0, selection.queuesMax)) {
    if (!reportedNames.has(name))
      exposition.add("kqueuey_queue_expired_total", count, { queue: name });
  }
  for (let at = 0; at < reported.length; at += QUEUES_PER_BATCH) {
    await yieldToEventLoop();
    addQueueMetrics(exposition, reported.slice(at, at + QUEUES_PER_BATCH), context);
  }
}

/** Returns the message counts of every queue, and adds the totals and the paused queues to the exposition. */
async function readLoads(
  exposition: Exposition,
  { engine }: MetricSources,
  machine: Pick<QueueMachine, "loads" | "queueIds">,
): Promise<readonly QueueStats[]> {
  // Queues are read in batches. A queue that is deleted and recreated between two batches would be reported twice, so
  // queues created during this scrape are skipped.
  const newest = machine.queueIds().at(-1) ?? 0;
  const loads: QueueStats[] = [];
  const sums = { available: 0, inFlight: 0, delayed: 0 };
  for (let isMore = true; isMore; ) {
    const some = machine.loads({ after: loads.at(-1)?.id ?? 0, max: QUEUES_PER_BATCH });
    for (const load of some) {
      if (load.id > newest) break;
      loads.push(load);
      sums.available += load.available;
      sums.inFlight += load.inFlight;
      sums.delayed += load.delayed;
      if (engine.paused.has(load.id))
        exposition.add("kqueuey_queue_paused", 1, { queue: load.name });
    }
    isMore = some.length === QUEUES_PER_BATCH && (some.at(-1)?.id ?? newest) < newest;
    await yieldToEventLoop();
  }
  exposition.add("kqueuey_queues", loads.length);
  for (const state of STATES)
    exposition.add("kqueuey_messages", sums[state], { state: LABELS[state] });
  return loads;
}

/** The number of queues processed per event-loop iteration. */
const QUEUES_PER_BATCH = 250;

/** Yields to the event loop, so that a scrape of 10,000 queues does not delay calls. */
function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

/** What the per-queue metrics need besides the queues' statistics. */
interface QueueContext {
  readonly machine: Pick<QueueMachine, "backlog">;
  readonly nowSecond: number;
  /** The ids of the queues that are the dead-letter queue of another. */
  readonly deadLetterQueues: ReadonlySet<number>;
  /** The number of expired messages by queue id. */
  readonly expired: ReadonlyMap<number, number>;
}

function addQueueMetrics(
  exposition: Exposition,
  loads: readonly QueueStats[],
  { machine, nowSecond, deadLetterQueues, expired }: QueueContext,
): void {
  const queues = loads.map((load) => ({
    load,
    label: `queue="${escapeLabelValue(load.name)}"`,
    backlog: machine.backlog(load.id),
  }));
  const add = (name: MetricName, read: (queue: (typeof queues)[number]) => number): void =>
    exposition.addLines(
      name,
      queues.map((queue) => `${name}{${queue.label}} ${read(queue)}`),
    );
  const messages: string[] = [];
  for (const { load, label } of queues) {
    for (const state of STATES) {
      messages.push(`kqueuey_queue_messages{${label},state="${LABELS[state]}"} ${load[state]}`);
    }
    if (deadLetterQueues.has(load.id)) {
      exposition.add("kqueuey_queue_dead_letters", sizeOf(load), { queue: load.name });
    }
  }
  exposition.addLines("kqueuey_queue_messages", messages);
  add("kqueuey_queue_oldest_seconds", ({ backlog }) =>
    Math.max(0, Math.round(nowSecond - (backlog.waitingSince ?? nowSecond))),
  );
  add("kqueuey_queue_sent_total", ({ load }) => load.taken);
  add("kqueuey_queue_received_total", ({ load }) => load.granted);
  add("kqueuey_queue_removed_total", ({ load }) => load.removed);
  add("kqueuey_queue_expired_total", ({ load }) => expired.get(load.id) ?? 0);
  add("kqueuey_queue_failed_messages", ({ backlog }) => backlog.failed);
}

/** Returns the queues that get per-queue series: the largest ones, and those that the scrape names. */
function selectQueues(
  loads: readonly QueueStats[],
  { queuesMax, names }: QueueSelection,
): readonly QueueStats[] {
  const largest = busiest(loads, queuesMax);
  if (names.size === 0) return largest;
  return [...new Set([...largest, ...loads.filter(({ name }) => names.has(name))])];
}

/** Returns the queues with the most messages. Ties go to the earlier queue. */
function busiest(loads: readonly QueueStats[], queuesMax: number): readonly QueueStats[] {
  if (loads.length <= queuesMax) return loads;
  if (queuesMax === 0) return [];
  // Sorting a typed array of sizes is many times faster than sorting the objects.
  const sizes = new Float64Array(loads.length);
  loads.forEach((load, at) => {
    sizes[at] = sizeOf(load);
  });
  sizes.sort();
  const least = sizes[loads.length - queuesMax] ?? 0;
  let tiesLeft = queuesMax - (loads.length - sizes.findLastIndex((size) => size <= least) - 1);
  return loads.filter((load) => {
    const size = sizeOf(load);
    if (size !== least) return size > least;
    tiesLeft -= 1;
    return tiesLeft >= 0;
  });
}

function sizeOf({ available, inFlight, delayed }: QueueStats): number {
  return available + inFlight + delayed;
}

function addProcessMetrics(exposition: Exposition): void {
  const { processBytes, heapBytes } = memoryLimits();
  exposition.add("kqueuey_memory_limit_bytes", processBytes);
  exposition.add("kqueuey_heap_limit_bytes", heapBytes);
  const { user, system } = process.cpuUsage();
  exposition.add("process_cpu_seconds_total", (user + system) / 1e6);
  exposition.add("process_resident_memory_bytes", process.memoryUsage.rss());
  exposition.add("process_start_time_seconds", performance.timeOrigin / 1_000);
}
