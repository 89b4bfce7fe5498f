/**
 * Frees the deduplication key of a cancelled message, from feature level 6. key-marks.ts defines the marks.
 *
 * A FIFO send has a request id of its own, so a cancellation releases its key at once. In a standard queue the key *is*
 * the request id, and a late copy of the original send would store the cancelled message again. The cancellation
 * therefore only marks the message. A sender that finds its own call to be younger than that mark releases the key, and
 * repeats its send.
 */

import { ByteWriter } from "@kqueuey/base";
import { COMMAND, REQUEST_HASH } from "../../format/commands/command.ts";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import { fifoMarkOf, markHashOf, messageOfRecord } from "../../format/dedup/key-marks.ts";
import { queueId, sequence } from "../../format/ids.ts";
import { hashAtPartition } from "../../format/routing/addressing.ts";
import { sendHashesOf } from "../../format/routing/key-claim.ts";
import type { Core } from "../../state/core.ts";
import { KEY_WINDOW_MS } from "../../state/dedup/dedup-key-archive.ts";
import type { Located } from "../../state/message-location.ts";
import type { QueueState } from "../../state/queue.ts";

/** Marks a message that is being cancelled. A dead letter has run, so its key is not freed. */
export function recordCancellation(core: Core, { page, position }: Located): void {
  const { queue } = page;
  if (!core.rules.cancellationFreesKey || page.sourceQueue(position) !== 0) return;
  // The archive keeps a key for somewhat longer than its window.
  const hasKeys = queue.keyedAtMs !== undefined && core.now < queue.keyedAtMs + 2 * KEY_WINDOW_MS;
  if (queue.fifo === undefined && !hasKeys) return;
  const stored = page.firstSequence + position;
  const message = {
    queueId: queueId(page.originQueue(position) || queue.id),
    sequence: sequence(page.originSequence(position) || stored),
  };
  const record = new ByteWriter(16);
  if (queue.fifo !== undefined) {
    record.u48(stored);
    queue.fifo.deduplications.record(fifoMarkOf(message), core.now, record.view());
    return;
  }
  // The mark has the form of a send without messages, so that the archive counts it against its queue's share.
  record.u8(COMMAND.send);
  record.u48(queue.id);
  record.u48(stored);
  record.u16(0);
  const id = Uint8Array.of(REQUEST_HASH, ...markHashOf("cancelled", message));
  core.requests.record(id, record.view(), {
    now: core.now,
    hasNarrowWindow: false,
  });
}

/**
 * Whether a message of a standard queue was cancelled before a call began. `callHash` is the request id of that call's
 * first command. A call that this Raft group does not know counts as new.
 */
export function wasCancelledBefore(
  { requests }: Core,
  message: StoredMessage,
  callHash: Uint8Array,
): boolean {
  const mark = markHashOf("cancelled", message);
  if (requests.findAnywhere(mark) === undefined) return false;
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
