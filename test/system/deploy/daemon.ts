/** Runs a server program, such as nginx or etcd, in the background of a test. */
import { spawn } from "node:child_process";

/** Only the end of a program's output is kept, for diagnosing a failed test. */
const OUTPUT_CHARACTERS_MAX = 4_000;

/** A running program. */
export interface Daemon {
  output(): string;
  /** Kills the program and waits until it has exited. */
  stop(): Promise<void>;
}

/** Starts a program. It is also killed when the test process exits. */
export function startDaemon(command: string, args: readonly string[], cwd: string): Daemon {
  const child = spawn(command, args, { cwd, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  const capture = (chunk: unknown): void => {
    output = `${output}${String(chunk)}`.slice(-OUTPUT_CHARACTERS_MAX);
  };
  child.stdout.on("data", capture);
  child.stderr.on("data", capture);
  child.on("error", capture);
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);
  const closed = new Promise((resolve) => child.once("close", resolve));
  return {
    output: () => output,
    stop: async () => {
      process.off("exit", kill);
      kill();
      await closed;
    },
  };
}
