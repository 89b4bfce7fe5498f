/** Decodes untrusted bytes with a generated protobuf codec, and reports failures as the hand-written codecs do. */
import { type DescMessage, fromBinary, type MessageShape } from "@bufbuild/protobuf";
import { KQueueyError } from "./errors.ts";
import { errorMessage } from "./unknown-values.ts";
import { checkMessage } from "./wire/message-check.ts";

/**
 * Decodes a message from `start` on. Throws MALFORMED_REQUEST for invalid bytes, and BATCH_TOO_LARGE for too many
 * fields.
 */
export function decodeMessage<S extends DescMessage>(
  schema: S,
  bytes: Uint8Array,
  start = 0,
): MessageShape<S> {
  checkMessage(schema, bytes, start);
  try {
    return fromBinary(schema, bytes.subarray(start));
  } catch (error) {
    const text = `the payload is not a valid ${schema.typeName}: ${errorMessage(error)}`;
    throw new KQueueyError("MALFORMED_REQUEST", text);
  }
}
