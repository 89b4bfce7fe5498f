/**
 * The feature level from which a cluster offers each feature for which the client has a fallback. The client works with
 * the servers of every earlier release, and no other file compares levels.
 */
import { KQueueyError } from "@kqueuey/contract";

/** Each comment says what the client does on a cluster with a lower level. */
const FIRST_LEVELS = {
  /** A worker sends a copy to the dead-letter queue, and then acknowledges the message. */
  finalRelease: 2,
  /** The client checks whether the server has ignored the attribute. */
  partitions: 4,
  /** A worker chooses the retry delay itself. */
  retryPolicy: 5,
  /** A worker shortens a retry delay to 15 minutes. */
  longRetryDelays: 5,
  /** A worker reports the hold, and retries the message without it. */
  groupHolds: 5,
  /** The client warns that progress is not stored. */
  progress: 5,
  /** A worker reports the postponement, and retries the message as after a failure. */
  postpone: 6,
  /** `Message.isLastAttempt` is undefined. */
  lastAttempt: 6,
  /** A worker does not check for cancellations, and a request to cancel a running job is rejected. */
  cancelRunning: 6,
  /** The client sends the completions that share a slot or FIFO group one at a time. */
  orderedCompletions: 9,
  /** The renewal thread cancels a poll without asking for provisional leases. */
  claims: 9,
  /** A call that joins a unique job does not learn why that job has left no result. */
  omittedResults: 9,
  /** The client refuses to create the key, because an older node would ignore its expiry. */
  expiringKeys: 9,
  /** A worker sends no reports. */
  workerReports: 9,
  /** A stopping worker returns jobs without a limit, and only a last attempt that outlasts it is not counted. */
  interruptions: 10,
} as const;

type Feature = keyof typeof FIRST_LEVELS;

/** The next step in every message about a feature that the servers lack. */
export const UPGRADE_ADVICE = "upgrade all nodes, then run kqueuey cluster upgrade";

/** Whether a cluster at `level` offers the feature. The level is 0 until the client has connected. */
export function offers(level: number, feature: Feature): boolean {
  return level >= FIRST_LEVELS[feature];
}

/** Creates the error for an action that needs a feature which the cluster does not offer. */
export function featureLevelError(feature: Feature, action: string): KQueueyError {
  const text = `${action} requires feature level ${FIRST_LEVELS[feature]}: ${UPGRADE_ADVICE}`;
  return new KQueueyError("UNSUPPORTED", text);
}

/** The problem and the advice for a cluster that does not store progress. */
export const PROGRESS_UNSUPPORTED: Readonly<Record<"problem" | "advice", string>> = {
  problem: `progress needs feature level ${FIRST_LEVELS.progress} and is not stored`,
  advice: UPGRADE_ADVICE,
};
