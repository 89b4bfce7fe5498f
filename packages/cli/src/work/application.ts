/** The interface between `kqueuey work` and the user's application, which is a command or an HTTP server. */
import type { Message } from "@kqueuey/client";
import { formatDurationText } from "@kqueuey/contract";
import type { JobOutput } from "./job-output.ts";

/** The program that processes the jobs. */
export interface Application {
  /** The name for log output. It has no arguments, query or password, because those may be secret. */
  readonly name: string;
  /** Resolves to the reason why the application cannot take a job now, or to undefined if it can. */
  check(): Promise<string | undefined>;
  /** Runs one job. It rejects with `Unavailable`, or with an error that has its usual meaning for a worker. */
  run(message: Message, signal: AbortSignal): Promise<JobOutput | undefined>;
  /** Ends the jobs that are still running, and frees all resources. */
  close(): void;
}

/** The settings of both kinds of application. */
export interface ApplicationOptions {
  readonly jobTimeoutMs: number | undefined;
  /** Aborted when the graceful shutdown begins. */
  readonly stopping: AbortSignal;
}

/** The application is down or missing. The job is not at fault, so its delivery does not count as an attempt. */
export class Unavailable extends Error {
  override readonly name = "Unavailable";
}

/** A failed attempt. The worker stores it as `outcome: detail`, such as `exit code 1: no such user`. */
export class JobFailure extends Error {
  constructor(outcome: string, detail = "") {
    super(detail);
    this.name = outcome;
    // The frames of this process say nothing about the job, and a queue with history would store them.
    this.stack = "";
  }
}

/** Describes the outcome of a job that exceeded `--job-timeout`. */
export function timeoutOutcome(jobTimeoutMs: number): string {
  return `timed out after ${formatDurationText(jobTimeoutMs)}`;
}
