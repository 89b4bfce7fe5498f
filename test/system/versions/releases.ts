/**
 * Lists the earlier releases, and chooses those that one run of the tests starts. The gate starts a fixed number, so a
 * release does not make it longer, and `npm run test:full` sets `ALL_RELEASES=1` to start all of them.
 *
 * The stored formats of all feature levels are always tested, in ../formats. Rolling upgrades and clients are
 * supported, and tested, only from the previous release.
 */
import { LEVEL_MAX, LEVEL_MIN, lastReleaseOf } from "@kqueuey/sim";
import type { Release } from "./earlier-program.ts";

/** The highest feature level of the current version. */
export const CURRENT_LEVEL: number = LEVEL_MAX;

/** The lowest feature level that the current version serves. It migrates older data to this level. */
export const LOWEST_LEVEL: number = LEVEL_MIN;

/** All releases, oldest first. */
const RELEASES: readonly Release[] = [
  { version: "0.1.0", commit: "ec621ad", level: 1, hasBackups: false },
  { version: "0.2.0", commit: "ac25d5c", level: 2, hasBackups: true },
  { version: "0.3.0", commit: "e9cec4c1", level: 3, hasBackups: true },
  { version: "0.4.0", commit: "56c2a142", level: 4, hasBackups: true },
  { version: "0.5.0", commit: "f8c3a257", level: 5, hasBackups: true },
  { version: "0.6.0", commit: "eba008f7", level: 6, hasBackups: true },
  { version: "1.0.0", commit: "9699d531", level: 7, hasBackups: true },
  { version: "1.1.0", commit: "e4c5cb78", level: 8, hasBackups: true },
  { version: "1.2.0", commit: "d7b9c3dd3", level: 9, hasBackups: true },
  { version: "1.3.0", commit: "ea9ffef5b", level: 9, hasBackups: true },
  { version: "2.0.0", commit: "6d9df62b9", level: 10, hasBackups: true },
];

/** The newest release. Its level is `CURRENT_LEVEL` until the current version adds a level. */
export const PREVIOUS_RELEASE: Release = releaseOf(RELEASES.at(-1)?.version ?? "");

/** The last release of `LOWEST_LEVEL`. A test that must start below `CURRENT_LEVEL` starts from this release. */
export const LOWEST_LEVEL_RELEASE: Release = releaseOf(lastReleaseOf(LOWEST_LEVEL));

/** True in the full suite. */
export const TESTS_ALL: boolean = process.env["ALL_RELEASES"] === "1";

/** The releases whose backups this run tests: the oldest and the newest, or all of them. */
export const TESTED_RELEASES: readonly Release[] = RELEASES.filter(isTested);

/** The releases below the served levels whose clusters this run migrates: the oldest and the newest, or all of them. */
export const MIGRATED_RELEASES: readonly Release[] = RELEASES.filter(
  ({ level }) => level < LOWEST_LEVEL,
).filter(isTested);

/** Returns the release with this version number. */
export function releaseOf(version: string): Release {
  const release = RELEASES.find((each) => each.version === version);
  if (release === undefined) throw new Error(`there is no release ${version}`);
  return release;
}

/** Returns the highest feature level of a release, or of the current version if `version` is not released yet. */
export function levelOf(version: string): number {
  return RELEASES.find((each) => each.version === version)?.level ?? CURRENT_LEVEL;
}

function isTested(_release: Release, index: number, all: readonly Release[]): boolean {
  return TESTS_ALL || index === 0 || index === all.length - 1;
}
