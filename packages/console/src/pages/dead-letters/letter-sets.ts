/**
 * Lists the sets of dead letters that belong on a queue's page: those that failed in the queue, and those that it
 * stores. The cluster decides what each set contains, so the console never has to know what the name of a queue means.
 */
import type { DescribeDeadLettersResponse } from "@kqueuey/contract";
import { inspectApi } from "../../api/clients.ts";
import { type Problem, problemOf } from "../../api/problem.ts";
import type { LetterQuery } from "../../messages/peek.ts";

/** A set of dead letters that the tab can show. */
export interface LetterSet {
  /** It is unique on the page, and stays the same while the set exists. */
  readonly label: string;
  readonly query: LetterQuery;
  /** Undefined if the cluster has refused to count the set. */
  readonly count: number | undefined;
}

/** Counts the sets of a queue. Any of them may be empty. */
export async function loadLetterSets(
  queue: string,
  signal: AbortSignal,
): Promise<readonly LetterSet[]> {
  const [own, stored] = await Promise.all([
    countUnlessRefused({ source: queue }, signal),
    countUnlessRefused({ store: queue }, signal),
  ]);
  const deleted = stored?.sources.find(({ kind }) => kind === "deleted");
  // An empty queue without a store of its own may be a store itself, whose tab must not advise setting attempts.
  const isOnlyStore =
    own !== undefined &&
    own.selection === undefined &&
    stored?.count === 0 &&
    (await inspectApi.describeDeadLetters({ queue }, { signal })).selection !== undefined;
  return [
    ...(isOnlyStore
      ? []
      : [{ label: "Failed in this queue", query: { source: queue }, count: own?.count }]),
    ...(own?.elsewhere ?? []).map(({ store, count }) => ({
      label: `Failed in this queue, stored in ${store}`,
      query: { source: queue, store },
      count,
    })),
    { label: "Stored in this queue", query: { store: queue }, count: stored?.count },
    {
      label: "From deleted queues",
      query: { store: queue, onlyDeletedSources: true },
      count: deleted?.count ?? 0,
    },
  ];
}

/** Returns the set that the tab opens with: the first that has dead letters, or else the first that may have some. */
export function firstSetOf(sets: readonly LetterSet[]): LetterSet | undefined {
  return (
    sets.find(({ count = 0 }) => count > 0) ?? sets.find(({ count }) => count !== 0) ?? sets[0]
  );
}

const REFUSALS: readonly Problem["kind"][] = ["denied", "unsupported"];

/** The refusal of one set must not hide the others. Its list shows the reason. */
async function countUnlessRefused(
  query: LetterQuery,
  signal: AbortSignal,
): Promise<DescribeDeadLettersResponse | undefined> {
  try {
    return await inspectApi.describeDeadLetters(query, { signal });
  } catch (error) {
    if (REFUSALS.includes(problemOf(error).kind)) return undefined;
    throw error;
  }
}
