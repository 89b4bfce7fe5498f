/** Evaluates a node's Prometheus metrics for memory use and peer round-trip times. */
import type { Finding } from "./finding.ts";

/** Looks up the value of a metric that has no labels. */
export type Values = (name: string) => number | undefined;

const MIB = 1_048_576;
/** Above this round-trip time every send is slow, and the election timeouts need tuning. */
const FAR_MS = 20;

/** Returns a lookup function for metrics in the Prometheus text format. */
export function readingOf(text: string): Values {
  return (name) => {
    const found = new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1];
    return found === undefined ? undefined : Number(found);
  };
}

/** Compares memory use and budgets with the limit. Returns undefined for older nodes, which report no limit. */
export function memoryOf(value: Values, where: string): Finding | undefined {
  const limit = value("kqueuey_memory_limit_bytes");
  const held = value("process_resident_memory_bytes");
  if (limit === undefined || held === undefined) return undefined;
  const budget = value("kqueuey_memory_budget_bytes") ?? 0;
  const heap = value("kqueuey_heap_limit_bytes") ?? 0;
  if (held > 0.9 * limit) {
    const what = `it holds ${mib(held)} of memory and is killed when it needs more than ${mib(limit)}`;
    const next = "raise its memory limit, or drain queues: each waiting message takes a place";
    return { level: "act", where, what, next };
  }
  if (heap > limit) {
    const what = `Node may take ${mib(heap)} for objects alone, and the process is killed past ${mib(limit)}`;
    const next = `leave --max-old-space-size out of NODE_OPTIONS, or set it to ${Math.floor(limit / 2 / MIB)}`;
    return { level: "look", where, what, next };
  }
  if (budget > limit) {
    const what = `it may have ${mib(limit)} of memory, and takes up to ${mib(budget)} when it is busy`;
    const next = `give it ${mib(budget * 1.25)}, or lower recentBodiesBytesMax and proposedBytesMax`;
    return { level: "look", where, what, next };
  }
  return { level: "fine", where, what: `holds ${mib(held)} of memory and may have ${mib(limit)}` };
}

/** Checks the round-trip times to the followers. Only the leader reports them; other nodes yield undefined. */
export function roundTripsOf(text: string, where: string): Finding | undefined {
  const ways = [...text.matchAll(/^kqueuey_peer_round_trip_seconds\{peer="(\d+)"\} (\S+)$/gm)]
    .map(([, peer = "", seconds]) => ({ peer, ms: Number(seconds) * 1_000 }))
    .sort((a, b) => a.ms - b.ms);
  if (ways.length === 0) return undefined;
  const told = ways.map(({ peer, ms }) => `node ${peer} in ${ms.toFixed(1)} ms`).join(", ");
  const what = `reaches ${told}, there and back`;
  // A commit waits only for the nearest followers that form a quorum together with the leader.
  const needed = ways[Math.ceil(ways.length / 2) - 1];
  if (needed === undefined || needed.ms <= FAR_MS) return { level: "fine", where, what };
  const next =
    "every send waits for it: run the nodes in one region, in zones that are near each other";
  return { level: "look", where, what, next };
}

function mib(bytes: number): string {
  return `${Math.round(bytes / MIB).toLocaleString("en")} MiB`;
}
