/** Partial sorting, which selects one page from thousands of items without sorting all of them. */

/** Up to this position, a page is cheapest to cut from the start of the order. */
const NEAR_START_MAX = 2_000;
/** Beyond this many partitions the pivots were bad, and a full sort bounds the cost. */
const PARTITIONS_MAX = 24;

/** Returns the items at the positions `from` up to `to` in the order of `compare`, in linear time on average. */
export function sortedPage<T>(
  all: readonly T[],
  { from, to }: { readonly from: number; readonly to: number },
  compare: (a: T, b: T) => number,
): readonly T[] {
  if (to <= NEAR_START_MAX) return partialSort(all, to, compare).slice(from);
  // This is a quicksort that skips the partitions outside the page. `start` is the position of the first item.
  const select = (items: readonly T[], start: number, depth: number): readonly T[] => {
    if (start >= to || start + items.length <= from) return [];
    const middle = items.length >> 1;
    const pivot = items[middle];
    if (pivot === undefined || depth === PARTITIONS_MAX || items.length <= 2 * (to - from)) {
      return items.toSorted(compare).slice(Math.max(0, from - start), to - start);
    }
    const before = [pivot];
    const after: T[] = [];
    items.forEach((each, at) => {
      if (at !== middle) (compare(each, pivot) < 0 ? before : after).push(each);
    });
    return select(before, start, depth + 1).concat(select(after, start + before.length, depth + 1));
  };
  return select(all, 0, 0);
}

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
