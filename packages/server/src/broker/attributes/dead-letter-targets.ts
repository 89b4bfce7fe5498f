/** Resolves the dead-letter queue that a create or an update names to its id, and checks that it accepts the source. */
import { BASIC_SCALARS, KQueueyError, mapScalars, ownerOfManagedQueue } from "@kqueuey/contract";
import type { QueueAttributeChanges as EngineChanges, QueueId } from "@kqueuey/queue";
import { MANAGED_QUEUE_ID, queueId as queueIdOf, RETENTION_OFF_MS } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { QueueAttributeChanges } from "../broker.ts";
import type { CallSignal } from "../call-signal.ts";
import type { QueueDirectory, QueueLocation } from "../calls/queue-directory.ts";
import { allowsSource } from "./redrive-allow-policy.ts";

/**
 * A placeholder for the dead-letter queue id of a queue that is its own dead-letter queue. It is needed when the name
 * is reserved, because the queue has no id yet. It is the largest possible id and is never assigned. The placeholder
 * reaches the created queue only if the leader completes an interrupted creation; a retry of the create then replaces
 * it.
 */
export const SELF_QUEUE_ID: QueueId = queueIdOf(2 ** 48 - 1);

/** Converts API attribute changes to the engine's form. `created` is the name of the queue being created, if any. */
export async function toEngineChanges(
  directory: QueueDirectory,
  changes: QueueAttributeChanges,
  signal: CallSignal,
  created?: string,
): Promise<EngineChanges> {
  const result: EngineChanges = {
    ...mapScalars(BASIC_SCALARS, ({ name }) => changes[name]),
    ...(changes.retentionMs === 0 && { retentionMs: RETENTION_OFF_MS }),
    fifo: changes.fifo,
    fairness: changes.fairness,
  };
  if (!("deadLetter" in changes)) return result;
  const target = changes.deadLetter;
  if (target === undefined) return { ...result, deadLetter: undefined };
  const { maximumReceives } = target;
  if (target.queue === created || ownerOfManagedQueue(target.queue) !== undefined) {
    const queueId = target.queue === created ? SELF_QUEUE_ID : MANAGED_QUEUE_ID;
    return { ...result, deadLetter: { queueId, group: METADATA_GROUP, maximumReceives } };
  }
  // The id is stored permanently, so it must come from the leader and not from a stale replica.
  const { queueId, group } = await directory
    .findAtLeader(target.queue, signal)
    .catch((error: unknown) => {
      if (!KQueueyError.is(error) || error.code !== "QUEUE_NOT_FOUND") throw error;
      throw new KQueueyError(
        "INVALID_ATTRIBUTE",
        `the dead-letter queue ${target.queue} does not exist: create it first`,
      );
    });
  return { ...result, deadLetter: { queueId, group, maximumReceives } };
}

/** Throws INVALID_ATTRIBUTE if `source` gets a new dead-letter queue whose RedriveAllowPolicy excludes it. */
export async function checkRedriveAllowed(
  directory: QueueDirectory,
  source: string,
  { deadLetter }: EngineChanges,
  signal: CallSignal,
): Promise<void> {
  if (deadLetter === undefined || [SELF_QUEUE_ID, MANAGED_QUEUE_ID].includes(deadLetter.queueId))
    return;
  const target = await directory.definitionAtLeader(deadLetter, signal);
  if (target === undefined || target.name === source) return;
  if (allowsSource(target.extra.get("RedriveAllowPolicy"), source)) return;
  // The policy does not affect existing sources, whose applications may repeat their configuration at every start.
  const existing = directory.findLocal(source);
  const current = existing && (await directory.definitionAtLeader(existing, signal));
  if (current?.attributes.deadLetter?.queueId === target.id) return;
  const text = `the RedriveAllowPolicy of queue ${target.name} does not accept dead letters from ${source}: change that policy, or use another dead-letter queue`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text);
}

/** Replaces the placeholder for a self-referencing dead-letter queue with the queue's real location. */
export function resolveSelfReference<T extends EngineChanges>(
  attributes: T,
  location: QueueLocation,
): T {
  return attributes.deadLetter?.queueId === SELF_QUEUE_ID
    ? withTarget(attributes, location)
    : attributes;
}

/** Points the dead-letter policy of `attributes` at a queue. */
export function withTarget<T extends EngineChanges>(
  attributes: T,
  { queueId, group }: QueueLocation,
): T {
  return { ...attributes, deadLetter: { ...attributes.deadLetter, queueId, group } };
}
