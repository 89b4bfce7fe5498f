/** Checks a node's free disk space for `kqueuey doctor`, and names the queues and topics that hold the bytes. */
import type { Finding } from "./finding.ts";
import { parseMetrics } from "./metric-checks.ts";

const KIB = 1_024;
const MIB = 1_024 * KIB;
const GIB = 1_024 * MIB;
const FREE_BYTES_MIN = 2 * GIB;
/** A queue's sends are refused when it holds about eight times the free space, so the warning comes before that. */
const LARGEST_PER_FREE_MAX = 4;
const NAMED_MAX = 5;

/** Evaluates a node's metrics. Returns undefined if they do not have its free space. */
export function checkDiskSpace(text: string, where: string): Finding | undefined {
  const free = parseMetrics(text)("kqueuey_disk_free_bytes");
  if (free === undefined) return undefined;
  const largest = Array.from(
    text.matchAll(/^kqueuey_largest_stored_bytes\{kind="(\w+)",name="([^"]+)"\} (\S+)$/gm),
    ([, kind, name, bytes]) => ({ label: `${kind} ${name}`, bytes: Number(bytes) }),
  ).sort((a, b) => b.bytes - a.bytes);
  const what = `${(free / GIB).toFixed(1)} GiB of free disk space`;
  if (free >= FREE_BYTES_MIN && (largest[0]?.bytes ?? 0) <= LARGEST_PER_FREE_MAX * free)
    return { severity: "ok", where, what };
  if (largest.length === 0) {
    const next = "free disk space or drain queues before the disk is full";
    return { severity: "warning", where, kind: "disk.low", what, next };
  }
  const named = largest.slice(0, NAMED_MAX).map(({ label, bytes }) => `${label} (${size(bytes)})`);
  return {
    severity: "warning",
    where,
    kind: "disk.low",
    what: `${what}; the most bytes are in ${named.join(", ")}`,
    next: "free disk space, or drain or purge the largest queues, whose sends are refused first",
  };
}

function size(bytes: number): string {
  if (bytes >= GIB) return `${(bytes / GIB).toFixed(1)} GiB`;
  return bytes >= MIB ? `${Math.round(bytes / MIB)} MiB` : `${Math.ceil(bytes / KIB)} KiB`;
}
