/** Reads the facts by which a node judges its health. They are read only on request, so an idle node pays nothing. */
import { getHeapStatistics } from "node:v8";
import type { MonotonicMs } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";
import { tallyReplica } from "../../broker/dead-letters/statistics.ts";
import { lastBackup } from "../../broker/settings/last-backup.ts";
import { nodeClock } from "../../host/clock.ts";
import { memoryLimits } from "../../host/memory.ts";
import type { Diagnoses } from "../diagnoses.ts";
import { type CopyFacts, readCopyFacts } from "../metrics/topic-metrics.ts";
import { findLargestStored, type StoredBytes } from "./largest-stored.ts";
import type { NodeHistory, Sample } from "./node-history.ts";

/** A request must not hang on the disk, because a hung disk is when findings and metrics are needed most. */
const DISK_TIMEOUT_MS = 1_000;
/** The utilization of the event loop covers at least this period, so that a short spike does not decide it. */
const UTILIZATION_MS_MIN = 5_000;

/** The components from which the facts are read. */
export interface FactSources {
  readonly engine: NodeEngine;
  readonly history: NodeHistory;
  readonly diagnoses: Diagnoses;
  monotonicMs(): MonotonicMs;
  longestIterationMs(): number;
  /** The estimated memory use of a busy node with this configuration. */
  readonly memoryBudgetBytes: number;
  /** Undefined if the node has no edges. */
  readonly edges: { readonly residentBytes: number } | undefined;
  /** Resolves with undefined if the free space cannot be read. */
  freeBytes(): Promise<number | undefined>;
}

/** A node's memory use and limits, in bytes. */
export interface MemoryFacts {
  readonly resident: number;
  readonly limit: number;
  /** The estimated use of a busy node with this configuration. */
  readonly estimate: number;
  readonly heap: number;
  readonly heapLimit: number;
  /** The state of all replicas, and its budget. */
  readonly state: number;
  readonly stateLimit: number;
  /** The part of the state that dead letters take. */
  readonly deadLetters: number;
}

/** The state of a node at one time. */
export interface NodeFacts {
  readonly uptimeMs: number;
  readonly wallMs: number;
  readonly now: Sample;
  /** Earlier samples, oldest first. */
  readonly past: readonly Sample[];
  /** Undefined if the disk did not respond in time. */
  readonly freeBytes: number | undefined;
  readonly largest: readonly StoredBytes[];
  readonly memory: MemoryFacts;
  readonly longestIterationMs: number;
  readonly scrub: Pick<Scrub, "progress" | "passes" | "corruptEntries"> | undefined;
  readonly erasureOverdueMs: number | undefined;
  readonly cutPeers: readonly number[];
  /** How many entries each follower lacks, in the groups that this node leads. */
  readonly lags: readonly {
    readonly peer: number;
    readonly group: number;
    readonly entries: number;
  }[];
  readonly copies: CopyFacts;
  /** Only the leader of group 0 has these facts. */
  readonly cluster: ClusterFacts | undefined;
  readonly diagnoses: Pick<Diagnoses, "failingCalls" | "memoryHolders">;
}

type Scrub = NonNullable<NodeEngine["scrub"]>;

interface ClusterFacts {
  readonly roundTrips: readonly { readonly peer: number; readonly ms: number }[];
  /** Undefined if no backup has been recorded. */
  readonly backupAgeMs: number | undefined;
  /** True if any node has a condition that concerns automatic backups. */
  readonly areBackupsFailing: boolean;
}

/** Reads the current facts. */
export async function readNodeFacts(sources: FactSources): Promise<NodeFacts> {
  const freeBytes = await withDiskTimeout(sources.freeBytes());
  const copies = await readCopyFacts(sources);
  const { engine, history } = sources;
  const nowMs = sources.monotonicMs();
  return {
    uptimeMs: nowMs - history.startedAtMs,
    wallMs: nodeClock.nowMs(),
    now: history.read(nowMs),
    past: history.samples,
    freeBytes,
    largest: findLargestStored(engine),
    memory: readMemory(sources),
    longestIterationMs: sources.longestIterationMs(),
    scrub: engine.scrub,
    erasureOverdueMs: engine.erasure?.overdueMs,
    cutPeers: engine.replica(METADATA_GROUP) === undefined ? [] : engine.health.cutPeers(),
    lags: readLags(engine),
    copies,
    cluster: readClusterFacts(engine, nowMs),
    diagnoses: sources.diagnoses,
  };
}

/** Returns the recent utilization of the event loop, from 0 to 1, or undefined if the node has just started. */
export function loopUtilizationOf({ now, past }: NodeFacts): number | undefined {
  const from = past.findLast(({ atMs }) => now.atMs - atMs >= UTILIZATION_MS_MIN);
  if (from === undefined) return undefined;
  const active = now.loop.active - from.loop.active;
  return active / (active + now.loop.idle - from.loop.idle);
}

async function withDiskTimeout<T>(promise: Promise<T>): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<undefined>((resolve) => {
    timer = setTimeout(resolve, DISK_TIMEOUT_MS, undefined);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

function readMemory({ engine, edges, memoryBudgetBytes }: FactSources): MemoryFacts {
  const { processBytes, heapBytes } = memoryLimits();
  const { retainedBytes, budgetBytes } = engine.memory;
  return {
    resident: process.memoryUsage.rss() + (edges?.residentBytes ?? 0),
    limit: processBytes,
    estimate: memoryBudgetBytes,
    heap: getHeapStatistics().used_heap_size,
    heapLimit: heapBytes,
    state: retainedBytes,
    stateLimit: Math.min(budgetBytes, processBytes),
    deadLetters: readDeadLetterBytes(engine),
  };
}

/** A follower stores the same messages as its leader, so the dead letters of all replicas count. */
export function readDeadLetterBytes(engine: NodeEngine): number {
  const catalogue = engine.replica(METADATA_GROUP)?.machine;
  if (catalogue === undefined) return 0;
  let bytes = 0;
  for (const { machine } of engine.replicas()) {
    for (const [id, { publicId, backlog }] of machine.meter.holders) {
      const name = catalogue.catalogueEntry(publicId)?.name;
      if (name === undefined) continue;
      const { held, live } = tallyReplica(catalogue, machine, { id: queueId(id), name });
      // The meter knows only whole queues, so the letters among live messages count with their share.
      if (held > 0) bytes += Math.round((backlog * held) / (held + live));
    }
  }
  return bytes;
}

function readLags(engine: NodeEngine): NodeFacts["lags"] {
  return [...engine.replicas()].flatMap(({ group, isLeader, raft }) => {
    if (!isLeader) return [];
    const { id: self, lastIndex, peers } = raft.status();
    return peers
      .filter(({ id }) => id !== self)
      .map(({ id, match }) => ({ peer: id, group, entries: Math.max(0, lastIndex - match) }));
  });
}

function readClusterFacts(engine: NodeEngine, nowMs: MonotonicMs): ClusterFacts | undefined {
  const replica = engine.replica(METADATA_GROUP);
  if (replica?.isLeader !== true) return undefined;
  const reports = engine.reports(nowMs);
  const backup = lastBackup({ get: (name) => replica.machine.setting(name) });
  return {
    roundTrips: reports.flatMap(({ id, roundTripMs: ms }) =>
      ms === undefined ? [] : { peer: id, ms },
    ),
    backupAgeMs: backup && nodeClock.nowMs() - backup.madeAtMs,
    areBackupsFailing: reports.some(({ conditions = [] }) =>
      conditions.some((name) => name.startsWith("backup.")),
    ),
  };
}
