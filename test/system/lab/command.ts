/** Runs host commands such as `ip`, `tc` and `mount`. An error includes the command line and its error output. */
import { execFile, execFileSync } from "node:child_process";

const TIMEOUT_MS = 30_000;

/** Runs a command and returns its standard output. */
export function run(command: string, ...args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(command, args, { timeout: TIMEOUT_MS }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${command} ${args.join(" ")}: ${stderr.trim() || error.message}`));
    });
  });
}

/** Runs a command synchronously, for use in exit handlers. */
export function runSync(command: string, ...args: readonly string[]): string {
  return execFileSync(command, args, {
    encoding: "utf8",
    timeout: TIMEOUT_MS,
    stdio: ["ignore", "pipe", "pipe"],
  });
}

/** Runs a command synchronously and returns whether it succeeded. The caller must undo its effects. */
export function succeeds(command: string, ...args: readonly string[]): boolean {
  try {
    runSync(command, ...args);
    return true;
  } catch {
    return false;
  }
}
