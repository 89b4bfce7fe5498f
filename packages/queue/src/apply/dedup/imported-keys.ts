/**
 * Indexes an imported message by its producer's deduplication key. The import is not deduplicated by that key: a queue
 * to which a message returns still remembers the key, and would drop the only copy. The index is therefore a second
 * retry record under a hash that no send uses, and one key can have several of them.
 */

import { REQUEST_HASH } from "../../format/commands/command.ts";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import { messageOfRecord } from "../../format/dedup/key-marks.ts";
import { withContent } from "../../format/dedup/request-hash.ts";
import { hashAtPartition } from "../../format/routing/addressing.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import type { Call } from "../call.ts";

/** This value is part of the stored hashes, so it must never change. */
const IMPORTED_CONTENT = 0x7470_6d69;
/** The number of imports of one key that a lookup returns. */
const IMPORTS_MAX = 8;

/** Repeats the retry record of a completed send under the key of its imported message, if it has one. */
export function recordImportedKey(
  core: Core,
  { record, hasNarrowWindow }: Call,
  queue: QueueState,
  keyHash: Uint8Array | undefined,
): void {
  if (keyHash === undefined || record.length === 0) return;
  const id = Uint8Array.of(REQUEST_HASH, ...indexHashOf(queue, keyHash));
  core.requests.record(id, record.view(), { now: core.now, hasNarrowWindow });
}

/** Returns the messages that were last imported with a key, oldest first. */
export function importsOfKey(
  { requests }: Core,
  queue: QueueState,
  keyHash: Uint8Array,
): StoredMessage[] {
  const hash = indexHashOf(queue, keyHash);
  const found = new Map<number, StoredMessage>();
  // The archive continues its search for as long as this function hides each record.
  const collect = (record: Uint8Array | undefined): true => {
    const message = record && messageOfRecord(record);
    if (message !== undefined) found.set(message.sequence, message);
    return true;
  };
  collect(requests.findHash(hash));
  requests.archive.find(hash, collect);
  return [...found.values()]
    .sort((one, other) => one.sequence - other.sequence)
    .slice(-IMPORTS_MAX);
}

function indexHashOf({ publicId, id }: QueueState, keyHash: Uint8Array): Uint8Array {
  return hashAtPartition(withContent(keyHash, IMPORTED_CONTENT), publicId, id);
}
