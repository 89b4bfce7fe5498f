/**
 * The wire format of a queue's description. It uses the log's codec for the attributes, so every node reports exactly
 * what is stored.
 */
import {
  bool,
  type Codec,
  custom,
  list,
  mapped,
  nonZero,
  struct,
  text,
  u16,
  u32,
  u48,
} from "@kqueuey/base";
import type { InTransit, QueueView, Texts } from "@kqueuey/queue";
import { decodeAllAttributes, encodeAttributes, queueId } from "@kqueuey/queue";

const TEXTS_MAX = 64;

/** The tags or the extra attributes of a queue. */
const TEXTS: Codec<Texts> = mapped(
  list(u16, struct<{ name: string; value: string }>({ name: text, value: text }), TEXTS_MAX),
  (entries): Texts => new Map(entries.map(({ name, value }) => [name, value])),
  (texts) => Array.from(texts, ([name, value]) => ({ name, value })),
);

/** The messages in transit from a queue. */
export const IN_TRANSIT: Codec<InTransit> = struct<InTransit>({ count: u48, oldestAgeMs: u48 });

/** A queue's attributes, tags and message counts. */
export const QUEUE_VIEW: Codec<QueueView> = struct<QueueView>({
  id: nonZero(u48, queueId),
  name: text,
  placement: u32,
  attributes: custom<QueueView["attributes"]>(encodeAttributes, decodeAllAttributes),
  extra: TEXTS,
  tags: TEXTS,
  createdAtMs: u48,
  modifiedAtMs: u48,
  available: u48,
  inFlight: u48,
  delayed: u48,
  outbox: u48,
  noisyGroups: u32,
  availableQuiet: u48,
  isSealed: mapped<boolean, true | undefined>(bool, (isSealed) => isSealed || undefined, Boolean),
});
