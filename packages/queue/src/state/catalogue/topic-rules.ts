/** The conditions for reserving the name of a topic, and the invariants that tie subscriptions to their topics. */
import type { GroupId } from "@kqueuey/base";
import type { RejectionReason } from "../../format/commands/outcome.ts";
import {
  deletedTopicPrefix,
  isDeletedTopicName,
  isTopicName,
  TOPIC_PREFIX,
} from "../../format/queues/topic-names.ts";
import { SUBSCRIPTION_LIMITS } from "../../format/topics/subscription.ts";
import type { Catalogue } from "./catalogue.ts";

/** Returns why an unused name cannot be reserved in `group`. It returns undefined for every name of a queue. */
export function whyNoNewTopic(
  catalogue: Catalogue,
  name: string,
  group: GroupId,
): RejectionReason | undefined {
  if (!isTopicName(name)) return undefined;
  if (name === TOPIC_PREFIX || name.includes(TOPIC_PREFIX, 1)) return "wrong-kind";
  if (group === 0) return "wrong-group";
  if (catalogue.remotes.topics.size >= SUBSCRIPTION_LIMITS.topics) return "limit-reached";
  // A stale node could otherwise still publish to the deleted topic after a queue has subscribed to the new one.
  for (const { remote } of catalogue.activeFrom(deletedTopicPrefix(name))) {
    if (remote !== undefined && remote.confirmed < remote.version) return "wrong-state";
  }
  return undefined;
}

/** Describes the first subscription that does not agree with the catalogue, if there is one. */
export function checkSubscriptions(catalogue: Catalogue): string | undefined {
  for (const { value } of catalogue.subscriptions.units()) {
    const { id, topicId, version, isDraining } = value;
    const topic = catalogue.byId(topicId);
    if (topic?.state !== "active" || !isTopicName(topic.name))
      return `subscription ${id} has no topic`;
    if (version > (topic.remote?.version ?? 0)) return `subscription ${id} is ahead of its topic`;
    if (!isDraining && isDeletedTopicName(topic.name))
      return `subscription ${id} of a deleted topic is not draining`;
    if (id + 1 >= catalogue.nextQueueId || catalogue.subscriptions.get(id + 1) !== undefined)
      return `subscription ${id} does not own the id of its dead-letter lane`;
  }
  return undefined;
}
