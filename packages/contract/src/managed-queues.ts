/**
 * The rules of managed dead-letter queues. The cluster creates one for a queue with the attribute `attempts`, which is
 * called its owner. Its name has a dot, so it never collides with a name that a user has chosen.
 */

const MANAGED_NAME = /^([\w-]{1,80})\.dead(\.fifo)?$/;

interface Policy {
  readonly queue: string;
  readonly maximumReceives: number;
}

/** Returns the name of a queue's managed dead-letter queue: `emails.dead` or `emails.dead.fifo`. */
export function managedQueueNameOf(owner: string): string {
  return owner.replace(/(?:\.fifo)?$/, ".dead$&");
}

/** Returns the owner of a managed dead-letter queue, or undefined for any other name. */
export function ownerOfManagedQueue(name: string): string | undefined {
  // Every call with an access key gets here, so the cheap check comes first.
  const match = name.includes(".dead") ? MANAGED_NAME.exec(name) : null;
  return match === null ? undefined : `${match[1]}${match[2] ?? ""}`;
}

/** Returns the attribute `attempts` that a description reports. Only a queue that uses its managed queue has it. */
export function attemptsOf(queue: string, policy: Policy | undefined): number | undefined {
  return policy?.queue === managedQueueNameOf(queue) ? policy.maximumReceives : undefined;
}

/** Returns the dead-letter policy after `attempts` is set. A dead-letter queue that the user has chosen stays. */
export function policyWithAttempts(
  queue: string,
  policy: Policy | undefined,
  attempts: number | undefined,
): Policy | undefined {
  if (attempts === undefined) return policy;
  if (attempts === 0) return attemptsOf(queue, policy) === undefined ? policy : undefined;
  return { queue: policy?.queue ?? managedQueueNameOf(queue), maximumReceives: attempts };
}

/** The sender of the records in the audit queue. No access key has this id. */
export const AUDIT_SENDER = "cluster";
