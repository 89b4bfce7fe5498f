/** The encoding of a copy's notification, which shipments and checkpoints share. */

import type { ByteReader, ByteWriter } from "@kqueuey/base";

/** The distance of a raw dead letter, whose row only records the subscription for a redrive. */
export const NO_ENVELOPE = 0xffff;

/** What the envelope of a copy shows beyond its body record. It follows the copy to every other queue. */
export interface Notification {
  readonly subscription: number;
  /** The copy's origin sequence number minus the sequence number of its publish. It is at least 1. */
  readonly distance: number;
}

/** Appends a u16 distance, which is 0 for no notification, and otherwise a u48 subscription. */
export function writeNotification(writer: ByteWriter, value: Notification | undefined): void {
  writer.u16(value?.distance ?? 0);
  if (value !== undefined) writer.u48(value.subscription);
}

/** Reads the notification of the message with this origin sequence number. Invalid fields fail the reader. */
export function readNotification(
  reader: ByteReader,
  originSequence: number,
): Notification | undefined {
  const distance = reader.u16();
  if (distance === 0) return undefined;
  const subscription = reader.u48();
  if (subscription === 0 || (distance >= originSequence && distance !== NO_ENVELOPE)) reader.fail();
  return { subscription, distance };
}
