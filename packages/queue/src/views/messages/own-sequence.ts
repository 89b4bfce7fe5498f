/**
 * Recovers the sequence number of a message from its id. `sequenceOfId` searches one block of numbers per call, and a
 * restore skips thousands of blocks. Only the blocks in which the queue has something to find are therefore searched,
 * so the cost does not depend on the value of the queue's counter.
 */

import { sequence as asSequence, BLOCK, blockOf, type Sequence } from "../../format/ids.ts";
import { isIdOf, sequenceOfId } from "../../format/messages/message-id-inverse.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";

/** This many of the latest sequence numbers are recognised even if the queue has kept nothing of their messages. */
const RECENT_SEQUENCES = 2 ** 30;

/** The last result for each queue. Callers mostly ask in the order of their sends, and testing a guess is cheap. */
const lastFound = new WeakMap<QueueState, number>();

/**
 * Returns the sequence number of a message that was sent to this queue, rather than moved here. The result may also be
 * undefined for an old message if neither it nor its result is stored.
 */
export function ownSequence(
  { secret }: Core,
  queue: QueueState,
  id: Uint8Array,
): Sequence | undefined {
  if (secret === undefined) return undefined;
  const next = (lastFound.get(queue) ?? 0) + 1;
  const sequence =
    next < queue.nextSequence && isIdOf(secret, queue.id, next, id)
      ? asSequence(next)
      : invert(secret, queue, id);
  if (sequence !== undefined) lastFound.set(queue, sequence);
  return sequence;
}

function invert(secret: Uint8Array, queue: QueueState, id: Uint8Array): Sequence | undefined {
  for (const block of new Set(blocksInUse(queue))) {
    const end = Math.min(queue.nextSequence, (block + 1) * BLOCK);
    const sequence = sequenceOfId(secret, id, { queue: queue.id, end });
    if (sequence !== undefined) return sequence;
  }
  return undefined;
}

/** Lists the blocks of the recent numbers, the stored messages and the results, from the newest to the oldest. */
function blocksInUse({ nextSequence, partition, pages, jobs }: QueueState): number[] {
  const recent = Math.max(partition?.firstNumber ?? 0, nextSequence - RECENT_SEQUENCES);
  const blocks = [blockOf(nextSequence - 1), blockOf(recent)];
  if (jobs !== undefined)
    blocks.push(...jobs.results.keyBlocks(), ...jobs.storedSequences.keyBlocks());
  let block = -1;
  for (let page = pages.at(0); page !== undefined;) {
    // A page may continue in the next block.
    block = Math.max(block + 1, blockOf(page.firstSequence));
    blocks.push(block);
    page = pages.at(pages.indexAfter((block + 1) * BLOCK - 1));
  }
  return blocks.sort((a, b) => b - a);
}
