/** Divides a shortage of memory among queues by max-min fairness: the queues that use the most are cut to one size. */

/** Returns how many bytes each queue must give up to free `excess` bytes. Queues that give up nothing are left out. */
export function bytesToEvict(
  usage: ReadonlyMap<number, number>,
  excess: number,
): Map<number, number> {
  const sizes = Float64Array.from(usage.values()).sort().reverse();
  let remaining = -excess;
  let share = 0;
  for (const [at, size] of sizes.entries()) {
    remaining += size;
    share = Math.max(0, remaining / (at + 1));
    if (share >= (sizes[at + 1] ?? 0)) break;
  }
  const quotas = new Map<number, number>();
  for (const [queue, bytes] of usage) if (bytes > share) quotas.set(queue, bytes - share);
  return quotas;
}
