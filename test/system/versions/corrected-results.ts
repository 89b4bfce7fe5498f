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

/** The corrections of the previous release's tests. A new release starts without any. */
export const CORRECTIONS: Corrections = {};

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
