/**
 * The names under which the catalogue and the data groups know topics. A topic is a hidden queue whose name has a
 * prefix that no API accepts in the name of a queue or a setting, so topics have their own namespace.
 *
 *     #orders      the topic `orders`
 *     ##orders#17  the deleted topic `orders` with the id 17, while it delivers its remaining copies
 */
import type { QueueId } from "../ids.ts";

/** The first character of the stored name of every topic. */
export const TOPIC_PREFIX = "#";
/** The start of the stored name of a deleted topic. */
const DELETED_TOPIC_PREFIX = "##";
/** The maximum size of the name under which a topic is created: the prefix and 256 characters. */
export const STORED_TOPIC_NAME_BYTES_MAX = 257;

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
  return storedName.split(TOPIC_PREFIX).find((part) => part !== "") ?? "";
}

/** Returns the stored name that a topic gets when it is deleted. */
export function deletedTopicName(storedName: string, id: QueueId): string {
  return `${deletedTopicPrefix(storedName)}${id}`;
}

/** Returns the start of the stored names of all deleted topics that had this stored name. */
export function deletedTopicPrefix(storedName: string): string {
  return TOPIC_PREFIX + storedName + TOPIC_PREFIX;
}

/** Whether a stored name is that of a deleted topic. */
export function isDeletedTopicName(storedName: string): boolean {
  return storedName.startsWith(DELETED_TOPIC_PREFIX);
}

/** Returns the name of a queue or topic for an operator's report that lists both. */
export function displayName(storedName: string): string {
  return isTopicName(storedName) ? `${topicNameOf(storedName)} (topic)` : storedName;
}
