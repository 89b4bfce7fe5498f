/** Derives random seeds from the commit, so that a commit that passed once does not fail later with another seed. */
import { execFileSync } from "node:child_process";

/** Returns the first 32 bits of the commit hash, or 1 outside a git repository. */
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
