/** Describes the hardware, software and commit on which a measurement was made. */
import { execFileSync } from "node:child_process";
import { cpus, platform, release, totalmem } from "node:os";

/** The environment of a benchmark run, as recorded in its results. */
export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGiB: number;
  readonly system: string;
  readonly node: string;
  readonly commit: string;
  readonly at: string;
}

/** Describes this machine and the commit that is checked out in `root`. */
export function describeMachine(root: string): Machine {
  const all = cpus();
  return {
    cpu: all[0]?.model.trim() ?? "unknown",
    cores: all.length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    system: `${platform()} ${release()}`,
    node: process.version,
    commit: commitOf(root),
    at: new Date().toISOString(),
  };
}

function commitOf(root: string): string {
  try {
    const run = (...args: string[]): string =>
      execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim();
    const changed =
      run("status", "--porcelain", "--untracked-files=no") === "" ? "" : " (modified)";
    return `${run("rev-parse", "--short", "HEAD")}${changed}`;
  } catch {
    return "unknown";
  }
}
