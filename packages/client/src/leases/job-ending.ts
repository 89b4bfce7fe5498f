/**
 * Decides what happens to a job when its handler, its worker or its process ends. Single handlers, batches and
 * the exit hook all ask this file, and docs/specification/workers.md shows the same table.
 *
 * A job is acknowledged only if its work may be taken as done. When the worker cannot know that, the job runs again,
 * because a repeat is allowed and a loss is not.
 *
 * A job that a shutdown cuts short is *interrupted*, whatever has caused the shutdown. The worker cannot know whether
 * the job itself has, so the cluster counts its interruptions, and treats each one after the tenth as a crash.
 */
import type { Leased, WorkerShutdown } from "../consumer/lease-batch.ts";
import type { LeaseEnding } from "../consumer/receipt-operation.ts";
import { defaultRetryDelay } from "../failures/retry-delays.ts";

/** How a handler has ended. */
export type HandlerEnd =
  /** It has returned, which it may have done early because of an abort. */
  | "returned"
  /** It has returned, and its work is known to be complete. */
  | "finished"
  | "threw"
  /** It has thrown a `Postpone`. */
  | "postponed"
  /** Its batch has failed, possibly because of another message. */
  | "undecided";

/** Why a worker has aborted a handler. */
export type AbortCause = "stop" | "lostLease" | "timeout" | "cancellation";

/**
 * What a worker knows about a running job. In a batch, `isUnfinished` gets the abort and the signal of the call, but
 * `actionFor` gets the job's own abort, so that a cancellation uses no attempt of the other jobs.
 */
export interface JobFacts {
  /** The cause of the first abort, if there was one. */
  readonly abortCause: AbortCause | undefined;
  /** Whether the handler has read its signal. Otherwise no abort can have ended it early. */
  readonly hasTakenSignal: boolean;
  readonly message: Pick<Leased, "settled">;
}

/** The actions that return a job that has not failed by itself. */
export type Release =
  | "releaseUncounted"
  /** The cluster removes the job, and its history counts the attempt during which it was cancelled. */
  | "releaseCancelled"
  /** The job uses no attempt, unless it has been interrupted too often. */
  | "releaseInterrupted"
  /** The job uses an attempt, and the cluster counts a crash. */
  | "releaseCrashed";

/** What the worker does with a job. */
export type JobAction =
  | "none"
  | "acknowledge"
  /** The handler's error decides whether the job is retried, postponed or dead-lettered. */
  | "retry"
  /** The job is postponed if its lease is still in force, so it uses an attempt only if this worker was cut off. */
  | "releaseLapsed"
  | Release;

const STOPPED = "shutdowns of its workers have interrupted this message more than ten times";
const EXITED = "the worker's process exited while processing this message";

/** Returns the action for a job whose handler has ended. */
export function actionFor(end: HandlerEnd, job: JobFacts, shutdown: WorkerShutdown): JobAction {
  if (job.message.settled) return "none";
  const { abortCause } = job;
  switch (end) {
    case "finished":
    case "returned":
      if (abortCause === undefined || !isUnfinished(end, job)) return "acknowledge";
      return actionAfter(abortCause, shutdown);
    case "threw":
      return abortCause === undefined ? "retry" : actionAfter(abortCause, shutdown);
    case "postponed":
      return abortCause === "lostLease" ? "releaseLapsed" : "retry";
    case "undecided":
      if (abortCause === "cancellation") return "releaseCancelled";
      return abortCause === "stop" ? interruptionOf(shutdown) : "releaseUncounted";
  }
}

/** Returns the release of a job that has not ended when its process exits. */
export function releaseAtExit({ isStarted, batch }: Leased): Release {
  if (!isStarted) return "releaseUncounted";
  const shutdown = batch?.policy.shutdown?.();
  return shutdown?.hasBegun === true ? interruptionOf(shutdown) : "releaseCrashed";
}

/** Whether a handler may have returned early because of an abort, so that its job must run again. */
export function isUnfinished(end: "returned" | "finished", job: JobFacts): boolean {
  const mayBeEarly = end === "returned" && job.abortCause !== undefined && job.hasTakenSignal;
  return mayBeEarly && !job.message.settled;
}

/** Whether an action is a `Release`. */
export function isRelease(action: JobAction): action is Release {
  return action.startsWith("release") && action !== "releaseLapsed";
}

/** Returns the request for a release. A job that uses an attempt waits for its retry delay. */
export function requestFor(release: Release, message: Leased): LeaseEnding {
  const { receipt, batch, grant } = message;
  if (release === "releaseUncounted") return { action: "releaseUnprocessed", receipt, ms: 0 };
  if (release === "releaseCancelled") return { action: "release", receipt, ms: 0 };
  const ms = defaultRetryDelay(message);
  const usesRetryPolicy = batch?.policy.usesRetryPolicy;
  const retry = { action: "release", receipt, ms, usesRetryPolicy } as const;
  return release === "releaseInterrupted"
    ? { failure: STOPPED, isInterrupted: true, ...retry }
    : { failure: EXITED, hasCrashed: grant?.requiresClaims, ...retry };
}

function interruptionOf({ countsInterruptions }: WorkerShutdown): Release {
  return countsInterruptions ? "releaseInterrupted" : "releaseUncounted";
}

function actionAfter(cause: AbortCause, shutdown: WorkerShutdown): JobAction {
  switch (cause) {
    case "stop":
      return interruptionOf(shutdown);
    case "lostLease":
      return "releaseLapsed";
    case "timeout":
      return "retry";
    case "cancellation":
      return "releaseCancelled";
  }
}
