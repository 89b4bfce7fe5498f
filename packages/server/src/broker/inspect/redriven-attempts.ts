/**
 * Finds the failed attempts that precede a redrive. A redrive resets a message's receive count and the time of its
 * first receive, but keeps its failed attempts, so the stored list does not say where the numbers start again.
 */
import type { FailedAttempt } from "../job-types.ts";

/** What a message or its history record says about the receives since its last redrive. */
interface Receives {
  /** A message that is still where it was sent has not been redriven, whatever the clocks say. */
  readonly hasMoved?: boolean;
  readonly receiveCount: number;
  readonly firstReceivedMs: number;
}

/** Returns the attempts, with `isBeforeRedrive` set on those that the receive count no longer includes. */
export function markRedrive(
  attempts: readonly FailedAttempt[],
  { hasMoved = false, receiveCount, firstReceivedMs }: Receives,
): readonly FailedAttempt[] {
  if (!hasMoved) return attempts;
  const last = attempts.findLastIndex(
    ({ number, failedAtMs }, at) =>
      number > (attempts[at + 1]?.number ?? receiveCount) || failedAtMs < firstReceivedMs,
  );
  return attempts.map((attempt, at) =>
    at <= last ? { isBeforeRedrive: true, ...attempt } : attempt,
  );
}
