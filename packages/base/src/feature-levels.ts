/**
 * The feature levels of this build. Every format version that follows the level is derived from them, so adding a
 * release to the list opens the next level. See docs/internals/levels.md.
 */
import { must } from "./assert.ts";

/** For each frozen level, starting at level 1, the last release that had no higher one. */
const LAST_RELEASES: readonly string[] = [
  "0.1.0",
  "0.2.0",
  "0.3.0",
  "0.4.0",
  "0.5.0",
  "0.6.0",
  "1.0.0",
  "1.1.0",
  "1.3.0",
  "2.0.0",
];

/** The lowest feature level that this build serves. Older data is replayed, and then raised to this level. */
export const LEVEL_MIN: number = LAST_RELEASES.length;

/** The highest feature level that this build supports. */
export const LEVEL_MAX: number = LEVEL_MIN + 1;

/** Returns the last release whose highest feature level was `level`, which must be below `LEVEL_MAX`. */
export function lastReleaseOf(level: number): string {
  return must(LAST_RELEASES[level - 1], "a release for each frozen feature level");
}
