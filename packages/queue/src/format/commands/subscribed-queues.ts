/**
 * The list that tells a move task where the dead letters of subscriptions return to. Such a dead letter records its
 * subscription instead of a source queue, because the subscribed queue may not have existed at the time.
 *
 *     u16 count · pairs of u48 subscription and u48 queue
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";

/** The id of the subscribed queue, by the id of the subscription. */
export type SubscribedQueues = ReadonlyMap<number, number>;

/** The maximum number of subscriptions whose dead letters one move task returns. */
export const REDRIVEN_SUBSCRIPTIONS_MAX = 4_096;

/** Appends a list. */
export function writeSubscribedQueues(
  writer: ByteWriter,
  queues: SubscribedQueues | undefined,
): void {
  writer.u16(queues?.size ?? 0);
  for (const [subscription, queue] of queues ?? []) {
    writer.u48(subscription);
    writer.u48(queue);
  }
}

/** Reads a list that has been validated, and returns undefined if it is empty. */
export function readSubscribedQueues(
  reader: Pick<ByteReader, "u16" | "u48">,
): SubscribedQueues | undefined {
  const queues = new Map<number, number>();
  for (let left = reader.u16(); left > 0; left--) queues.set(reader.u48(), reader.u48());
  return queues.size === 0 ? undefined : queues;
}

/** Reads and validates a list. A list that is too long, or that has the subscription 0, fails the reader. */
export function decodeSubscribedQueues(reader: ByteReader): SubscribedQueues | undefined {
  const queues = readSubscribedQueues(reader);
  if (queues !== undefined && (queues.size > REDRIVEN_SUBSCRIPTIONS_MAX || queues.has(0)))
    reader.fail();
  return queues;
}
