/**
 * Lists the earlier releases, and chooses those that one run of the tests starts. The number is fixed, so a release
 * does not make the suite longer. The stored formats of all releases are always tested, in ../formats.
 */
import { findCommit, type Release } from "./earlier-program.ts";

/** The highest feature level of the current version. */
export const CURRENT_LEVEL = 6;

/** The release with which a rolling upgrade and a rollback must work. */
export const PREVIOUS_RELEASE: Release = {
  version: "0.6.0",
  commit: "eba008f7",
  level: 6,
  hasBackups: true,
};

/** The releases before the previous one, oldest first. */
const OLDER_RELEASES: readonly Release[] = [
  { version: "0.1.0", commit: "ec621ad", level: 1, hasBackups: false },
  { version: "0.2.0", commit: "ac25d5c", level: 2, hasBackups: true },
  { version: "0.3.0", commit: "e9cec4c1", level: 3, hasBackups: true },
  { version: "0.4.0", commit: "56c2a142", level: 4, hasBackups: true },
  { version: "0.5.0", commit: "f8c3a257", level: 5, hasBackups: true },
];

const RELEASES = [...OLDER_RELEASES, PREVIOUS_RELEASE];
const TESTS_ALL = process.env["ALL_RELEASES"] === "1";

/** The releases whose clients and backups this run tests. `ALL_RELEASES=1` selects every release. */
export const TESTED_RELEASES: readonly Release[] = TESTS_ALL
  ? RELEASES
  : chooseReleases(RELEASES, findCommit("HEAD"));

/** The releases below the served levels whose clusters this run migrates: the oldest and the newest, or all of them. */
export const MIGRATED_RELEASES: readonly Release[] = OLDER_RELEASES.filter(
  ({ level }) => level < PREVIOUS_RELEASE.level,
).filter((_, index, all) => TESTS_ALL || index === 0 || index === all.length - 1);

/** Returns the release with this version number. */
export function releaseOf(version: string): Release {
  const release = RELEASES.find((each) => each.version === version);
  if (release === undefined) throw new Error(`there is no release ${version}`);
  return release;
}

/** Returns the oldest release, the newest one, and one between them that depends only on the hash `commit`. */
export function chooseReleases<T>(releases: readonly T[], commit = "0"): T[] {
  const last = releases.length - 1;
  const rotating = 1 + (Number.parseInt(commit.slice(0, 8), 16) % Math.max(1, last - 1));
  return releases.filter((_, index) => index === 0 || index === rotating || index === last);
}
