/**
 * The layout of the cluster secret, which the first leader draws at random and which never changes.
 *
 * - The first 16 bytes are the key of message ids. They are not confidential, because message ids reveal them.
 * - The last 16 bytes are confidential. They may be used only as key material of a cryptographic function.
 *
 * The MAC of receipts is keyed with the whole secret, so it has 128 bits that no client can learn. Any further use that
 * protects something must also include the last 16 bytes.
 */
import { assert } from "@kqueuey/base";

/** The size of the cluster secret. */
export const CLUSTER_SECRET_BYTES = 32;
const MESSAGE_ID_KEY_BYTES = 16;

/** Returns the only part of the secret on which message ids may depend. */
export function messageIdKey(secret: Uint8Array): Uint8Array {
  assert(
    secret.length >= MESSAGE_ID_KEY_BYTES,
    "the key for message ids must have at least 16 bytes",
  );
  return secret.subarray(0, MESSAGE_ID_KEY_BYTES);
}
