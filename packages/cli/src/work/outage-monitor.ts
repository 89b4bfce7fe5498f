/**
 * Pauses the worker while its application is unavailable. A paused worker holds no messages, so other workers can take
 * them, and an outage of any length causes no writes in the cluster.
 */
import type { WorkerHandle } from "@kqueuey/client";
import type { Application } from "./application.ts";
import type { WorkLog } from "./work-log.ts";

/** The interval between checks doubles within these bounds, until a job reaches the application again. */
const CHECK_FIRST_MS = 100;
const CHECK_MAX_MS = 2_000;
/** How often a continuing outage is logged. */
const REMINDER_MS = 60_000;

interface OutageMonitorDeps {
  readonly application: Pick<Application, "name" | "check">;
  readonly worker: Pick<WorkerHandle, "pause" | "resume">;
  readonly stopping: AbortSignal;
  readonly log: WorkLog;
  nowMs(): number;
}

/** Tracks the availability of one application. */
export class OutageMonitor {
  readonly #deps: OutageMonitorDeps;
  #isPaused = false;
  #intervalMs = CHECK_FIRST_MS;
  /** When the current outage was last logged, or undefined if there is none. */
  #loggedMs: number | undefined;

  constructor(deps: OutageMonitorDeps) {
    this.#deps = deps;
  }

  /** Pauses the worker until the application passes a check. */
  recordUnavailable(reason: string): void {
    if (this.#isPaused) return;
    this.#isPaused = true;
    this.#deps.worker.pause();
    this.#checkLater(reason);
  }

  /** Ends the outage. A passed check does not end it, because a check cannot detect every problem. */
  recordJobRan(): void {
    if (this.#loggedMs === undefined || this.#isPaused) return;
    this.#loggedMs = undefined;
    this.#intervalMs = CHECK_FIRST_MS;
    this.#deps.log("available", `${this.#deps.application.name} is available again`);
  }

  #checkLater(reason: string): void {
    const { application, stopping, log, nowMs } = this.#deps;
    if (stopping.aborted) return;
    if (this.#loggedMs === undefined || nowMs() - this.#loggedMs >= REMINDER_MS) {
      this.#loggedMs = nowMs();
      log(
        "unavailable",
        `${application.name} is unavailable, so jobs wait in the queue: ${reason}`,
      );
    }
    setTimeout(() => void this.#check(), this.#intervalMs);
    this.#intervalMs = Math.min(2 * this.#intervalMs, CHECK_MAX_MS);
  }

  async #check(): Promise<void> {
    const reason = await this.#deps.application.check();
    if (reason === undefined) {
      this.#isPaused = false;
      this.#deps.worker.resume();
    } else this.#checkLater(reason);
  }
}
