/** Decodes the commands of topics (feature level 6), independently of the state machine's decoders. */
import { type ByteReader, must, toHex } from "@kqueuey/base";
import { readTexts } from "../attribute-reader.ts";
import type { AuditedRecord } from "../body-record.ts";
import { readOptions } from "../jobs/job-commands.ts";

/** The settings of a subscription on which a rule depends. */
export interface SubscriptionSettings {
  readonly queue: string;
  readonly filter: string;
  /** Empty if the subscription names none. */
  readonly deadLetterQueue: string;
  readonly isQueueTrusted: boolean;
  readonly isDeadLetterTrusted: boolean;
  /** "keep", "drop", or undefined for a subscription from before feature level 10. */
  readonly copyPolicy: string | undefined;
}

/** A command of group 0 that changes the subscriptions of a topic. */
export type SubscriptionCommand =
  | {
      readonly step: "put";
      readonly expectedVersion: number;
      readonly settings: SubscriptionSettings;
    }
  | { readonly step: "remove"; readonly subscription: number }
  | { readonly step: "forget"; readonly subscriptions: readonly number[] }
  | { readonly step: "deleteTopic" };

/** The result of filtering one message with a version of its topic. */
export interface Matches {
  readonly version: number;
  readonly matches: readonly Match[];
}

/** A subscription that a message matches. */
export interface Match {
  readonly id: number;
  readonly hasDeadLetterQueue: boolean;
  readonly isKept: boolean;
}

/** A message to publish. Its keys are hashes in hex, or empty. */
export interface PublishedMessage extends Matches {
  readonly group: string;
  readonly deduplicationId: string;
  /** The request id of the message's deduplication key, if it has one and its topic is a standard topic. */
  readonly key?: string | undefined;
  /** The log has no body for a message without matches. */
  readonly body: string | undefined;
}

/** A command for a topic in its data group. */
export type TopicCommand =
  | { readonly step: "publish"; readonly messages: readonly PublishedMessage[] }
  | { readonly step: "discard"; readonly subscription: number };

/** A copy in a shipment. `topic` and `sequence` form its id. */
export interface ShippedCopy extends AuditedRecord {
  readonly topic: number;
  readonly sequence: number;
  readonly target: number;
  readonly group: string;
  readonly ageMs: number;
  /** Whether the topic is a FIFO topic. */
  readonly isFifo: boolean;
  readonly isDeadLetter: boolean;
  readonly failure: string;
  /** The queue to which a dead letter belongs, or 0. */
  readonly source: number;
  /** The subscription that the copy records. A raw copy records it only if it is a dead letter. */
  readonly copy: { readonly subscription: number; readonly isRaw: boolean } | undefined;
}

/** The fields of a decoded command of either kind. */
export type TopicFields =
  | (SubscriptionCommand & { readonly kind: "subscription" })
  | (TopicCommand & { readonly kind: "topic" });

const KEY_BYTES = 16;
const HAS_DEAD_LETTER_QUEUE = 2;
const IS_KEPT = 4;
const IS_FIFO = 1;
const HAS_GROUP = 2;
const IS_DEAD_LETTER = 0x8000;
const IS_RAW_DEAD_LETTER = 0x4000;
const DISTANCE_END = 0x4000;

/** Whether a name in the catalogue is that of a topic. */
export function namesTopic(name: string): boolean {
  return name.startsWith("#");
}

/** Returns undefined if the kind does not belong to topics. `readBody` reads a body record from `reader`. */
export function readTopicCommand(
  kind: number,
  reader: ByteReader,
  readBody: () => AuditedRecord,
): TopicFields | undefined {
  switch (kind) {
    case 100: {
      const expectedVersion = reader.u48();
      return { kind: "subscription", step: "put", expectedVersion, settings: readSettings(reader) };
    }
    case 101:
      return { kind: "subscription", step: "remove", subscription: reader.u48() };
    case 102:
      return { kind: "subscription", step: "deleteTopic" };
    case 103:
      return { kind: "subscription", step: "forget", subscriptions: readIds(reader) };
    case 110:
    case 111: {
      const messages = Array.from({ length: reader.u16() }, () => {
        const { group, deduplicationId } = readOptions(reader);
        const filtered = readMatches(reader);
        const body = filtered.matches.length > 0 ? readBody().body : undefined;
        return { group, deduplicationId, body, ...filtered };
      });
      return { kind: "topic", step: "publish", messages };
    }
    case 112:
      // The workload sets no bound on the outbox numbers of the copies that it discards.
      return { kind: "topic", step: "discard", subscription: reader.u48() };
    default:
      return undefined;
  }
}

/** Decodes a list of subscription ids. */
export function readIds(reader: ByteReader): number[] {
  return Array.from({ length: reader.u16() }, () => reader.u48());
}

/** Decodes a topic's version and the subscriptions that a message matches. */
export function readMatches(reader: ByteReader): Matches {
  const version = reader.u48();
  const matches = Array.from({ length: reader.u16() }, () => {
    const [id, flags] = [reader.u48(), reader.u8()];
    const hasDeadLetterQueue = (flags & HAS_DEAD_LETTER_QUEUE) !== 0;
    return { id, hasDeadLetterQueue, isKept: (flags & IS_KEPT) !== 0 };
  });
  return { version, matches };
}

/** Decodes the table of copies that may end a `deliver`. */
export function readCopies(reader: ByteReader, readBody: () => AuditedRecord): ShippedCopy[] {
  if (reader.remaining === 0) return [];
  const messages = Array.from({ length: reader.u16() }, () => {
    const [flags, topic, sequence, ageMs] = [reader.u8(), reader.u48(), reader.u48(), reader.u48()];
    const group = (flags & HAS_GROUP) === 0 ? "" : toHex(reader.raw(KEY_BYTES));
    return { topic, sequence, ageMs, isFifo: (flags & IS_FIFO) !== 0, group, ...readBody() };
  });
  const rows = Array.from({ length: reader.u16() }, () => {
    const position = reader.u16();
    const message = must(messages[reader.u16()], "a message for each copy");
    const [target, word, subscription] = [reader.u48(), reader.u16(), reader.u48()];
    const isRaw = (word & IS_RAW_DEAD_LETTER) !== 0;
    const copy = subscription === 0 ? undefined : { subscription, isRaw };
    const sequence = message.sequence + (word % DISTANCE_END);
    return { ...message, position, sequence, target, copy, isDeadLetter: word >= IS_DEAD_LETTER };
  });
  const failures = Array.from({ length: reader.remaining === 0 ? 0 : reader.u16() }, () => ({
    from: reader.u16(),
    text: reader.text(),
  }));
  const sources = reader.remaining === 0 ? [] : failures.map(() => reader.u48());
  return rows.map((row) => {
    const at = failures.findLastIndex(({ from }) => from <= row.position);
    return { failure: failures[at]?.text ?? "", source: sources[at] ?? 0, ...row };
  });
}

function readSettings(reader: ByteReader): SubscriptionSettings {
  const [queue, filter] = [reader.text(), reader.text()];
  // Skip the scope of the filter and the form of the copies.
  reader.skip(2);
  const deadLetterQueue = reader.text();
  const [isQueueTrusted, isDeadLetterTrusted] = [reader.u8() === 1, reader.u8() === 1];
  // Skip the creator.
  reader.text();
  const copyPolicy = readTexts(reader).get("kqueuey.copyPolicy");
  return { queue, filter, deadLetterQueue, isQueueTrusted, isDeadLetterTrusted, copyPolicy };
}
