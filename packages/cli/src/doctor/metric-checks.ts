/**
 * The checks of `kqueuey doctor` that evaluate a node's Prometheus metrics: memory use, round-trip times to peers,
 * messages in transit and the scrub.
 */
import { MEMORY_LOW_PART } from "@kqueuey/contract";
import { formatShortDuration } from "../render/progress.ts";
import { formatCount } from "../render/table.ts";
import type { Finding } from "./finding.ts";

/** Looks up the value of a series. Its name, with any labels, is a regular expression. */
export type MetricLookup = (name: string) => number | undefined;

const MIB = 1_048_576;
/** Above this round-trip time every send is slow, and the election timeouts need tuning. */
const ROUND_TRIP_MAX_MS = 20;
/** A failover does not keep a message in transit for this long. */
const IN_TRANSIT_MAX_MS = 5_000;

/** Returns a lookup function for metrics in the Prometheus text format. */
export function parseMetrics(text: string): MetricLookup {
  return (name) => {
    const found = new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1];
    return found === undefined ? undefined : Number(found);
  };
}

/**
 * Compares the node's resident memory, heap limit and memory budget with the memory limit of its process. Returns
 * undefined if the metrics lack the limit.
 */
export function checkMemory(value: MetricLookup, where: string): Finding | undefined {
  const limit = value("kqueuey_memory_limit_bytes");
  const resident = value("process_resident_memory_bytes");
  if (limit === undefined || resident === undefined) return undefined;
  const budget = value("kqueuey_memory_budget_bytes") ?? 0;
  const heap = value("kqueuey_heap_limit_bytes") ?? 0;
  if (resident > 0.9 * limit) {
    const what = `uses ${mib(resident)} of memory and will be killed above its limit of ${mib(limit)}`;
    const next = "raise its memory limit or drain queues: every stored message uses memory";
    return { severity: "critical", where, what, next };
  }
  const stored = value("kqueuey_job_memory_bytes") ?? 0;
  const storedMax = value("kqueuey_job_memory_limit_bytes") ?? Number.POSITIVE_INFINITY;
  if (stored > MEMORY_LOW_PART * storedMax) {
    const what = `its queues use ${mib(stored)} of their memory budget of ${mib(storedMax)}, and the largest ones refuse sends first`;
    const next = "drain or purge the largest queues (kqueuey top), or give the nodes more memory";
    return { severity: "warning", where, what, next };
  }
  if (heap > limit) {
    const what = `the Node.js heap may grow to ${mib(heap)}, but the process is killed above ${mib(limit)}`;
    const next = `remove --max-old-space-size from NODE_OPTIONS, or set it to ${Math.floor(limit / 2 / MIB)}`;
    return { severity: "warning", where, what, next };
  }
  if (budget > limit) {
    const what = `its memory limit is ${mib(limit)}, but it may use up to ${mib(budget)} under load`;
    const next = `raise the limit to ${mib(budget * 1.25)}, or lower recentBodiesBytesMax and proposedBytesMax`;
    return { severity: "warning", where, what, next };
  }
  return { severity: "ok", where, what: `uses ${mib(resident)} of its ${mib(limit)} memory limit` };
}

/** Checks the round-trip times to the followers. Only the leader reports them; other nodes yield undefined. */
export function checkRoundTrips(text: string, where: string): Finding | undefined {
  const roundTrips = [...text.matchAll(/^kqueuey_peer_round_trip_seconds\{peer="(\d+)"\} (\S+)$/gm)]
    .map(([, peer = "", seconds]) => ({ peer, ms: Number(seconds) * 1_000 }))
    .sort((a, b) => a.ms - b.ms);
  if (roundTrips.length === 0) return undefined;
  const list = roundTrips.map(({ peer, ms }) => `node ${peer} ${ms.toFixed(1)} ms`).join(", ");
  const what = `round-trip times: ${list}`;
  // A commit waits only for the nearest followers that form a quorum together with the leader.
  const needed = roundTrips[Math.ceil(roundTrips.length / 2) - 1];
  if (needed === undefined || needed.ms <= ROUND_TRIP_MAX_MS)
    return { severity: "ok", where, what };
  const next = "every send waits for this round trip: run the nodes in nearby zones of one region";
  return { severity: "warning", where, what, next };
}

/** Names the links of a node that are cut while both of their ends are running. */
export function checkLinks(text: string, where: string): Finding[] {
  return [...text.matchAll(/^kqueuey_peer_link_cut\{peer="(\d+)"\} 1$/gm)].map(([, peer]) => ({
    severity: "warning",
    where,
    what: `its link to node ${peer} is cut, although both nodes are running`,
    next: "check the firewalls and routes between their peer addresses, in both directions",
  }));
}

/** Reports the queues, including deleted ones, whose messages wait for another queue. */
export function checkTransit(text: string, where: string): Finding | undefined {
  const value = parseMetrics(text);
  const ages = text.matchAll(
    /^kqueuey_queue_in_transit_oldest_seconds\{queue="([\w.-]+)"\} (\S+)$/gm,
  );
  const waiting = [...ages].flatMap(([, queue = "", seconds]) => {
    const ms = Number(seconds) * 1_000;
    if (ms <= IN_TRANSIT_MAX_MS) return [];
    const count = value(
      `kqueuey_queue_in_transit_messages\\{queue="${queue.replaceAll(".", "\\.")}"\\}`,
    );
    return `${formatCount(count ?? 0)} from ${queue} for up to ${formatShortDuration(ms)}`;
  });
  if (waiting.length === 0) return undefined;
  const what = `messages are in transit to other queues: ${waiting.join(", ")}`;
  const next =
    "start any nodes that are down and free full disks: the messages then arrive by themselves";
  return { severity: "warning", where, what, next };
}

/** Reports the progress of the scrub, which is never a problem. `messages.lost` reports failed repairs. */
export function checkScrub(value: MetricLookup, where: string): Finding | undefined {
  const progress = value("kqueuey_scrub_progress_ratio");
  if (progress === undefined) return undefined;
  const isFirst = value("kqueuey_scrub_passes_total") === 0;
  const pass = isFirst ? "first scrub since it started" : "periodic scrub";
  const what =
    progress < 1
      ? `its ${pass} has checked ${Math.floor(100 * progress)}% of its stored messages`
      : "its last scrub checked all of its stored messages";
  const corrupt = value("kqueuey_scrub_corrupt_entries_total") ?? 0;
  if (corrupt === 0) return { severity: "ok", where, what };
  const found = `corrupt or unreadable entries or files found since it started: ${formatCount(corrupt)}`;
  const next =
    "check the disk: the node repairs corrupt data from memory or its peers, but not unreadable data; kqueuey cluster lost lists any affected queues";
  return { severity: "ok", where, what: `${what} (${found})`, next };
}

function mib(bytes: number): string {
  return `${Math.round(bytes / MIB).toLocaleString("en")} MiB`;
}
