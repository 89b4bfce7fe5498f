/** Encodes the commands of group 0 for topics and subscriptions, with defaults for tests. */
import { ByteWriter, groupId } from "@kqueuey/base";
import {
  type CounterRow,
  DEFAULT_ATTRIBUTES,
  encodeArchiveCounts,
  encodeCreateQueue,
  encodeDeleteTopic,
  encodeForgetSubscriptions,
  encodePutSubscription,
  encodeRemoveSubscription,
  encodeReserveQueue,
  NO_REQUEST_ID,
  queueId,
  type SubscriptionSettings,
  storedTopicName,
} from "../src/index.ts";

const requestId = NO_REQUEST_ID;
const CREATION = { requestId, attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
const DEFAULTS: SubscriptionSettings = {
  queue: "billing",
  filter: "",
  filterScope: "attributes",
  isRaw: true,
  deadLetterQueue: "",
  isQueueTrusted: true,
  isDeadLetterTrusted: false,
  createdBy: "anonymous",
  extra: new Map(),
};

/** Reserves the name of a topic in a group. */
export function reserveTopic(topic: string, group = 1): Uint8Array {
  const command = { name: storedTopicName(topic), group: groupId(group), ...CREATION };
  return bytesOf((writer) => encodeReserveQueue(writer, command));
}

/** Creates the topic whose name was reserved under `id`. */
export function createTopic(id: number, topic: string): Uint8Array {
  const command = { queueId: queueId(id), name: storedTopicName(topic), placement: 1, ...CREATION };
  return bytesOf((writer) => encodeCreateQueue(writer, command));
}

/** Subscribes a queue, or replaces the subscription that has `expectedVersion`. */
export function putSubscription(
  topic: number,
  given: Partial<SubscriptionSettings> = {},
  expectedVersion = 0,
): Uint8Array {
  const settings = { ...DEFAULTS, ...given };
  const command = { requestId, queueId: queueId(topic), expectedVersion, settings };
  return bytesOf((writer) => encodePutSubscription(writer, command));
}

/** Lets a subscription drain. */
export function removeSubscription(topic: number, subscription: number): Uint8Array {
  const command = { requestId, queueId: queueId(topic), subscription };
  return bytesOf((writer) => encodeRemoveSubscription(writer, command));
}

/** Frees the name of a topic, and lets its subscriptions drain. */
export function deleteTopic(topic: number): Uint8Array {
  return bytesOf((writer) => encodeDeleteTopic(writer, { requestId, queueId: queueId(topic) }));
}

/** Removes the records of drained subscriptions. */
export function forgetSubscriptions(topic: number, ...ids: readonly number[]): Uint8Array {
  return bytesOf((writer) => encodeForgetSubscriptions(writer, queueId(topic), ids));
}

/** Archives the counters of a partition. */
export function archiveCounts(
  partition: number,
  ...given: readonly Partial<CounterRow>[]
): Uint8Array {
  const counts = { published: 0, filtered: 0, delivered: 0, deadLettered: 0, dropped: 0 };
  const rows = given.map((row) => ({ id: 0, lastDropAtMs: 0, ...counts, ...row }));
  return bytesOf((writer) => encodeArchiveCounts(writer, queueId(partition), rows));
}

function bytesOf(encode: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  encode(writer);
  return writer.take();
}
