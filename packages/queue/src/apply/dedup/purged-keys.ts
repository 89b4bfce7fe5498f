/**
 * Frees the deduplication keys of the messages that a purge removes from a standard queue, from feature level 10.
 *
 * A purge acts like a cancellation of each message (see cancelled-keys.ts). It can remove millions of them, so one mark
 * covers a *block* of consecutive sequence numbers, and has a bit for each of them.
 */

import type { StoredMessage } from "../../format/commands/outcome.ts";
import { markHashOf } from "../../format/dedup/key-marks.ts";
import { queueId, sequence } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { isCancelled } from "../messages/job-index.ts";
import { MARK_BYTES, mayHaveKeys, recordMark } from "./mark-records.ts";

/** The number of sequence numbers in a block. It is part of the stored hashes, so it must never change. */
const BLOCK_MESSAGES = 512;

/** The purged messages of one block. */
interface Block {
  readonly queueId: number;
  readonly number: number;
  readonly bits: Uint8Array;
}

/** Marks the messages that a purge is about to remove. The purge of a FIFO queue clears all of its keys instead. */
export function recordPurge(core: Core, queue: QueueState): void {
  if (!core.rules.purgeFreesKeys || queue.fifo !== undefined || !mayHaveKeys(core, queue)) return;
  for (const block of blocksOf(queue)) {
    const hash = hashOf(block.queueId, block.number);
    // The new mark supersedes an earlier one in the ledger, so it must include that mark's bits.
    const earlier = core.requests.findHash(hash)?.subarray(MARK_BYTES);
    const bits = block.bits.map((byte, at) => byte | (earlier?.[at] ?? 0));
    recordMark(core, queue, hash, { sequence: block.number + 1, bits });
  }
}

/** Returns the hash of the mark which says that a message was purged, if there is one. */
export function purgeMarkOf({ requests }: Core, message: StoredMessage): Uint8Array | undefined {
  const hash = hashOf(message.queueId, Math.floor(message.sequence / BLOCK_MESSAGES));
  const bit = message.sequence % BLOCK_MESSAGES;
  const lacksMessage = (mark: Uint8Array | undefined): boolean =>
    ((mark?.[MARK_BYTES + (bit >> 3)] ?? 0) & (1 << (bit & 7))) === 0;
  // The archive has a mark for each period in which the block was purged.
  const isPurged =
    !lacksMessage(requests.findHash(hash)) ||
    requests.archive.find(hash, lacksMessage) !== undefined;
  return isPurged ? hash : undefined;
}

/** Groups the messages by the ids that their senders know. A dead letter has run, so its key is not freed. */
function blocksOf(queue: QueueState): Iterable<Block> {
  const blocks = new Map<string, Block>();
  let block: Block | undefined;
  const add = (id: number, first: number, count: number): void => {
    for (let sent = first, end = first + count; sent < end;) {
      const number = Math.floor(sent / BLOCK_MESSAGES);
      if (block?.number !== number || block.queueId !== id) {
        const key = `${id} ${number}`;
        block = blocks.get(key) ?? {
          queueId: id,
          number,
          bits: new Uint8Array(BLOCK_MESSAGES / 8),
        };
        blocks.set(key, block);
      }
      const length = Math.min(end, (number + 1) * BLOCK_MESSAGES) - sent;
      setBits(block.bits, sent % BLOCK_MESSAGES, length);
      sent += length;
    }
  };
  for (const page of queue.pages.all()) {
    if (isUnchangedSinceSend(page)) {
      add(queue.id, page.firstSequence, page.used);
      continue;
    }
    for (let position = 0; position < page.used; position++) {
      const state = page.state(position);
      if (state === STATE.dead || state === STATE.outbox) continue;
      if (page.sourceQueue(position) !== 0 || isCancelled(page, position)) continue;
      const id = page.originQueue(position) || queue.id;
      add(id, page.originSequence(position) || page.firstSequence + position, 1);
    }
  }
  return blocks.values();
}

/** A large backlog consists of such pages. Reading their rows would be slow, and would expand their runs. */
function isUnchangedSinceSend({ live, used, lease, origin, jobs }: QueuePage): boolean {
  return live === used && (lease ?? origin ?? jobs) === undefined;
}

function setBits(bits: Uint8Array, first: number, count: number): void {
  for (let bit = first, end = first + count; bit < end;) {
    const length = Math.min(8 - (bit & 7), end - bit);
    bits[bit >> 3] = (bits[bit >> 3] ?? 0) | (((1 << length) - 1) << (bit & 7));
    bit += length;
  }
}

function hashOf(queue: number, block: number): Uint8Array {
  return markHashOf("purged", { queueId: queueId(queue), sequence: sequence(block + 1) });
}
