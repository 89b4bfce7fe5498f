/**
 * The commands with which group 0 changes subscriptions and deletes topics. They need feature level 6, and their queue
 * id is that of the topic.
 *
 *     putSubscription      u48 expected version · settings (see subscription.ts)
 *     removeSubscription   u48 subscription
 *     deleteTopic          no fields
 *     forgetSubscriptions  u16 count · u48 for each subscription
 */
import { type ByteReader, type ByteWriter, list, u16, u48 } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID, type QueueCommand } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { QueueId } from "../ids.ts";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";
import { COUNTER_ROWS, type CounterRow } from "./count-archive.ts";
import { SUBSCRIPTION_SETTINGS, type SubscriptionSettings } from "./subscription.ts";

/** Creates or replaces the subscription of `settings.queue`. */
interface PutSubscriptionCommand extends QueueCommand {
  /** The version of the subscription that is replaced, or 0 if the queue must not be subscribed yet. */
  readonly expectedVersion: number;
  readonly settings: SubscriptionSettings;
}

const IDS = list(u16, u48, COMMAND_OPERATIONS_MAX);

/** Appends a `putSubscription`. */
export function encodePutSubscription(writer: ByteWriter, command: PutSubscriptionCommand): void {
  const start = begin(writer, COMMAND.putSubscription, command.requestId, command.queueId);
  writer.u48(command.expectedVersion);
  SUBSCRIPTION_SETTINGS.write(writer, command.settings);
  end(writer, start);
}

/** Reads the fields of a `putSubscription`. The settings are undefined only if the reader has failed. */
export function readPutSubscription(reader: ByteReader): {
  readonly expectedVersion: number;
  readonly settings: SubscriptionSettings | undefined;
} {
  return { expectedVersion: reader.u48(), settings: SUBSCRIPTION_SETTINGS.read(reader) };
}

/** Appends a `removeSubscription`, which is idempotent. */
export function encodeRemoveSubscription(
  writer: ByteWriter,
  command: QueueCommand & { readonly subscription: number },
): void {
  const start = begin(writer, COMMAND.removeSubscription, command.requestId, command.queueId);
  writer.u48(command.subscription);
  end(writer, start);
}

/**
 * Appends a topic barrier, a command that changes nothing but whose reply waits until the topic's data groups have all
 * earlier changes. It is stored as a `removeSubscription` of the id 0, which no subscription has.
 */
export function encodeTopicBarrier(writer: ByteWriter, topic: QueueId): void {
  encodeRemoveSubscription(writer, { requestId: NO_REQUEST_ID, queueId: topic, subscription: 0 });
}

/** Appends a `deleteTopic`, which is idempotent. */
export function encodeDeleteTopic(writer: ByteWriter, command: QueueCommand): void {
  end(writer, begin(writer, COMMAND.deleteTopic, command.requestId, command.queueId));
}

/** Appends a `forgetSubscriptions` for up to 1,000 draining subscriptions whose lanes are empty. It is idempotent. */
export function encodeForgetSubscriptions(
  writer: ByteWriter,
  topic: QueueId,
  subscriptions: readonly number[],
): void {
  const start = begin(writer, COMMAND.forgetSubscriptions, NO_REQUEST_ID, topic);
  IDS.write(writer, subscriptions);
  end(writer, start);
}

/** Reads the ids in a `forgetSubscriptions`. */
export function readForgetSubscriptions(reader: ByteReader): readonly number[] {
  return IDS.read(reader) ?? [];
}

/** Appends an `archiveCounts` for a drained partition of a topic. It is idempotent. See count-archive.ts. */
export function encodeArchiveCounts(
  writer: ByteWriter,
  partition: QueueId,
  rows: readonly CounterRow[],
): void {
  const start = begin(writer, COMMAND.archiveCounts, NO_REQUEST_ID, partition);
  COUNTER_ROWS.write(writer, rows);
  end(writer, start);
}
