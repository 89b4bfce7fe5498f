/**
 * Chooses the fixtures that one run of formats.test.ts opens. The full suite opens all of them. The gate opens every
 * stored format, and leaves out the fixtures that only combine these formats in another way.
 */
import { readdirSync } from "node:fs";
import { levelOf, TESTS_ALL } from "../versions/releases.ts";
import { DATA_FOLDER } from "./directories.ts";

/** These recordings of a data directory hold every feature of their level, in a checkpoint and in the log. */
const COMPLETE_RECORDINGS = ["features", "log"];

/** Returns the highest feature level of the release that wrote a fixture, such as 10 for `2.0.0-log.br`. */
export function levelOfFixture(file: string): number {
  const [release = ""] = file.split(/-|\.br$/);
  return levelOf(release);
}

/**
 * Returns the names of the fixtures in `folder` that this run opens. In the gate, they are the oldest and the newest
 * fixture of each recording, and the complete recordings of each feature level.
 */
export function testedFixtures(folder: URL): string[] {
  const files = readdirSync(folder).sort(new Intl.Collator("en", { numeric: true }).compare);
  if (TESTS_ALL) return files;
  return files.filter((file) => {
    const series = files.filter((other) => recordingOf(other) === recordingOf(file));
    if (file === series[0] || file === series.at(-1)) return true;
    if (folder !== DATA_FOLDER || !COMPLETE_RECORDINGS.includes(recordingOf(file))) return false;
    return file === series.findLast((other) => levelOfFixture(other) === levelOfFixture(file));
  });
}

/** Returns what a fixture holds, such as "log" for `2.0.0-log.br`. */
function recordingOf(file: string): string {
  return /-(.*)\.br$/.exec(file)?.[1] ?? "";
}
