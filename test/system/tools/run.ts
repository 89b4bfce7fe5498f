/** Runs an external program to completion and collects its output. */
import { execFile } from "node:child_process";

/** Catches a hang only: a download or a compilation with empty caches can take many minutes. */
const TIMEOUT_MS = 1_200_000;

export interface RunResult {
  /** Whether the program exited with status 0. */
  readonly ok: boolean;
  /** Standard output followed by standard error. */
  readonly output: string;
}

export interface RunOptions {
  readonly cwd?: string;
  /** Added to this process's environment. */
  readonly env?: Readonly<Record<string, string>>;
}

/** Runs a command. A failure is reported in the result and never thrown. */
export function run(
  command: string,
  args: readonly string[],
  { cwd = process.cwd(), env }: RunOptions = {},
): Promise<RunResult> {
  const settings = {
    cwd,
    env: { ...process.env, ...env },
    timeout: TIMEOUT_MS,
    maxBuffer: 2 ** 24,
  };
  return new Promise((resolve) => {
    execFile(command, args, settings, (error, out, err) =>
      resolve({ ok: error === null, output: `${out}${err}` }),
    );
  });
}

/** Whether the command exists and exits with status 0. */
export async function succeeds(command: string, ...args: string[]): Promise<boolean> {
  return (await run(command, args)).ok;
}
