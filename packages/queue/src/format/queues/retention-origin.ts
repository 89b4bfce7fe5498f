/**
 * The extra attribute that records where the retention period of a managed dead-letter queue comes from. Only the state
 * machine of group 0 writes it, from feature level 11. It reaches each partition together with the period, and tells
 * the partition whether that period applies to the messages that it already has.
 */
import { changeTexts, type Texts } from "./attributes.ts";

const ATTRIBUTE = "kqueuey.retention";

/** The values of the attribute. A queue without it follows its owner, and has never inherited a shorter period. */
export const RETENTION_ORIGIN = {
  /** The queue follows its owner. A shorter period applies only to later messages. */
  inherited: "inherited",
  /** A user has set the period that the queue had inherited. The earlier messages keep their longer periods. */
  confirmed: "confirmed",
  /** A user has set the period, and it applies to all messages. */
  chosen: "chosen",
} as const;

/** A value of the attribute. */
export type RetentionOrigin = keyof typeof RETENTION_ORIGIN;

/** Returns the value of the attribute, if the queue has it. */
export function retentionOriginOf(extra: Texts): string | undefined {
  return extra.get(ATTRIBUTE);
}

/** Returns the extra attributes with this origin, or undefined if they have no room for it. */
export function withRetentionOrigin(extra: Texts, origin: RetentionOrigin): Texts | undefined {
  return changeTexts(extra, new Map([[ATTRIBUTE, origin]]));
}

/** Whether a user has set the retention period of a managed queue, which then no longer follows its owner. */
export function hasOwnRetention(extra: Texts): boolean {
  const origin = retentionOriginOf(extra);
  return origin === RETENTION_ORIGIN.confirmed || origin === RETENTION_ORIGIN.chosen;
}

/** Whether the current period was inherited, so that it spares the messages that were stored under a longer one. */
export function sparesEarlierMessages(extra: Texts): boolean {
  const origin = retentionOriginOf(extra);
  return origin === RETENTION_ORIGIN.inherited || origin === RETENTION_ORIGIN.confirmed;
}
