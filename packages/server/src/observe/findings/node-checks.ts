/**
 * The table of checks by which a node judges its own health. `kqueuey doctor` and the console show the findings, and the
 * alerts fire on them through the metric `kqueuey_finding`. The alerts for disk space and memory use raw metrics, which a
 * struggling node still reports, and node-checks.test.ts ties their thresholds to the ones here.
 */
import {
  type Diagnosis,
  type Finding,
  type FindingSeverity,
  formatCount,
  formatShortDuration,
  OLD_COPY_MS,
  RECENT_DROP_MS,
} from "@kqueuey/contract";
import { MEMORY_LOW_PART } from "../diagnoses.ts";
import type { NodeFacts } from "./node-facts.ts";

const KIB = 1_024;
const MIB = 1_024 * KIB;
const GIB = 1_024 * MIB;
const HOUR_MS = 3_600_000;

/** A queue's sends are refused when it holds about eight times the free space, so the warning comes before that. */
export const LARGEST_PER_FREE_MAX = 4;
const LARGEST_NAMED_MAX = 5;
const SYNC_PERIOD_MS = 300_000;
/** A node that rarely writes would otherwise be judged by a single slow fsync. */
const SLOW_SYNCS_MIN = 5;

/** The result of a check. A check has none if it has nothing to measure, and several if it names several causes. */
export interface Verdict {
  /** True if the threshold is crossed. */
  readonly isFound: boolean;
  readonly what: string;
  /** Replaces the advice in the table. */
  readonly next?: string | undefined;
  /** Set if the verdict is not about the node itself. */
  readonly subject?: "cluster" | "queues" | `topic ${string}`;
  /** Further labels of the metric. */
  readonly labels?: Readonly<Record<string, string>>;
}

interface Check {
  /** The severity if the threshold is crossed. With `ok`, the finding is then a note. */
  readonly severity: FindingSeverity;
  readonly threshold: number;
  /** Describes the problem without figures and names, for a caller that may not read metrics. */
  readonly summary: string;
  readonly next: string;
  judge(facts: NodeFacts, threshold: number): Verdict | readonly Verdict[];
}

/** The checks by name. The names are also metric labels, so they never change. */
export const NODE_CHECKS: Readonly<Record<string, Check>> = {
  "disk.low": {
    severity: "warning",
    threshold: 2 * GIB,
    summary: "has little free disk space",
    next: "free disk space, or drain or purge the largest queues, whose sends are refused first",
    judge: judgeDiskSpace,
  },
  "disk.unresponsive": {
    severity: "warning",
    threshold: 0,
    summary: "cannot read its free disk space",
    next: "check the disk, which may be failing or overloaded",
    judge: ({ freeBytes }) =>
      freeBytes === undefined
        ? { isFound: true, what: "could not read its free disk space within a second" }
        : { isFound: false, what: "its disk responds" },
  },
  "disk.slow": {
    severity: "warning",
    threshold: 100,
    summary: "has a slow disk",
    next: "every send waits for an fsync: give the node a dedicated SSD or NVMe disk",
    judge: judgeSyncs,
  },
  "scrub.corruption": {
    severity: "ok",
    threshold: 0,
    summary: "has found corrupt data on its disk",
    next: "check the disk: the node repairs corrupt data from memory or its peers, but not unreadable data; kqueuey cluster lost lists any affected queues",
    judge: judgeScrub,
  },
  "erasure.late": {
    severity: "warning",
    threshold: 48 * HOUR_MS,
    summary: "is late in erasing ended messages",
    next: "their bodies may stay on its disk for more than seven days: free disk space, and start any nodes that are down",
    judge: ({ erasureOverdueMs: ms }, threshold) => {
      if (ms === undefined) return [];
      if (ms <= threshold) return { isFound: false, what: "erases ended messages in time" };
      const what = `has been due to erase ended messages for ${formatShortDuration(ms)}`;
      return { isFound: true, what };
    },
  },
  "loop.stalled": {
    severity: "warning",
    threshold: 500,
    summary: "has an event loop that stalls",
    next: "give it more CPU and memory, and move competing workloads off its machine",
    judge: ({ longestIterationMs: ms }, threshold) => ({
      isFound: ms > threshold,
      what:
        ms > threshold
          ? `its event loop stalled for ${formatShortDuration(ms)} within the last two minutes`
          : "its event loop has not stalled recently",
    }),
  },
  "memory.high": {
    severity: "critical",
    threshold: 0.9,
    summary: "is close to its memory limit",
    next: "raise its memory limit or drain queues: every stored message uses memory",
    judge: ({ memory: { resident, limit } }, threshold) => ({
      isFound: resident > threshold * limit,
      what: `uses ${mib(resident)} of memory, and is killed above its limit of ${mib(limit)}`,
    }),
  },
  "heap.high": {
    severity: "warning",
    threshold: 0.8,
    summary: "is close to its heap limit",
    next: "the process stops if its heap is full: raise its memory limit, or drain queues",
    judge: ({ memory: { heap, heapLimit } }, threshold) => ({
      isFound: heap > threshold * heapLimit,
      what: `uses ${mib(heap)} of its heap limit of ${mib(heapLimit)}`,
    }),
  },
  "budget.high": {
    severity: "warning",
    threshold: MEMORY_LOW_PART,
    summary: "has queues that use most of their memory budget",
    next: "from 80 %, the largest queues refuse sends: drain or purge them (kqueuey top), or give the nodes more memory",
    judge: ({ memory: { state, stateLimit } }, threshold) => ({
      isFound: state > threshold * stateLimit,
      what: `its queues use ${mib(state)} of their memory budget of ${mib(stateLimit)}`,
    }),
  },
  "dead_letters.large": {
    severity: "warning",
    threshold: 0.25,
    summary: "has dead letters that take a large part of its memory budget",
    // The period is one that no managed queue inherits, because setting the inherited period spares the older letters.
    next: "from 80 %, their sources refuse sends: redrive or purge them (kqueuey dlq list), or let them expire: kqueuey queue set QUEUE.dead --retention 7d",
    judge: ({ memory: { deadLetters, stateLimit } }, threshold) => ({
      isFound: deadLetters > threshold * stateLimit,
      what: `uses ${Math.round((100 * deadLetters) / stateLimit)} % of its memory budget for dead letters`,
    }),
  },
  "memory.overcommitted": {
    severity: "warning",
    threshold: 1,
    summary: "has a memory limit below what its settings allow it to use",
    next: "raise the limit, or lower --max-old-space-size, recentBodiesBytesMax or proposedBytesMax",
    judge: judgeMemorySettings,
  },
  "records.evicted": {
    severity: "warning",
    threshold: 0,
    summary: "has evicted records early at their memory limit",
    next: "the busiest queues may store a repeated send again, exceed a group limit, or lose results and failed attempts: partition them, send in batches, or keep results for a shorter time",
    judge: judgeEvictions,
  },
  "peer.cut": {
    severity: "warning",
    threshold: 0,
    summary: "cannot reach another node that is running",
    next: "check the firewalls and routes between their peer addresses, in both directions",
    judge: ({ cutPeers }) =>
      foundOr(
        "none of its links to running nodes is cut",
        cutPeers.map((peer) => ({
          what: `its link to node ${peer} is cut, although both nodes are running`,
          labels: { peer: String(peer) },
        })),
      ),
  },
  "peer.distant": {
    severity: "warning",
    threshold: 20,
    summary: "has a long round trip to a quorum",
    next: "every send waits for this round trip: run the nodes in nearby zones of one region",
    judge: judgeRoundTrips,
  },
  "peer.lagging": {
    severity: "warning",
    threshold: 100_000,
    summary: "has a follower that lacks many Raft log entries",
    next: "that node is slow or was down for a long time: stop no other node until it has caught up",
    judge: judgeLags,
  },
  // Not every cluster needs daily backups, so this is only a note.
  "backup.old": {
    severity: "ok",
    threshold: 26 * HOUR_MS,
    summary: "has no recent backup",
    next: "if you expect daily backups, check backupTo or the job that runs kqueuey backup",
    judge: judgeBackup,
  },
  "calls.failing": {
    severity: "warning",
    threshold: 0,
    summary: "refuses valid calls",
    next: "kqueuey top",
    judge: ({ diagnoses }) =>
      foundOr("no calls keep failing there", diagnoses.failingCalls.map(aboutQueues)),
  },
  "backlogs.large": {
    severity: "warning",
    threshold: 0,
    summary: "has backlogs that use up its memory",
    next: "drain or purge them (kqueuey queue purge QUEUE), or add memory",
    judge: ({ diagnoses }) =>
      foundOr("no backlog is using up its memory", diagnoses.memoryHolders.map(aboutQueues)),
  },
  // The checks of copies have no result when they pass, because its absence would tell any access key of a problem.
  "copies.waiting": {
    severity: "warning",
    threshold: OLD_COPY_MS,
    summary: "has copies that wait for their queue",
    next: "kqueuey topic list",
    judge: ({ copies }, threshold) =>
      copies.backlogs
        .filter(({ oldestAgeMs }) => oldestAgeMs >= threshold)
        .map(({ labels: { topic, queue }, oldestAgeMs }) => ({
          isFound: true,
          subject: `topic ${topic}`,
          what: `topic ${topic} has copies waiting for queue ${queue}, the oldest for ${formatShortDuration(oldestAgeMs)}`,
          next: `make the queue available, or delete the copies: kqueuey topic discard ${topic} ${queue}`,
        })),
  },
  "copies.dropped": {
    severity: "warning",
    threshold: RECENT_DROP_MS,
    summary: "has dropped copies",
    next: "the nodes' log output has the queue and the cause",
    judge: ({ copies, wallMs }, threshold) =>
      copies.lastDrops
        .filter(([, atMs]) => wallMs - atMs < threshold)
        .map(([topic, atMs]) => ({
          isFound: true,
          subject: `topic ${topic}`,
          what: `topic ${topic} dropped copies ${formatShortDuration(Math.max(0, wallMs - atMs))} ago`,
        })),
  },
};

/** Runs all checks. */
export function judgeNode(facts: NodeFacts): readonly (Verdict & { readonly kind: string })[] {
  return Object.entries(NODE_CHECKS).flatMap(([kind, check]) =>
    [check.judge(facts, check.threshold)].flat().map((verdict) => ({ kind, ...verdict })),
  );
}

/** Returns the findings of a node. The node has had evidence since it started. */
export function findingsOf(node: number, facts: NodeFacts): readonly Finding[] {
  return judgeNode(facts).map(({ kind, isFound, what, next, subject = `node ${node}` }) => {
    const check = isFound ? NODE_CHECKS[kind] : undefined;
    const advice = next ?? check?.next;
    return {
      kind,
      severity: check?.severity ?? "ok",
      subject,
      what,
      ...(advice !== undefined && { next: advice }),
      evidenceMs: Math.round(facts.uptimeMs),
    };
  });
}

function judgeDiskSpace({ freeBytes, largest }: NodeFacts, threshold: number): Verdict | [] {
  if (freeBytes === undefined) return [];
  const what = `${(freeBytes / GIB).toFixed(1)} GiB of free disk space`;
  const isFound =
    freeBytes < threshold || (largest[0]?.bytes ?? 0) > LARGEST_PER_FREE_MAX * freeBytes;
  if (!isFound || largest.length === 0) return { isFound, what };
  const named = largest
    .slice(0, LARGEST_NAMED_MAX)
    .map(({ kind, name, bytes }) => `${kind} ${name} (${size(bytes)})`);
  return { isFound, what: `${what}; the most bytes are in ${named.join(", ")}` };
}

/** The disk is slow if the 99th percentile of the recent fsyncs exceeds the threshold. */
function judgeSyncs({ now, past, uptimeMs }: NodeFacts, thresholdMs: number): Verdict | [] {
  const from = past.findLast(({ atMs }) => now.atMs - atMs >= SYNC_PERIOD_MS);
  const countAbove = (ms: number): number =>
    now.syncTimes.countAbove(ms) - (from?.syncTimes.countAbove(ms) ?? 0);
  const [all, slow] = [countAbove(Number.NEGATIVE_INFINITY), countAbove(thresholdMs)];
  if (all === 0) return [];
  const period = formatShortDuration(Math.min(uptimeMs, SYNC_PERIOD_MS));
  return {
    isFound: slow >= SLOW_SYNCS_MIN && slow > all / 100,
    what: `${formatCount(slow)} of its ${formatCount(all)} fsyncs in the last ${period} took more than ${thresholdMs} ms`,
  };
}

/** Corruption is only a note, because the conditions report the repairs that fail. */
function judgeScrub({ scrub }: NodeFacts): Verdict | [] {
  if (scrub === undefined) return [];
  const { progress, passes, corruptEntries } = scrub;
  const pass = passes === 0 ? "first scrub since it started" : "periodic scrub";
  const what =
    progress < 1
      ? `its ${pass} has checked ${Math.floor(100 * progress)}% of its stored messages`
      : "its last scrub checked all of its stored messages";
  if (corruptEntries === 0) return { isFound: false, what };
  const found = `corrupt or unreadable entries or files found since it started: ${formatCount(corruptEntries)}`;
  return { isFound: true, what: `${what} (${found})` };
}

function judgeMemorySettings({ memory: { heapLimit, estimate, limit } }: NodeFacts): Verdict {
  if (heapLimit > limit) {
    return {
      isFound: true,
      what: `the Node.js heap may grow to ${mib(heapLimit)}, but the process is killed above ${mib(limit)}`,
      next: `remove --max-old-space-size from NODE_OPTIONS, or set it to ${Math.floor(limit / 2 / MIB)}`,
    };
  }
  if (estimate <= limit) return { isFound: false, what: "its settings fit its memory limit" };
  return {
    isFound: true,
    what: `its memory limit is ${mib(limit)}, but it may use up to ${mib(estimate)} under load`,
    next: `raise the limit to ${mib(estimate * 1.25)}, or lower recentBodiesBytesMax and proposedBytesMax`,
  };
}

/** A full history drops its oldest records by design, so those do not count. */
function judgeEvictions({ now, past }: NodeFacts): readonly Verdict[] {
  const counts = [...past, now].flatMap(({ evictions }) => evictions ?? []);
  const [first, last] = [counts[0], counts.at(-1)];
  if (first === undefined || last === undefined) return [];
  const kinds = [...last].filter(
    ([kind, count]) => kind !== "history" && count > (first.get(kind) ?? 0),
  );
  return foundOr(
    "has not evicted any records early",
    kinds.map(([kind]) => ({
      what: `evicted ${kind} records early within the last 30 minutes, because they reached their memory limit`,
      labels: { kind },
    })),
  );
}

function judgeRoundTrips({ cluster }: NodeFacts, thresholdMs: number): Verdict | [] {
  const roundTrips = cluster?.roundTrips.toSorted((a, b) => a.ms - b.ms) ?? [];
  // A commit waits only for the nearest followers that form a quorum together with the leader.
  const needed = roundTrips[Math.ceil(roundTrips.length / 2) - 1];
  if (needed === undefined) return [];
  const list = roundTrips.map(({ peer, ms }) => `node ${peer} ${ms.toFixed(1)} ms`).join(", ");
  return { isFound: needed.ms > thresholdMs, what: `round-trip times: ${list}` };
}

function judgeLags({ lags }: NodeFacts, threshold: number): readonly Verdict[] {
  if (lags.length === 0) return [];
  return foundOr(
    "its followers have its recent Raft log entries",
    lags
      .filter(({ entries }) => entries > threshold)
      .map(({ peer, group, entries }) => ({
        what: `its follower node ${peer} is ${formatCount(entries)} Raft log entries behind in group ${group}`,
        labels: { peer: String(peer), ...(group !== 0 && { group: String(group) }) },
      })),
  );
}

function judgeBackup({ cluster }: NodeFacts, thresholdMs: number): Verdict | [] {
  if (cluster === undefined) return [];
  const { backupAgeMs, areBackupsFailing } = cluster;
  if (backupAgeMs !== undefined) {
    const what = `the last backup was made ${formatShortDuration(backupAgeMs)} ago`;
    return { isFound: backupAgeMs > thresholdMs, subject: "cluster", what };
  }
  const next = areBackupsFailing
    ? "resolve the warnings about automatic backups"
    : "replication does not undo a mistaken purge or delete: check that backupTo is set, or see `kqueuey backup --help`";
  return { isFound: false, subject: "cluster", what: "no backup has been recorded", next };
}

type Problem = Omit<Verdict, "isFound">;

function foundOr(passed: string, problems: readonly Problem[]): readonly Verdict[] {
  if (problems.length === 0) return [{ isFound: false, what: passed }];
  return problems.map((problem) => ({ isFound: true, ...problem }));
}

function aboutQueues({ why = "", queues = "", advice }: Diagnosis): Problem {
  return {
    subject: "queues",
    what: queues === "" ? why : `${why}; affects ${queues}`,
    next: advice,
  };
}

function mib(bytes: number): string {
  return `${formatCount(bytes / MIB)} MiB`;
}

function size(bytes: number): string {
  if (bytes >= GIB) return `${(bytes / GIB).toFixed(1)} GiB`;
  return bytes >= MIB ? mib(bytes) : `${Math.ceil(bytes / KIB)} KiB`;
}
