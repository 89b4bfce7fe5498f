/** Partial sorting, which selects one page from thousands of items without sorting all of them. */

/**
 * Returns the first `count` items in the order of `compare`. Most items are compared only once, with the last item that
 * is currently selected.
 */
export function partialSort<T>(
  all: readonly T[],
  count: number,
  compare: (a: T, b: T) => number,
): readonly T[] {
  if (count <= 0) return [];
  if (all.length <= 2 * count) return all.toSorted(compare).slice(0, count);
  const first: T[] = [];
  /** An item that sorts after this one cannot be in the result. */
  let last: T | undefined;
  for (const each of all) {
    if (last !== undefined && compare(each, last) >= 0) continue;
    first.push(each);
    if (first.length < 2 * count) continue;
    first.sort(compare);
    first.length = count;
    last = first.at(-1);
  }
  return first.sort(compare).slice(0, count);
}
