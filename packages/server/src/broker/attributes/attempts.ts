/**
 * Converts the attribute `attempts` to a dead-letter policy, which is all that the state machine stores, and checks
 * the calls that name a managed dead-letter queue.
 */
import { KQueueyError, ownerOfManagedQueue, policyWithAttempts } from "@kqueuey/contract";
import type { QueueAttributeChanges } from "../broker.ts";
import { checkJobAttributes } from "./job-attributes.ts";
import { POLICY_ATTRIBUTE } from "./local-policy.ts";

type Policy = QueueAttributeChanges["deadLetter"];

/** Returns the changes with a dead-letter policy in place of `attempts`. A new queue has no `currentPolicy`. */
export async function resolveAttempts(
  queue: string,
  given: QueueAttributeChanges,
  currentPolicy?: () => Promise<Policy>,
): Promise<QueueAttributeChanges> {
  const { attempts, ...jobs } = given.jobs ?? {};
  checkJobAttributes({ attempts });
  checkPolicy(queue, given.deadLetter, attempts);
  if (attempts === undefined) return given;
  const before = "deadLetter" in given ? given.deadLetter : await currentPolicy?.();
  const deadLetter = policyWithAttempts(queue, before, attempts);
  return { ...given, jobs, ...(deadLetter !== before && { deadLetter }) };
}

function checkPolicy(queue: string, policy: Policy, attempts = 0): void {
  if (ownerOfManagedQueue(queue) !== undefined && (policy !== undefined || attempts > 0))
    throw invalid(
      "deadLetter",
      `${queue} is a managed dead-letter queue, which cannot have attempts or a dead-letter queue itself`,
    );
  if (policy === undefined) return;
  const owner = ownerOfManagedQueue(policy.queue) ?? queue;
  if (owner !== queue)
    throw invalid(
      "deadLetter",
      `${policy.queue} holds only the dead letters of queue ${owner}: set attempts instead, or use another dead-letter queue`,
    );
  if (attempts > 0 && attempts !== policy.maximumReceives)
    throw invalid(
      "jobs.attempts",
      `attempts is ${attempts}, but the dead-letter policy allows ${policy.maximumReceives}: give only one of them`,
    );
}

/** Throws INVALID_QUEUE_NAME if only the cluster may create a queue of this name. */
export function checkIsNotManaged(queue: string): void {
  const owner = ownerOfManagedQueue(queue);
  if (owner === undefined) return;
  const text = `the name ${queue} is reserved for the dead letters of queue ${owner}: set attempts on that queue, or choose a name without .dead`;
  throw new KQueueyError("INVALID_QUEUE_NAME", text);
}

/** Throws INVALID_ATTRIBUTE if a managed queue is given an access policy, which would have no effect. */
export function checkAccessPolicy(queue: string, policy = ""): void {
  const owner = ownerOfManagedQueue(queue);
  if (owner === undefined || policy === "") return;
  throw invalid(
    POLICY_ATTRIBUTE,
    `${queue} follows the access policy of queue ${owner}: change that policy instead`,
  );
}

function invalid(attribute: string, text: string): KQueueyError {
  return new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute } });
}
