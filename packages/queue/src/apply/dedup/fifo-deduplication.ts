/** Records, looks up and expires the deduplication ids of FIFO queues and FIFO topics. */

import { ByteWriter } from "@kqueuey/base";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import { fifoMarkOf } from "../../format/dedup/key-marks.ts";
import { sequence as asSequence, queueId } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS } from "../../format/keys.ts";
import { FIFO_WINDOW_MS } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import type { WindowLog } from "../../state/dedup/window-log.ts";
import type { Origin } from "../../state/pages/origin.ts";
import type { QueueState } from "../../state/queue.ts";

/** The two keys of a FIFO message. */
export interface FifoKeys {
  readonly group: Key;
  readonly deduplication: Key;
  /**
   * How long a follow-up message has been in transit. The deduplication window lies between the times of two sends, so
   * that a backlog cannot turn two distinct messages into duplicates.
   */
  readonly ageMs?: number;
  /** The id of a follow-up message from an outbox. */
  readonly origin?: Pick<Origin, "queue" | "sequence"> | undefined;
}

/** How long an expired deduplication record is kept for follow-up messages that are still in transit. */
export const GRACE_MS: number = 24 * 3_600_000;
/** Expired records are kept while a queue's records take no more than this, which is about 2,000 of them. */
const GRACE_BYTES = 64 * 1024;
/** The same for a queue that has had a follow-up message from an outbox, which is about 450,000 records. */
const FOLLOW_UP_GRACE_BYTES = 16 * 1024 * 1024;
const scratch = new ByteWriter(24);

/**
 * Frees up to about `bytesMax` of the deduplication records that neither a send nor a late follow-up message needs, and
 * returns their size.
 */
export function expireDeduplications(core: Core, queue: QueueState, bytesMax: number): number {
  const graceMs = core.rules.followUpsKeepSendTime ? GRACE_MS : 0;
  const graceBytes = queue.isFollowUpTarget ? FOLLOW_UP_GRACE_BYTES : GRACE_BYTES;
  return queue.fifo?.deduplications.expireWithGrace(core.now, graceMs, graceBytes, bytesMax) ?? 0;
}

/** Records the deduplication key of a new message, as `lookUpDuplicate` has left it. */
export function recordDeduplication(
  core: Core,
  queue: QueueState,
  keys: FifoKeys,
  sequence: number,
): void {
  if (queue.sealedAtMs !== undefined) queue.keyedAtMs = Math.max(core.now, queue.keyedAtMs ?? 0);
  const { ageMs = 0, origin } = keys;
  const recorded = queue.fifo?.deduplications;
  // The record of a later send must stay, because that send may still be repeated.
  if (ageMs > 0 && recorded && ageOfRecord(core, recorded, keys.deduplication) < ageMs) return;
  scratch.truncate(0);
  scratch.u48(sequence);
  if (origin !== undefined && core.rules.followUpsKeepSendTime) {
    scratch.u48(ageMs);
    scratch.u48(origin.queue);
    scratch.u48(origin.sequence);
  }
  recorded?.record(keys.deduplication, core.now, scratch.view());
}

/**
 * Returns the sequence number of the message that a new one would duplicate, if there is any. It changes
 * `keys.deduplication` to the key under which the queue records the message.
 *
 * Partitioning narrows the scope to the message group. A sealed partition whose scope was the whole queue still
 * recognises the keys that it recorded before the seal, but records new ones per message group.
 */
export function lookUpDuplicate(core: Core, queue: QueueState, keys: FifoKeys): number | undefined {
  const recorded = queue.fifo?.deduplications;
  if (queue.attributes.fifo?.deduplicationScope !== "messageGroup") {
    const original = recorded && findOriginal(core, queue, recorded, keys);
    if (original !== undefined || queue.sealedAtMs === undefined) return original;
  }
  scopeKeyToGroup(keys);
  return recorded && findOriginal(core, queue, recorded, keys);
}

function findOriginal(
  core: Core,
  queue: QueueState,
  recorded: WindowLog,
  keys: FifoKeys,
): number | undefined {
  const original = recorded.find(keys.deduplication, core.now - (keys.ageMs ?? 0))?.u48();
  if (original === undefined) return undefined;
  const id = recordedId(queue, keys.deduplication);
  // A cancellation has released the key.
  if (id !== undefined && recorded.find(fifoMarkOf(id), 0) !== undefined) return undefined;
  const apartMs = ageOfRecord(core, recorded, keys.deduplication) - (keys.ageMs ?? 0);
  return Math.abs(apartMs) < FIFO_WINDOW_MS ? original : undefined;
}

/**
 * Returns the time since the recorded message was sent, or infinity if the key has no record. A record holds a sequence
 * number. For a follow-up message from an outbox, the time in transit and the two numbers of its id follow.
 */
function ageOfRecord(core: Core, recorded: WindowLog, key: Key): number {
  const reader = recorded.find(key, 0);
  if (reader === undefined) return Number.POSITIVE_INFINITY;
  reader.u48();
  return core.now - recorded.timeOf(key) + (reader.remaining > 0 ? reader.u48() : 0);
}

/** Returns the id of the message that is recorded under a key, as `lookUpDuplicate` has left it. */
export function recordedId(queue: QueueState, key: Key): StoredMessage | undefined {
  const reader = queue.fifo?.deduplications.find(key, 0);
  if (reader === undefined) return undefined;
  const sequence = asSequence(reader.u48());
  if (reader.remaining === 0) return { queueId: queue.id, sequence };
  reader.u48();
  return { queueId: queueId(reader.u48()), sequence: asSequence(reader.u48()) };
}

/** Scopes the deduplication key to the group by xoring in the rotated group key. Both keys are hashes already. */
function scopeKeyToGroup({ group, deduplication }: FifoKeys): void {
  for (let word = 0; word < KEY_WORDS; word++) {
    const other = group[(word + 1) % KEY_WORDS] ?? 0;
    deduplication[word] = (deduplication[word] ?? 0) ^ ((other << 7) | (other >>> 25));
  }
}
