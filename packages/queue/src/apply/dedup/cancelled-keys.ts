/**
 * Frees the deduplication key of a cancelled message, from feature level 6. key-marks.ts defines the marks.
 *
 * A FIFO send has a request id of its own, so a cancellation releases its key at once. In a standard queue the key *is*
 * the request id, and a late copy of the original send would store the cancelled message again. The cancellation
 * therefore only marks the message. A sender that finds its own call to be younger than that mark releases the key, and
 * repeats its send.
 */

import { ByteWriter } from "@kqueuey/base";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import { fifoMarkOf, markHashOf, messageOfRecord } from "../../format/dedup/key-marks.ts";
import { queueId, sequence } from "../../format/ids.ts";
import { hashAtPartition } from "../../format/routing/addressing.ts";
import { sendHashesOf } from "../../format/routing/key-claim.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import type { QueueState } from "../../state/queue.ts";
import { mayHaveKeys, recordMark } from "./mark-records.ts";
import { purgeMarkOf } from "./purged-keys.ts";

/** Marks a message that is being cancelled. A dead letter has run, so its key is not freed. */
export function recordCancellation(core: Core, { page, position }: Located): void {
  const { queue } = page;
  if (!core.rules.cancellationFreesKey || page.sourceQueue(position) !== 0) return;
  if (queue.fifo === undefined && !mayHaveKeys(core, queue)) return;
  const stored = page.firstSequence + position;
  const message = {
    queueId: queueId(page.originQueue(position) || queue.id),
    sequence: sequence(page.originSequence(position) || stored),
  };
  if (queue.fifo === undefined) {
    recordMark(core, queue, markHashOf("cancelled", message), { sequence: stored });
    return;
  }
  // Marks count towards the size limit of the records, at which the queue refuses the sends of every message group.
  const hasNoRecord =
    queue.fifo.deduplications.firstAt >= (page.storedSecond(position) + 1) * 1_000;
  if (hasNoRecord && core.rules.omitsUnneededMarks) return;
  const record = new ByteWriter(16);
  record.u48(stored);
  queue.fifo.deduplications.record(fifoMarkOf(message), core.now, record.view());
}

/**
 * Whether a message of a standard queue was cancelled or purged before a call began. `callHash` is the request id of
 * that call's first command. A call that this Raft group does not know counts as new.
 */
export function wasCancelledBefore(
  core: Core,
  message: StoredMessage,
  callHash: Uint8Array,
): boolean {
  const { requests } = core;
  const cancelled = markHashOf("cancelled", message);
  const mark = requests.findAnywhere(cancelled) ? cancelled : purgeMarkOf(core, message);
  if (mark === undefined) return false;
  return (requests.orderOf(mark) ?? 0) < (requests.orderOf(callHash) ?? Number.POSITIVE_INFINITY);
}

/** Returns the messages that a standard queue or partition remembers for the request id of a deduplication key. */
export function messagesOfKey(
  { requests }: Core,
  queue: QueueState,
  keyHash: Uint8Array,
): StoredMessage[] {
  return sendHashesOf(keyHash).flatMap((hash) => {
    const record = requests.findAnywhere(hashAtPartition(hash, queue.publicId, queue.id));
    return (record && messageOfRecord(record)) ?? [];
  });
}

/** Whether a standard queue or partition has any record of a deduplication key, even one that a release has hidden. */
export function hasRecordOfKey(
  { requests }: Core,
  queue: QueueState,
  keyHash: Uint8Array,
): boolean {
  return sendHashesOf(keyHash).some((hash) => {
    const stored = hashAtPartition(hash, queue.publicId, queue.id);
    return (requests.orderOf(stored) ?? requests.archive.find(stored)) !== undefined;
  });
}
