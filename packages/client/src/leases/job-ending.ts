/**
 * Decides what happens to a job when its handler, its worker or its process ends. Single handlers, batches, the
 * shutdown and the exit hook all ask `actionFor`, and docs/reference/workers.md shows the same table.
 *
 * A job is acknowledged only if its work may be taken as done. When the worker cannot know that, the job runs again,
 * because a repeat is allowed and a loss is not.
 */
import type { Leased } from "../consumer/lease-batch.ts";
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
  | "undecided"
  /** It is still running, although its worker or its process ends. */
  | "running";

/** Why a worker has aborted a handler. */
export type AbortCause = "stop" | "lostLease" | "timeout" | "cancellation";

/** What a worker knows about a running job. In a batch, the abort and the signal are those of the call. */
export interface JobFacts {
  /** The cause of the first abort, if there was one. */
  readonly abortCause: AbortCause | undefined;
  /** Whether the handler has read its signal. Otherwise no abort can have ended it early. */
  readonly hasTakenSignal: boolean;
  /** A cluster of an earlier release does not say which attempt is the last. */
  readonly message: Pick<Leased, "settled" | "isLastAttempt">;
}

/** The actions that return a job that has not failed by itself. */
export type Release =
  /** The job uses an attempt. */
  | "releaseCounted"
  | "releaseUncounted"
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

const STOPPED = "the worker stopped while processing this message";
const EXITED = "the worker's process exited while processing this message";

/** Returns the action for a job. `isCrashing` says whether the process is ending because of a crash. */
export function actionFor(end: HandlerEnd, job: JobFacts, isCrashing: boolean): JobAction {
  if (job.message.settled) return "none";
  const { abortCause } = job;
  switch (end) {
    case "finished":
      return "acknowledge";
    case "returned":
      if (abortCause === undefined || !job.hasTakenSignal) return "acknowledge";
      return actionAfter(abortCause, job, isCrashing);
    case "threw":
      return abortCause === undefined ? "retry" : actionAfter(abortCause, job, isCrashing);
    case "postponed":
      return abortCause === "lostLease" ? "releaseLapsed" : "retry";
    case "undecided":
      return abortCause === "stop" && isCrashing ? "releaseCrashed" : "releaseUncounted";
    case "running":
      return actionAfter(abortCause === "lostLease" ? abortCause : "stop", job, isCrashing);
  }
}

/** Whether an action returns the job because its work has not been done, or may not have been. */
export function isRepeat(action: JobAction): boolean {
  return action !== "acknowledge" && action !== "none";
}

/** Whether an action is a `Release`. */
export function isRelease(action: JobAction): action is Release {
  return isRepeat(action) && action !== "retry" && action !== "releaseLapsed";
}

/** Returns the request for a release. The job waits for `delayMs`, and after a crash at least for its retry delay. */
export function requestFor(release: Release, message: Leased, delayMs: number): LeaseEnding {
  const { receipt, batch, grant } = message;
  switch (release) {
    case "releaseCounted":
      return { action: "release", receipt, ms: delayMs, failure: STOPPED };
    case "releaseUncounted":
      return { action: delayMs > 0 ? "postpone" : "releaseUnprocessed", receipt, ms: delayMs };
    case "releaseCrashed":
      return {
        action: "release",
        receipt,
        ms: Math.max(delayMs, defaultRetryDelay(message)),
        failure: EXITED,
        usesRetryPolicy: delayMs === 0 && batch?.policy.usesRetryPolicy,
        hasCrashed: grant?.requiresClaims,
      };
  }
}

function actionAfter(cause: AbortCause, job: JobFacts, isCrashing: boolean): JobAction {
  switch (cause) {
    case "stop":
      if (isCrashing) return "releaseCrashed";
      // A graceful shutdown never uses the last attempt, which would dead-letter the job.
      return job.message.isLastAttempt === false ? "releaseCounted" : "releaseUncounted";
    case "lostLease":
      return "releaseLapsed";
    case "timeout":
      return "retry";
    case "cancellation":
      // The cluster removes a cancelled job when its lease ends.
      return "releaseUncounted";
  }
}
