/** Manages the demo's child processes: one sender and several workers. */
import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Assignment, Report } from "./ipc.ts";
import type { Ledger } from "./ledger.ts";

/** Starts child processes and records their reports in the ledger. */
export class DemoProcesses {
  readonly #children: ChildProcess[] = [];
  readonly #ledger: Ledger;
  readonly #assignment: Assignment;

  constructor(assignment: Assignment, ledger: Ledger) {
    this.#assignment = assignment;
    this.#ledger = ledger;
  }

  /**
   * Runs `sender.ts` or `worker.ts`. Resolves when the child exits after reporting completion, and rejects if it exits
   * earlier.
   */
  run(program: "sender" | "worker"): Promise<void> {
    const file = fileURLToPath(new URL(`./${program}.ts`, import.meta.url));
    const child = fork(file, { serialization: "advanced" });
    this.#children.push(child);
    child.send(this.#assignment);
    return new Promise((resolve, reject) => {
      let done = false;
      child.on("message", (value: Report) => {
        if (value.kind === "sent") this.#ledger.recordSent(value);
        else if (value.kind === "processed") this.#ledger.recordProcessed(value);
        else done = true;
      });
      child.once("error", reject);
      child.once("exit", (code, signal) => {
        if (done) resolve();
        else
          reject(
            new Error(`the ${program} process exited early with ${signal ?? `status ${code}`}`),
          );
      });
    });
  }

  /** Tells the workers to stop after their current batches. */
  stopWorkers(): void {
    for (const child of this.#children) if (child.connected) child.send("stop");
  }

  killAll(): void {
    for (const child of this.#children) child.kill("SIGKILL");
  }
}
