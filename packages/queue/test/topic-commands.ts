/** Test support: encodes the commands for the topic with the id `TOPIC` in its data group. */
import { type GroupId, groupId, wallTime } from "@kqueuey/base";
import {
  type BodyRecord,
  DEFAULT_ATTRIBUTES,
  encodeDiscardCopies,
  encodePublish,
  encodeSyncQueue,
  NO_REQUEST_ID,
  type QueueId,
  queueId,
} from "../src/index.ts";
import { keyOf, requestIdOf, sum32 } from "./commands.ts";
import { encoded } from "./group-commands.ts";

export const TOPIC: QueueId = queueId(1);
/** The Raft group of the topic. The commands of transfer-commands.ts ship to it and from it. */
export const TOPIC_GROUP: GroupId = groupId(7);

export interface TestTopic {
  readonly version?: number;
  readonly subscriptions?: readonly number[];
  readonly draining?: readonly number[];
  /** Makes it a FIFO topic. */
  readonly scope?: "queue" | "messageGroup" | undefined;
  readonly limits?: string;
  readonly isSealed?: boolean;
}

export interface TestPublish {
  readonly to: readonly number[];
  readonly size?: number;
  readonly group?: string | undefined;
  readonly key?: string | undefined;
  readonly attributes?: number;
  /** Gives every copy an envelope of this size. */
  readonly envelopeBytes?: number | undefined;
  readonly hasDeadLetterQueue?: boolean;
  readonly isKept?: boolean;
  readonly copyOptions?: BodyRecord["copyOptions"];
}

/** Creates or updates the topic. */
export function syncTopic(topic: TestTopic): Uint8Array {
  const { version = 1, subscriptions = [], draining = [], scope, limits, isSealed } = topic;
  const fifo = scope && { contentBasedDeduplication: false, deduplicationScope: scope };
  const definition = {
    attributes: { ...DEFAULT_ATTRIBUTES, ...(fifo && { fifo }) },
    extra: new Map(limits === undefined ? [] : [["kqueuey.backlogLimits", limits]]),
    tags: new Map(),
    purges: 0,
    createdAtMs: 1,
    modifiedAtMs: 1,
    pausedAtMs: undefined,
  };
  const role = { parent: TOPIC, firstNumber: 1, numberOffset: 0 };
  const queue = {
    name: "#orders",
    placement: 1,
    definition,
    subscriptions,
    draining,
    ...(isSealed && { partition: { role, isSealed } }),
  };
  return encoded((writer) =>
    encodeSyncQueue(writer, { queueId: TOPIC, version, createdBelow: 0, queue }),
  );
}

/** Encodes a publish, which is one for a FIFO topic if its first message has a deduplication key. */
export function publish(
  batch: readonly TestPublish[],
  { version = 1, id }: { readonly version?: number; readonly id?: string } = {},
): Uint8Array {
  const messages = batch.map((message) => ({
    record: recordOf(message),
    groupKey: message.group === undefined ? undefined : keyOf(message.group),
    deduplicationKey: message.key === undefined ? undefined : keyOf(message.key),
    matches: message.to.map((subscription) => ({
      id: queueId(subscription),
      isRaw: message.envelopeBytes === undefined,
      deadLetterQueue: message.hasDeadLetterQueue ? "dead" : "",
      copyPolicy: message.isKept ? ("keep" as const) : ("drop" as const),
    })),
  }));
  const command = {
    requestId: requestIdOf(id),
    queueId: TOPIC,
    isFifo: batch[0]?.key !== undefined,
  };
  return encoded((writer) => encodePublish(writer, { version, messages, ...command }, sum32));
}

/** Encodes a `discardCopies`. */
export function discardCopies(subscription: number, before: number = 2 ** 40): Uint8Array {
  const command = { requestId: NO_REQUEST_ID, queueId: TOPIC, subscription, before };
  return encoded((writer) => encodeDiscardCopies(writer, command));
}

function recordOf({
  size = 1,
  attributes = 0,
  envelopeBytes,
  copyOptions,
}: TestPublish): BodyRecord {
  return {
    copyOptions,
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "",
    traceHeader: undefined,
    attributes: Array.from({ length: attributes }, (_, i) => ({
      name: `a${i}`,
      type: "Binary",
      value: Uint8Array.of(i),
    })),
    body: new Uint8Array(size).fill(120),
    ...(envelopeBytes !== undefined && {
      topic: { arn: "arn", subject: "", baseUrl: "url", envelopeBytes },
    }),
  };
}
