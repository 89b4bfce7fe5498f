/** Runs the `kqueuey` program as a child process, captures its output and sends it signals. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";

const PACKAGE = new URL("../../../packages/cli/", import.meta.url);

/** Returns the entry file. Profiling uses the unbundled build, so that profiles show each function's source file. */
export function programPath(): string {
  // The variable overrides the program, for example with another version.
  const override = process.env["SYSTEM_TEST_PROGRAM"];
  if (override !== undefined) return override;
  const isProfiled = process.env["PROFILE_FOLDER"] !== undefined;
  return fileURLToPath(new URL(isProfiled ? "dist/main.js" : "bin/kqueuey.js", PACKAGE));
}

const OUTPUT_LINES_MAX = 400;

/** The variables that a program does not inherit. Loading a machine's extra certificates also slows every start. */
const NOT_INHERITED = /^(KQUEUEY_|NODE_EXTRA_CA_CERTS$)/;

/** The running child processes. They are killed when the test process exits. */
const alive = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of alive) child.kill("SIGKILL");
});

/** How a process exited. */
export interface ExitStatus {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** A `kqueuey` process whose output is captured. */
export class Program {
  readonly #child: ChildProcess;
  readonly #lines: string[] = [];
  readonly #exit: Promise<ExitStatus>;
  #stdout = "";

  /** Runs the CLI with `args`. Only the settings and extra certificates in `env` apply. */
  constructor(
    args: readonly string[],
    options: {
      readonly env?: Readonly<Record<string, string>>;
      readonly cwd?: string;
      readonly input?: string;
      /** A command prefix, for example one that enters a network namespace. */
      readonly enter?: readonly string[];
      /** The entry file of another version, or the launcher of the standalone archive. */
      readonly program?: string | undefined;
    } = {},
  ) {
    const inherited = Object.entries(process.env).filter(([name]) => !NOT_INHERITED.test(name));
    const program = options.program ?? programPath();
    const [command = process.execPath, ...commandArgs] = [
      ...(options.enter ?? []),
      ...(extname(program) === "" ? [] : [process.execPath]),
      program,
      ...args,
    ];
    this.#child = spawn(command, commandArgs, {
      // Match `kqueuey dev`: enough threads that WAL writes never queue behind other file operations.
      env: { UV_THREADPOOL_SIZE: "12", ...Object.fromEntries(inherited), ...options.env },
      stdio: ["pipe", "pipe", "pipe"],
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    });
    alive.add(this.#child);
    this.#exit = new Promise((resolve) => {
      this.#child.once("close", (code, signal) => {
        alive.delete(this.#child);
        resolve({ code, signal });
      });
      this.#child.once("error", (error) => {
        this.#capture(String(error));
        alive.delete(this.#child);
        resolve({ code: null, signal: null });
      });
    });
    this.#child.stdout?.on("data", (chunk: Buffer) => {
      this.#stdout += chunk.toString("utf8");
      this.#capture(chunk.toString("utf8"));
    });
    this.#child.stderr?.on("data", (chunk: Buffer) => this.#capture(chunk.toString("utf8")));
    // It is not an error if the program exits before it reads its input.
    this.#child.stdin?.on("error", () => undefined);
    this.#child.stdin?.end(options.input ?? "");
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Everything written to standard output. */
  get stdout(): string {
    return this.#stdout;
  }

  /** The last lines of standard output and standard error. */
  get output(): string {
    return this.#lines.join("\n");
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Resolves as soon as the standard output matches `pattern`. Throws if the process exits first. */
  waitForOutput(pattern: RegExp): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        if (!pattern.test(this.#stdout)) return;
        this.#child.stdout?.off("data", check);
        resolve();
      };
      this.#child.stdout?.on("data", check);
      check();
      void this.#exit.then(() =>
        reject(new Error(`process ${this.pid} exited without printing ${pattern}`)),
      );
    });
  }

  /** Waits for the process to exit. Kills it and throws if that takes longer than `timeoutMs`. */
  async ended(timeoutMs = 120_000): Promise<ExitStatus> {
    try {
      if (this.running) await once(this.#child, "exit", { signal: AbortSignal.timeout(timeoutMs) });
    } catch (cause) {
      this.signal("SIGKILL");
      throw new Error(`process ${this.pid} did not exit within ${timeoutMs} ms`, { cause });
    }
    return await this.#exit;
  }

  /** Sends SIGKILL, which also ends a paused process, and waits for the exit. */
  async kill(): Promise<void> {
    if (this.running) this.signal("SIGKILL");
    await this.#exit;
  }

  #capture(text: string): void {
    this.#lines.push(...text.trimEnd().split("\n"));
    if (this.#lines.length > OUTPUT_LINES_MAX) {
      this.#lines.splice(0, this.#lines.length - OUTPUT_LINES_MAX);
    }
  }
}
