/**
 * A *batch key* is a request id that the cluster remembers for a day, regardless of the sender and the content. It
 * contains its creation time, so that a node can refuse a key that it may have forgotten instead of storing the batch
 * again.
 */
import { KQueueyError } from "./errors.ts";

/** How long after its creation a batch key is accepted. The remaining hour of the day allows for clock skew. */
export const BATCH_KEY_WINDOW_MS: number = 23 * 3_600_000;

const PREFIX = "kqueuey.batch.";
const FORM = /^kqueuey\.batch\.(\d{1,13})\.[\w-]{1,36}$/;

/** Returns the request id for a batch key. */
export function formatBatchKey(id: string, createdAtMs: number): string {
  return `${PREFIX}${createdAtMs}.${id}`;
}

/** Returns the creation time of a batch key, or undefined for any other request id. */
export function timeOfBatchKey(requestId: string | undefined): number | undefined {
  const time = requestId?.startsWith(PREFIX) === true ? FORM.exec(requestId)?.[1] : undefined;
  return time === undefined ? undefined : Number(time);
}

/** Whether a request id is a batch key. */
export function isBatchKey(requestId: string | undefined): boolean {
  return timeOfBatchKey(requestId) !== undefined;
}

/**
 * Returns the results for a batch with a key and invalid messages. The valid messages fail too, because the record of
 * a batch says only how many messages were stored, and because they would overtake an invalid one in its FIFO group.
 */
export function failWholeBatch(
  errors: readonly (KQueueyError | undefined)[],
): { readonly ok: false; readonly index: number; readonly error: KQueueyError }[] {
  const text = "another message of the batch is invalid: send the batch again without it";
  const skipped = new KQueueyError("CANCELLED", text);
  return errors.map((error, index) => ({ ok: false, index, error: error ?? skipped }));
}
