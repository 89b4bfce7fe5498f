/** The form in which a message passes from a source to a target. Its times are absolute, so they run during a move. */
import type { ExportedMessage, SendOrder } from "@kqueuey/client";

/** The body, the attributes and the options that do not depend on time. */
export type Content = Omit<ExportedMessage["message"], "delayMs" | "ttlMs">;

/** A message that a source has read. */
export interface MovedMessage {
  /** Names the message in errors. */
  readonly label: string;
  /** The key by which the target recognises a repeat. It is the same whenever the message is read. */
  readonly key: string;
  /** The producer's key, by which the message is found in the target. The move never deduplicates by it. */
  readonly originalKey?: string | undefined;
  /** The last failure reason, which only a file keeps. */
  readonly failure?: string | undefined;
  /** Of two messages of a slot with the same `source`, the higher `sequence` is newer. Both are below 2^48. */
  readonly order?: SendOrder | undefined;
  /** Identifies the message to its source. */
  readonly handle: string;
  /** Whether the message comes from a FIFO queue. */
  readonly isFifo: boolean;
  /** Unix times. */
  readonly dueAtMs: number | undefined;
  readonly expiresAtMs: number | undefined;
  /** Set if the delay starts when the message is sent, so that it cannot pass in the source. */
  readonly hasRelativeDelay?: boolean;
  /** Set for a message that must stay in its source, because no target can link it to its parent or its children. */
  readonly fanInRole?: "parent" | "child" | undefined;
  readonly content: Content;
}

/** Returns the key of a message of a queue. It includes the queue, because an id need only be unique within it. */
export function keyOf(id: string, queue: string): string {
  return `${id}@${queue}`.slice(0, 128);
}

/** Converts a delay and the time to live that follows it into times. */
export function timesOf(
  delayMs: number,
  ttlMs: number | undefined,
  nowMs: number,
): Pick<MovedMessage, "dueAtMs" | "expiresAtMs"> {
  return {
    dueAtMs: delayMs > 0 ? nowMs + delayMs : undefined,
    expiresAtMs: ttlMs === undefined ? undefined : nowMs + delayMs + ttlMs,
  };
}

/** Returns the delay that remains. */
export function delayOf({ dueAtMs = 0 }: MovedMessage, nowMs: number): number {
  return Math.max(0, dueAtMs - nowMs);
}

/** Returns the time to live that remains after the delay, which is 0 if the message can no longer be delivered. */
export function timeToLiveOf(
  { dueAtMs = 0, expiresAtMs }: MovedMessage,
  nowMs: number,
): number | undefined {
  return expiresAtMs === undefined
    ? undefined
    : Math.max(0, expiresAtMs - Math.max(dueAtMs, nowMs));
}

/** Returns the size of a message as KQueuey and SQS count it. */
export function sizeOf({ body, attributes }: Content): number {
  let bytes = body.length;
  for (const [name, { type, value }] of Object.entries(attributes))
    bytes += name.length + Buffer.byteLength(type) + Buffer.byteLength(value);
  return bytes;
}

/** Divides messages, in order, into the batches of single requests. A batch has at least one message. */
export function* batchesOf(
  messages: readonly MovedMessage[],
  limits: { readonly bytes: number; readonly onePerGroup: boolean },
): Iterable<MovedMessage[]> {
  let batch: MovedMessage[] = [];
  let bytes = 0;
  for (const message of messages) {
    const size = sizeOf(message.content);
    const repeatsGroup =
      limits.onePerGroup &&
      batch.some(({ content }) => content.groupId === message.content.groupId);
    if (batch.length > 0 && (repeatsGroup || bytes + size > limits.bytes)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(message);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}
