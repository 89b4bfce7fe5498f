/** A child process that handles requests one at a time. If a request hangs, the process is killed and replaced. */
import { type ChildProcess, fork, type Serializable } from "node:child_process";
import { fileURLToPath } from "node:url";

/** The result of running one test file. */
export interface TestResponse {
  readonly failed: boolean;
}

const EXEC = ["--conditions=dev", "--import", "tsx"];

/** Starts the child process on first use and sends it requests over IPC. */
export class WorkerProcess {
  readonly #module: string;
  readonly #root: string;
  #child: Promise<ChildProcess> | undefined;

  /** `module` must send "ready" and then reply to each message with a `TestResponse`. */
  constructor(module: URL, root: string) {
    this.#module = fileURLToPath(module);
    this.#root = root;
  }

  /** Sends a request. Returns undefined if there is no response within `limitMs`. */
  async send(request: Serializable, limitMs: number): Promise<TestResponse | undefined> {
    this.#child ??= this.#start();
    const child = await this.#child;
    const response = await new Promise<TestResponse | undefined>((resolve) => {
      const timer = setTimeout(() => resolve(undefined), limitMs);
      const settle = (value: TestResponse): void => {
        clearTimeout(timer);
        child.off("exit", onExit);
        resolve(value);
      };
      // The process died, for example because it ran out of memory. That counts as a failure.
      const onExit = (): void => {
        this.#child = undefined;
        child.off("message", settle);
        settle({ failed: true });
      };
      child.once("message", settle);
      child.once("exit", onExit);
      child.send(request);
    });
    if (response === undefined) await this.stop();
    return response;
  }

  async stop(): Promise<void> {
    const child = await this.#child;
    this.#child = undefined;
    child?.removeAllListeners();
    child?.kill("SIGKILL");
  }

  #start(): Promise<ChildProcess> {
    return new Promise((resolve, reject) => {
      const stdio = ["ignore", "ignore", "ignore", "ipc"] as const;
      const options = { cwd: this.#root, execArgv: EXEC, stdio: [...stdio] };
      const child = fork(this.#module, [this.#root], options);
      child.once("message", () => resolve(child));
      child.once("error", reject);
    });
  }
}
