/** Chooses the log command that stores a packed send without unpacking it. */
import { encodePackedSend, encodeSendBatch, type QueueAttributes } from "@kqueuey/queue";
import type { PackedBodies } from "../broker.ts";

/**
 * Larger messages keep a record each. Few of them would share a batch record, and a receive that takes only part of a
 * batch record copies that part.
 */
const BATCHED_MEAN_BYTES_MAX = 4_096;

/** Returns the encoder of the command, or undefined if the messages must be validated and encoded one by one. */
export function packedEncoderFor(
  bodies: PackedBodies,
  { fifo, maximumMessageBytes }: QueueAttributes,
): typeof encodeSendBatch | undefined {
  if (fifo !== undefined) return undefined;
  const { lengths, metadata } = bodies;
  // A metadata item is larger than what the limit counts of it, so a message near the limit takes the exact check.
  for (let i = 0; i < lengths.length; i++)
    if ((lengths[i] ?? 0) + (metadata?.lengths[i] ?? 0) > maximumMessageBytes) return undefined;
  const areSmall = packedBytes(bodies) <= lengths.length * BATCHED_MEAN_BYTES_MAX;
  if (lengths.length > 1 && areSmall) return encodeSendBatch;
  return metadata === undefined ? encodePackedSend : undefined;
}

/** Returns the size of the bodies and their metadata. */
export function packedBytes({ bytes, metadata }: PackedBodies): number {
  return bytes.length + (metadata?.bytes.length ?? 0);
}
