/**
 * Updates the assertions in which an earlier release's client tests expect a result that was wrong. Those tests still
 * run, and must produce the correct result. Only a bug that the changelog lists belongs here: any other difference from
 * an earlier release is a break, and must be fixed in the client.
 */

const CORRECTIONS: readonly (readonly [wrong: string | RegExp, correct: string])[] = [
  // Prefetched messages stayed behind slow handlers, where they could not expire, be cancelled or reach an idle worker.
  [/\{ running: 10, waiting(: 10)? \}/g, "{ running: 10, waiting: 0 }"],
  ["worker.stats().completed - 20)", "worker.stats().completed - 10)"],
  [/\{ running: 1, waiting: 1\b/g, "{ running: 1, waiting: 0"],
  ["{ available: 0, inFlight: 2 }", "{ available: 1, inFlight: 1 }"],
  // A delay used up the retention period. The client warned of the early expiry, which no longer happens.
  ['[expect.stringMatching(/^queue q: .* expires 10 s after/), "KQueueySendWarning"],', ""],
];

/** Returns the source of an earlier test file with the correct results. */
export function withCorrectedResults(source: string): string {
  return CORRECTIONS.reduce((text, [wrong, correct]) => text.replaceAll(wrong, correct), source);
}
