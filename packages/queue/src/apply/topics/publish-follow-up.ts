/**
 * Publishes a follow-up message whose target is a topic. It arrives in a `deliver`, so the shipment's number makes the
 * publish happen exactly once. The courier has added the topic's version and the matching subscriptions.
 *
 * The message was confirmed with its acknowledgement, so a topic that refuses it leaves it waiting in its source.
 */
import { completionsOf } from "../../format/commands/job-commands.ts";
import { DELIVERY, type LocatedMessage } from "../../format/transfers/transfer-commands.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import { refusesMessage } from "./backlog-limits.ts";
import { isStale, publishMessages } from "./publish.ts";

/**
 * Returns the `DELIVERY` result. Each refusal also applies to the later messages of the shipment for this topic, which
 * must not overtake this one. `refusing` collects the topics whose backlogs have refused a message of the shipment.
 */
export function publishFollowUp(
  core: Core,
  queue: QueueState,
  message: LocatedMessage,
  refusing: Set<QueueState>,
): number {
  const { envelope, publish, offset, length } = message;
  const options = envelope.job?.followUp?.options;
  if (publish === undefined || options === undefined) return DELIVERY.noQueue;
  if (isStale(queue, publish.version)) return DELIVERY.omitted;
  if (refusesMessage(core, queue, publish, true)) refusing.add(queue);
  if (refusing.has(queue)) return DELIVERY.full;
  core.touch(queue);
  if (envelope.isFifo && options.deduplicationKey !== undefined) queue.isFollowUpTarget = true;
  const origin = { queue: envelope.originQueue, sequence: envelope.originSequence };
  publishMessages(core, queue, [
    { options, offset, length, origin, ageMs: envelope.ageMs, ...publish },
  ]);
  return DELIVERY.stored;
}

/** Returns the queues and topics to which a validated `complete` or `completeBatch` sends messages. */
export function followUpTargets(complete: Uint8Array): ReadonlySet<number> {
  const messages = completionsOf(complete).flatMap((completion) => completion.messages);
  return new Set(messages.map(({ target }) => target));
}
