/** Deterministic iteration over maps, whose insertion order may differ between replicas. */

/** Returns the entries of a map sorted by key. */
export function sortedEntries<T>(map: ReadonlyMap<number, T>): [key: number, value: T][] {
  return [...map].sort(([a], [b]) => a - b);
}
