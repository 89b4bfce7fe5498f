/**
 * Updates the assertions of the previous release's client tests that the current version is meant to fail. Those tests
 * still run, and must produce the current result. Only a reworded message, or a bug fix or break that the changelog
 * lists, belongs here. Any other difference from the previous release must be fixed in the client.
 *
 * Each correction names its file and the number of places that it changes, so it cannot affect other assertions or
 * outlive its test.
 */

/** Replaces exactly `count` occurrences of a text. */
type Correction = readonly [count: number, earlier: string, current: string];

/** Corrections, by the path of the test file. */
export type Corrections = Readonly<Record<string, readonly Correction[]>>;

const ATTRIBUTE_TRANSCRIPT = new URL(
  "../../../packages/client/testdata/attributes/client.txt",
  import.meta.url,
);

/** The corrections of the previous release's tests. A new release starts without any. */
export const CORRECTIONS: Corrections = {
  // A new queue has attempts, and thus a managed dead-letter queue.
  "client.test.ts": [
    [1, "listQueues({ limit: 2 })", "listQueues({ limit: 3 })"],
    [1, 'queues: ["dead", "orders"],', 'queues: ["dead", "dead.dead", "orders"],'],
    [1, 'queues: ["q"],', 'queues: ["q", "q.dead"],'],
  ],
  "deprecated-aliases.test.ts": [
    [1, "available: 2 }]);", 'available: 2 }, { name: "jobs.dead" }]);'],
  ],
  "testing/start-test-cluster.test.ts": [
    [1, 'queues).toEqual(["q"])', 'queues).toEqual(["q", "q.dead"])'],
  ],
  // An unknown or unusable property is an error instead of a warning.
  "api/types.test.ts": [[1, '"ticket", priority: 5 }', '"ticket" }']],
  "testing/options.test.ts": [
    [
      1,
      "await (await startTestCluster(options)).stop();",
      'await expect(startTestCluster(options)).rejects.toThrow("did you mean declare?");',
    ],
    [
      1,
      "createTestCluster(scripted);",
      'expect(() => createTestCluster(scripted)).toThrow("did you mean nodes?");',
    ],
    [
      1,
      "expect(warn.mock.calls.map(([text]) => text)).toEqual(",
      "expect(warn.mock.calls.map(([text]) => text)).not.toEqual(",
    ],
  ],
  // The transcript of attributes has the new defaults and errors.
  "admin/attribute-cases.test.ts": [
    [1, "../../testdata/attributes/client.txt", ATTRIBUTE_TRANSCRIPT.href],
  ],
  // A job that a shutdown cuts short uses no attempt, and has no failure.
  "worker/handler-results.test.ts": [
    [
      1,
      'receiveCount: 2, lastError: "the worker stopped while processing this message"',
      "receiveCount: 1, lastError: undefined",
    ],
  ],
  // A worker that stops reports the acknowledgements that it leaves unconfirmed.
  "worker/worker.test.ts": [
    [
      1,
      'expect(errors.map(String)).toEqual(["Error: failed"]);',
      'expect(errors).toMatchObject([{ message: "failed" }, { code: "OUTCOME_UNKNOWN" }]);',
    ],
  ],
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
