/** Records what happens to each job of a program. The body of a job starts with its number, which identifies it. */
import { assert, must } from "@kqueuey/base";

/**
 * What a program expects of a job.
 *
 * - A `healthy` job must finish, and its wait is measured.
 * - A `bulk` job must finish too. It is part of a backlog and is expected to wait, so its wait is not measured.
 * - A `failing` job must start, never finishes, and must stay stored in its queue or as a dead letter.
 */
export type JobKind = "healthy" | "bulk" | "failing";

/** One run of a job. */
export interface JobRun {
  readonly kind: JobKind;
  /** Records that this run has done the job's work. */
  finish(): void;
}

interface Job {
  readonly kind: JobKind;
  readonly sentMs: number;
  isConfirmed: boolean;
  hasStarted: boolean;
  hasFinished: boolean;
}

/** The jobs of one program. */
export class JobTracker {
  /** The longest time from the send of a healthy job to the start of the first run that finished it. */
  longestWaitMs = 0;
  /** The number of jobs that have finished at least once. */
  finished = 0;
  readonly #jobs: Job[] = [];
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The number of jobs whose send the cluster has not confirmed. */
  get unconfirmed(): number {
    return this.#count((job) => !job.isConfirmed);
  }

  /** The number of confirmed jobs that must stay stored. */
  get failing(): number {
    return this.#count((job) => job.isConfirmed && job.kind === "failing");
  }

  /** The number of confirmed jobs that have not finished or, if they are failing jobs, have not started. */
  get outstanding(): number {
    return this.#count(
      (job) => job.isConfirmed && !(job.kind === "failing" ? job.hasStarted : job.hasFinished),
    );
  }

  /** Adds a job that is about to be sent, and returns its body. */
  add(kind: JobKind, bodyBytes: number): string {
    const sentMs = this.#nowMs();
    this.#jobs.push({ kind, sentMs, isConfirmed: false, hasStarted: false, hasFinished: false });
    return String(this.#jobs.length - 1).padEnd(bodyBytes, "x");
  }

  confirm(body: string): void {
    this.#find(body).isConfirmed = true;
  }

  /** Records that a consumer has started a job. */
  start(body: string): JobRun {
    const job = this.#find(body);
    const waitMs = this.#nowMs() - job.sentMs;
    job.hasStarted = true;
    const finish = (): void => {
      assert(job.kind !== "failing", "a failing job must not finish");
      if (job.hasFinished) return;
      job.hasFinished = true;
      this.finished += 1;
      if (job.kind === "healthy") this.longestWaitMs = Math.max(this.longestWaitMs, waitMs);
    };
    return { kind: job.kind, finish };
  }

  #find(body: string): Job {
    return must(this.#jobs[Number.parseInt(body, 10)], "the job of a body");
  }

  #count(matches: (job: Job) => boolean): number {
    return this.#jobs.filter(matches).length;
  }
}
