/**
 * The names under which the catalogue and the data groups know topics. A topic is a hidden queue whose name has a
 * prefix that no API accepts in the name of a queue or a setting, so topics have their own namespace.
 *
 *     #orders      the topic `orders`
 *     ##17#orders  the deleted topic `orders` with the id 17, while it delivers its remaining copies
 */
import type { QueueId } from "../ids.ts";

/** The first character of the stored name of every topic. */
export const TOPIC_PREFIX = "#";
/** The start of the stored name of a deleted topic. */
export const DELETED_TOPIC_PREFIX = "##";

/** Whether a stored name is that of a topic, which may have been deleted. */
export function isTopicName(storedName: string): boolean {
  return storedName.startsWith(TOPIC_PREFIX);
}

/** Returns the name under which a topic is stored. */
export function storedTopicName(topic: string): string {
  return TOPIC_PREFIX + topic;
}

/** Returns the name by which users know the topic with this stored name. */
export function topicNameOf(storedName: string): string {
  return storedName.slice(storedName.lastIndexOf(TOPIC_PREFIX) + 1);
}

/** Returns the stored name that a topic gets when it is deleted. */
export function deletedTopicName(storedName: string, id: QueueId): string {
  return `${DELETED_TOPIC_PREFIX}${id}${storedName}`;
}
