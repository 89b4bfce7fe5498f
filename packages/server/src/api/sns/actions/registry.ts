/** The registry of SNS actions, by name. */
import type { SnsAction } from "../call.ts";
import { listSubscriptions, listSubscriptionsByTopic, listTopics } from "./lists.ts";
import { addPermission, removePermission } from "./permissions.ts";
import { publish, publishBatch } from "./publish.ts";
import {
  confirmSubscription,
  getSubscriptionAttributes,
  setSubscriptionAttributes,
  subscribe,
  unsubscribe,
} from "./subscriptions.ts";
import { listTagsForResource, tagResource, untagResource } from "./tags.ts";
import { createTopic, deleteTopic, getTopicAttributes, setTopicAttributes } from "./topics.ts";

/** Every supported SNS action. */
export const SNS_ACTIONS: ReadonlyMap<string, SnsAction> = new Map([
  ["AddPermission", addPermission],
  ["ConfirmSubscription", confirmSubscription],
  ["CreateTopic", createTopic],
  ["DeleteTopic", deleteTopic],
  ["GetSubscriptionAttributes", getSubscriptionAttributes],
  ["GetTopicAttributes", getTopicAttributes],
  ["ListSubscriptions", listSubscriptions],
  ["ListSubscriptionsByTopic", listSubscriptionsByTopic],
  ["ListTagsForResource", listTagsForResource],
  ["ListTopics", listTopics],
  ["Publish", publish],
  ["PublishBatch", publishBatch],
  ["RemovePermission", removePermission],
  ["SetSubscriptionAttributes", setSubscriptionAttributes],
  ["SetTopicAttributes", setTopicAttributes],
  ["Subscribe", subscribe],
  ["TagResource", tagResource],
  ["Unsubscribe", unsubscribe],
  ["UntagResource", untagResource],
]);
