/** The interface between `kqueuey work` and the user's application, which is a command or an HTTP server. */
import type { IncomingHttpHeaders } from "node:http";
import type { Message } from "@kqueuey/client";
import { formatDurationText } from "@kqueuey/contract";
import type { JobOutput } from "./job-output.ts";

/** A postponement uses no attempt, so a delay of zero would repeat the job in an endless busy loop. */
export const POSTPONE_MIN_MS = 1_000;
const TIMED_OUT = "timed out after";

/** The program that processes the jobs. */
export interface Application {
  /** The name for log output. It has no arguments, query or password, because those may be secret. */
  readonly name: string;
  /** Set for a server, in which one job can crash the others. The worker consults it. */
  readonly crashes?: object | undefined;
  /** Resolves to the reason why the application cannot take a job now, or to undefined if it can. */
  check(): Promise<string | undefined>;
  /** Runs one job. It rejects with `Unavailable`, or with an error that has its usual meaning for a worker. */
  run(message: Message, signal: AbortSignal): Promise<JobOutput | undefined>;
  /** Ends the jobs that are still running, and frees all resources. */
  close(): void;
}

/** A program that processes several jobs at once. It transports bytes, in KQueuey's format or in Lambda's. */
export interface BatchApplication extends Omit<Application, "run"> {
  /** Runs one batch. It rejects as `Application.run` does, and the error then applies to the batch as a whole. */
  runBatch(batch: Batch, signal: AbortSignal): Promise<BatchResponse>;
}

/** The jobs of one process or request. */
export interface Batch {
  readonly queue: string;
  /** At least one message. */
  readonly messages: readonly Message[];
  /** The JSON text that describes the messages. */
  readonly body: Uint8Array;
  /** Tells a long-lived process whether messages run again at once after its response. Throws if that is invalid. */
  readonly causesRepeat?: (response: BatchResponse) => boolean;
}

/** What an application returned for a batch that did not fail as a whole. */
export interface BatchResponse {
  /** The response body or the result file. It may be empty, and is incomplete beyond `OUTPUT_BYTES_MAX`. */
  readonly body: Buffer;
  /** The headers, if the response came from the server of `--post`. */
  readonly headers?: IncomingHttpHeaders;
}

/** The settings of every kind of application. */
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
  /** The application's stack trace, which the client stores instead of the frames of this process. */
  readonly foreignStack: string | undefined;

  constructor(outcome: string, detail = "", foreignStack?: string) {
    super(detail);
    this.name = outcome;
    this.foreignStack = foreignStack;
    // The frames of this process say nothing about the job, and a queue with history would store them.
    this.stack = "";
  }
}

/** Describes the outcome of a job that exceeded `--job-timeout`. */
export function timeoutOutcome(jobTimeoutMs: number): string {
  return `${TIMED_OUT} ${formatDurationText(jobTimeoutMs)}`;
}

/** Whether `error` is a failure with such an outcome. */
export function isTimeout(error: unknown): boolean {
  return error instanceof JobFailure && error.name.startsWith(TIMED_OUT);
}
