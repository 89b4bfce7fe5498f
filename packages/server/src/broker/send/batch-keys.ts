/** The rules that sends and publishes with a batch key share. See docs/adr/0032-outbox-batches-have-keys.md. */
import {
  BATCH_KEY_WINDOW_MS,
  errorWithReason,
  hasReason,
  type KQueueyError,
  timeOfBatchKey,
} from "@kqueuey/contract";
import { asBatchHash, type QueueId, type RequestId } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { digestOf } from "../messages/digests.ts";

const ID_BYTES = 16;

/** Runs a call that has a batch key, unless the cluster could fail to recognise an earlier attempt. */
export async function withBatchKey<T>(
  { requestId }: CallContext,
  wallMs: number,
  call: () => Promise<T>,
): Promise<T> {
  if (wallMs - (timeOfBatchKey(requestId) ?? 0) >= BATCH_KEY_WINDOW_MS) {
    const text =
      "the batch key is more than 23 hours old by this node's clock: find out whether the batch was stored before you send it with a new key";
    throw errorWithReason("batch-expired", text);
  }
  return call().catch((error: unknown) => {
    throw hasReason(error, "content-changed") ? batchChanged() : error;
  });
}

/** Returns the request id of a batch, or of the part of a publish that starts at the message `from`. */
export function batchRequestId(queueId: QueueId, batchKey: string, from = 0): RequestId {
  const hash = digestOf(`batch\0${queueId}\0${batchKey}\0${from}`, ID_BYTES);
  return { kind: "hash", hash: asBatchHash(hash) };
}

/** Creates the error for a batch that does not match the record of its key. */
export function batchChanged(): KQueueyError {
  const text =
    "the batch key was used for another form of this batch, so some of the messages may have been stored: repeat the original batch";
  return errorWithReason("batch-changed", text);
}
