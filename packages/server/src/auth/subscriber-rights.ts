/**
 * Authorizes the change or removal of a subscription. Both are allowed for the managers of its topic and of its queue,
 * and for the key that created it.
 *
 * A subscription is *trusted* for a queue if a key with rights on that queue has named it. The queue then accepts the
 * copies without a policy, so only a key that has such rights now may decide what they are.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { SubscriptionSettings } from "@kqueuey/queue";
import type { CallContext } from "../broker/broker.ts";
import type { SubscriberRights } from "../broker/topic-api.ts";
import type { Authorizer } from "./authorizer.ts";
import { authorizeTarget } from "./move-authorization.ts";

/** The operations on an existing subscription. */
export type SubscriptionCall = "changeSubscription" | "unsubscribe" | "discardBacklog";

/** Returns the caller's rights, which the broker checks against the stored subscription. */
export function subscriberRights(
  authorizer: Authorizer,
  context: CallContext,
  call: SubscriptionCall,
  topic: string,
): SubscriberRights {
  const manages = (queue: string): boolean => authorizer.hasRight(context, "manage", queue);
  const checkQueue = (queue: string): void => {
    const rejection = manages(queue) ? undefined : authorizeTarget(authorizer, context, queue);
    if (rejection !== undefined) throw rejection;
  };
  const checkChange = (before: SubscriptionSettings, after?: SubscriptionSettings): void => {
    const denial = authorizer.findDenial(context, call, topic);
    if (denial !== undefined) throw denial;
    const managesTopic = authorizer.hasRight(context, "manage-topics", topic);
    // The manager of a topic can always stop its copies, as it could by deleting the topic.
    if (managesTopic && after === undefined) return;
    if (!managesTopic && before.createdBy !== context.principal && !manages(before.queue)) {
      const text = `The access key ${context.principal} lacks the right manage-topics on topic ${topic}. Without it, a key can change only the subscriptions that it has created and those of the queues that it manages.`;
      throw new KQueueyError("ACCESS_DENIED", text, { details: { right: "manage-topics", topic } });
    }
    if (before.isQueueTrusted) checkQueue(before.queue);
    if (after?.isDeadLetterTrusted === true) checkQueue(after.deadLetterQueue);
  };
  return {
    hasQuota: authorizer.queueQuotaOf(context) !== undefined,
    maySendTo: (queue) => authorizeTarget(authorizer, context, queue) === undefined,
    policyAllowsCopies: (queue) => authorizer.policyAllowsCopies(queue, topic),
    checkChange,
  };
}
