/** Runs a client written in another language as a child process. */
import { type ChildProcess, spawn } from "node:child_process";
import { until } from "../harness/until.ts";

/** A client process whose output and exit code are captured. */
export class ClientProgram {
  readonly #child: ChildProcess;
  #output = "";
  #exitCode: number | undefined;

  constructor(
    command: readonly string[],
    options: { readonly cwd: string; readonly env: Readonly<Record<string, string>> },
  ) {
    const [program = "", ...args] = command;
    const { cwd } = options;
    const env = { ...process.env, ...options.env };
    this.#child = spawn(program, args, { cwd, env, stdio: ["ignore", "pipe", "pipe"] });
    const capture = (chunk: Buffer): void => {
      this.#output += chunk.toString();
    };
    this.#child.stdout?.on("data", capture);
    this.#child.stderr?.on("data", capture);
    this.#child.on("error", (error) => {
      this.#output += String(error);
      this.#exitCode = -1;
    });
    this.#child.on("close", (code) => {
      this.#exitCode ??= code ?? -1;
    });
  }

  get output(): string {
    return this.#output;
  }

  /** Waits until the program has printed `line`. */
  async waitForLine(line: string): Promise<void> {
    await until(
      () => {
        if (this.#output.split("\n").includes(line)) return true;
        if (this.#exitCode !== undefined) throw new Error(`the program exited: ${this.#output}`);
        return false;
      },
      {
        what: () => `the program to print "${line}"; its output was:\n${this.#output}`,
        timeoutMs: 60_000,
      },
    );
  }

  /** Waits for the program to exit and returns its exit code. */
  async ended(): Promise<number> {
    return await until(
      () => (this.#exitCode === undefined ? undefined : { code: this.#exitCode }),
      {
        what: () => `the program to exit; its output was:\n${this.#output}`,
        timeoutMs: 90_000,
      },
    ).then(({ code }) => code);
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }
}
