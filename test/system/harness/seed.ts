/** What is drawn by chance is drawn alike for the same commit: one that passed does not fail later. */
import { execFileSync } from "node:child_process";

/** A number of 32 bits out of the commit's name; a fixed one where there is no history. */
export function seedOfCommit(): number {
  try {
    const head = execFileSync("git", ["rev-parse", "HEAD"], {
      cwd: import.meta.dirname,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    });
    return Number.parseInt(head.slice(0, 8), 16);
  } catch {
    return 1;
  }
}
