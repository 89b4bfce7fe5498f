/**
 * Updates the assertions of an earlier release's client tests that the current version is meant to fail. Those tests
 * still run, and must produce the current result. Only a reworded message or a bug fix that the changelog lists belongs
 * here: any other difference from an earlier release is a break, and must be fixed in the client.
 *
 * Each correction names its file and the number of places that it changes, so it cannot affect other assertions or
 * outlive its test.
 */

/** Replaces exactly `count` occurrences of a text. */
type Correction = readonly [count: number, earlier: string, current: string];

/** The corrections for one release, by the path of the test file. */
export type Corrections = Readonly<Record<string, readonly Correction[]>>;

// Prefetched messages stayed behind slow handlers, where they could not expire, be cancelled or reach an idle worker.
const NONE_WAITING: Correction = [1, "{ running: 1, waiting: 1", "{ running: 1, waiting: 0"];
const WORKER: readonly Correction[] = [
  NONE_WAITING,
  [2, "{ available: 0, inFlight: 2 }", "{ available: 1, inFlight: 1 }"],
];
// A handler that returned after it had seen the loss of its lease was acknowledged, which lost unfinished jobs.
const SEES_ABORT = "[false, true]);\n    expect(worker.stats()).toMatchObject({ completed:";
const EARLY_RETURN: Correction = [1, `${SEES_ABORT} 1`, `${SEES_ABORT} 0`];
const PREFETCH: readonly Correction[] = [
  [1, "{ running: 10, waiting: 10 }", "{ running: 10, waiting: 0 }"],
  [1, "{ running: 10, waiting }", "{ running: 10, waiting: 0 }"],
  [1, "worker.stats().completed - 20)", "worker.stats().completed - 10)"],
];

const FAULTS_WORDING: readonly Correction[] = [[1, '"not another"', '"not to another"']];

const RELEASES_3_TO_5: Corrections = {
  // A delay used up the retention period. The client warned of the early expiry, and must now emit no warning.
  "producer/sender.test.ts": [
    [1, '[expect.stringMatching(/^queue q: .* expires 10 s after/), "KQueueySendWarning"],', ""],
  ],
  "worker/fifo-order.test.ts": [NONE_WAITING],
  "worker/prefetch.test.ts": PREFETCH,
  "worker/worker.test.ts": [...WORKER, EARLY_RETURN],
};

const RELEASES_FROM_6: Corrections = { "worker/worker.test.ts": [EARLY_RETURN] };

/** The corrections by release. Those without a comment follow a reworded message. */
export const CORRECTIONS: Readonly<Record<string, Corrections>> = {
  "0.1.0": {
    "faults.test.ts": FAULTS_WORDING,
    "worker.test.ts": [
      ...WORKER,
      // A worker finished stopping one second after stopTimeoutMs. It now aborts its handlers in time to keep to it.
      [1, "advance(5_000);\n    expect(a?.context", "advance(4_500);\n    expect(a?.context"],
      [1, "advance(1_000);\n    expect(finished)", "advance(500);\n    expect(finished)"],
    ],
  },
  "0.2.0": {
    "ensure-queue.test.ts": [[1, '"ensureQueue changes"', '"ensureQueue updates"']],
    "faults.test.ts": FAULTS_WORDING,
    "fetch-ahead.test.ts": PREFETCH,
    "fifo-work.test.ts": [NONE_WAITING],
    "handler-results.test.ts": [
      [1, "what retryDelayMs returned is", "the result of retryDelayMs is"],
      [1, "what errorText returned is", "the result of errorText is"],
      [1, "it must be a text", "it must be a string"],
      [1, "while it worked on this", "while processing this message"],
    ],
    "testing/start-test-cluster.test.ts": [
      [1, "-1; write ms", "-1; it must be a number of milliseconds"],
      [1, '"an answer is lost", "ms late"', '"response is lost", "frame is delayed"'],
      [1, '"leads and dies", "starts again"', '"(the leader) crashes", "restarts"'],
    ],
    "typed-queue.test.ts": [
      [1, "data can't be JSON", "data cannot be serialised as JSON"],
      [2, "does not fit the schema of", "does not match the schema of"],
      [1, "has a schema: write", "has a schema: send"],
      [1, "a Date, such as", "a Date, an ISO 8601 time"],
      [1, "within 49 days", "within 366 days"],
      // `client.queue()` returns a subtype of `Queue`. Only an assertion of the exact type can tell the difference.
      [1, "toEqualTypeOf<Queue>()", "toExtend<Queue>()"],
    ],
    "worker.test.ts": [...WORKER, EARLY_RETURN, [1, '"give one"', '"set only one"']],
  },
  "0.3.0": RELEASES_3_TO_5,
  "0.4.0": RELEASES_3_TO_5,
  "0.5.0": RELEASES_3_TO_5,
  "0.6.0": RELEASES_FROM_6,
  "1.0.0": RELEASES_FROM_6,
  "1.1.0": RELEASES_FROM_6,
  "1.2.0": RELEASES_FROM_6,
};

/** Returns the test sources, by path, with the corrections. Throws if a correction's file or count does not match. */
export function withCorrectedResults(
  sources: ReadonlyMap<string, string>,
  corrections: Corrections,
): Map<string, string> {
  const corrected = new Map(sources);
  for (const [path, ofFile] of Object.entries(corrections)) {
    for (const [count, earlier, current] of ofFile) {
      const parts = corrected.get(path)?.split(earlier);
      if (parts === undefined) throw new Error(`${path} has corrections, but is not tested`);
      if (parts.length - 1 !== count)
        throw new Error(`${path} has ${parts.length - 1} instead of ${count} of: ${earlier}`);
      corrected.set(path, parts.join(current));
    }
  }
  return corrected;
}
