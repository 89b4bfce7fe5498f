/**
 * A subscription, its limits and its encoding. Group 0 stores the subscriptions, and a topic's data group knows only
 * their ids. See docs/internals/topics.md.
 */
import type { Codec, FieldCodecs } from "@kqueuey/base";
import {
  custom,
  encodeUtf8,
  MALFORMED,
  mapped,
  nonZero,
  oneOf,
  struct,
  text,
  u48,
} from "@kqueuey/base";
import { type QueueId, queueId } from "../ids.ts";
import { NAME_BYTES_MAX } from "../limits.ts";
import {
  decodeTexts,
  encodeTexts,
  type Texts,
  textsWithoutRemovals,
} from "../queues/attributes.ts";

/** The limits that group 0 enforces on topics and subscriptions. All replicas must use the same values. */
export const SUBSCRIPTION_LIMITS = {
  /** The number of topics, including deleted ones that still deliver copies. */
  topics: 100_000,
  /** The number of a topic's subscriptions that get new copies. */
  perTopic: 1_000,
  /** The number of a topic's subscriptions, including those that are draining. */
  recordsPerTopic: 2_000,
  filtersPerTopic: 200,
  filters: 10_000,
  filterBytes: 262_144,
  /** The size of all subscriptions. Each counts with its encoded settings and `overheadBytes`. */
  bytes: 67_108_864,
  overheadBytes: 256,
} as const;

/**
 * What happens to a copy that neither its queue nor a dead-letter queue can take. With "keep" it waits, and with "drop"
 * it is dropped, as in Amazon SNS.
 */
type CopyPolicy = "keep" | "drop";

/** The part of a subscription that a command sets. */
export interface SubscriptionSettings {
  /** The name of the subscribed queue, which need not exist. */
  readonly queue: string;
  /** The filter policy as JSON text, or "" if every message matches. The state machine does not read it. */
  readonly filter: string;
  readonly filterScope: "attributes" | "body";
  /** False if the queue gets each message in the SNS envelope. */
  readonly isRaw: boolean;
  /** The name of the queue that gets undeliverable copies, or "" if the subscription names none. */
  readonly deadLetterQueue: string;
  /** Whether the access key that named the queue could send to it then. Otherwise its policy must allow the topic. */
  readonly isQueueTrusted: boolean;
  /** The same for the dead-letter queue. */
  readonly isDeadLetterTrusted: boolean;
  readonly createdBy: string;
  readonly extra: Texts;
  /**
   * "keep" needs feature level 10. A subscription without a policy drops copies too, but only those that the managed
   * dead-letter queue of its queue cannot take.
   */
  readonly copyPolicy?: CopyPolicy | undefined;
}

/** A subscription at one moment. A change replaces the whole object. */
export interface Subscription extends SubscriptionSettings {
  /** It is also the id of the lane to the queue. The lane to the dead-letter queue has the next id. */
  readonly id: QueueId;
  readonly topicId: QueueId;
  /** Wall clock, ms. */
  readonly createdAtMs: number;
  /** The version that the topic got with the last change of this subscription. */
  readonly version: number;
  /** True once the subscription or its topic has been removed. It gets no new copies. */
  readonly isDraining: boolean;
}

type Stored<T> = Omit<T, "copyPolicy">;

const FLAG = oneOf([false, true]);
/** The policy is stored among the extra attributes, which earlier releases preserve without reading them. */
const POLICY_ATTRIBUTE = "kqueuey.copyPolicy";
const SETTINGS_FIELDS: FieldCodecs<Stored<SubscriptionSettings>> = {
  queue: boundedText(1, NAME_BYTES_MAX),
  filter: boundedText(0, SUBSCRIPTION_LIMITS.filterBytes),
  filterScope: oneOf(["attributes", "body"]),
  isRaw: FLAG,
  deadLetterQueue: boundedText(0, NAME_BYTES_MAX),
  isQueueTrusted: FLAG,
  isDeadLetterTrusted: FLAG,
  createdBy: boundedText(0, NAME_BYTES_MAX),
  extra: custom<Texts>(encodeTexts, (reader) => textsWithoutRemovals(decodeTexts(reader))),
};

/** The settings in a `putSubscription`. */
export const SUBSCRIPTION_SETTINGS: Codec<SubscriptionSettings> = mapped(
  struct(SETTINGS_FIELDS),
  withPolicy,
  toStored<SubscriptionSettings>,
);

/** A subscription in its checkpoint unit. */
export const SUBSCRIPTION: Codec<Subscription> = mapped(
  struct<Stored<Subscription>>({
    id: nonZero(u48, queueId),
    topicId: nonZero(u48, queueId),
    createdAtMs: u48,
    version: nonZero(u48, Number),
    isDraining: FLAG,
    ...SETTINGS_FIELDS,
  }),
  withPolicy,
  toStored<Subscription>,
);

/** Whether the subscription's undeliverable copies go to the managed dead-letter queue of its queue, if that exists. */
export function usesManagedQueue({
  deadLetterQueue,
  copyPolicy,
}: Pick<SubscriptionSettings, "deadLetterQueue" | "copyPolicy">): boolean {
  return deadLetterQueue === "" && copyPolicy !== "drop";
}

function withPolicy<T extends Pick<SubscriptionSettings, "extra" | "copyPolicy">>(stored: T): T {
  const copyPolicy = stored.extra.get(POLICY_ATTRIBUTE);
  if (copyPolicy !== "keep" && copyPolicy !== "drop") return stored;
  const extra = new Map(stored.extra);
  extra.delete(POLICY_ATTRIBUTE);
  return { ...stored, extra, copyPolicy };
}

function toStored<T extends SubscriptionSettings>(settings: T): T {
  const { extra, copyPolicy } = settings;
  if (copyPolicy === undefined) return settings;
  return { ...settings, extra: new Map(extra).set(POLICY_ATTRIBUTE, copyPolicy) };
}

function boundedText(bytesMin: number, bytesMax: number): Codec<string> {
  const check = (value: string): string | typeof MALFORMED => {
    const { length } = encodeUtf8(value);
    return length >= bytesMin && length <= bytesMax ? value : MALFORMED;
  };
  return mapped<string, string>(text, check, String);
}
