/**
 * Recognises the dead letters whose last lease expired. No worker reports such a failure, so the last error of the
 * message is absent, or belongs to an earlier attempt.
 */

/** The fields of a peeked message that say how its last attempt ended. */
interface AttemptedMessage {
  readonly deadLetterSource?: string | undefined;
  readonly lastFailure?: string | undefined;
  readonly receiveCount: number;
  readonly job?:
    | { readonly attempts: readonly { readonly number: number; readonly failure: string }[] }
    | undefined;
}

/** The failures that the cluster records when a lease ends and when a time to live ends. */
const LEASE_EXPIRED = "lease expired";
const TTL_EXPIRED = "expired";

/** Returns the failure reason of a dead letter whose last lease has or may have expired, and otherwise undefined. */
export function describeExpiredLease(message: AttemptedMessage): string | undefined {
  const { deadLetterSource, lastFailure, receiveCount, job } = message;
  if (deadLetterSource === undefined || receiveCount === 0 || lastFailure === TTL_EXPIRED)
    return undefined;
  const last = job?.attempts.at(-1);
  // The cluster records an expiry only with a retry policy, history, job options or an earlier failed attempt.
  if (last === undefined)
    return lastFailure === undefined ? `${LEASE_EXPIRED}, or released without a reason` : undefined;
  if (last.failure !== LEASE_EXPIRED || last.number !== receiveCount) return undefined;
  const hasEarlierError = lastFailure !== undefined && lastFailure !== LEASE_EXPIRED;
  return hasEarlierError ? `${LEASE_EXPIRED}; earlier error: ${lastFailure}` : LEASE_EXPIRED;
}
