/**
 * Adjusts the state after a backup is restored. Leases from the backup are undone, so that their messages are
 * redelivered and the interrupted deliveries do not cause dead letters. Everything issued after the backup is lost, but
 * consumers may still hold its ids, receipts and tokens, so the counters skip ahead and no number is issued twice.
 */
import type { Core } from "../core.ts";
import { FLAG_REISSUED, STATE } from "../pages/page.ts";
import { closeTail } from "../pages/state-transitions.ts";
import { undoLease } from "./settle.ts";

/**
 * More tokens than a cluster issues between a backup and its restore. Tokens have 48 bits, which allows 255 restores.
 */
const TOKEN_GAP = 2 ** 40;
/**
 * The corresponding gaps for sequence numbers and queue ids. They are smaller because archived send records store these
 * numbers as varints.
 */
const SEQUENCE_GAP = 2 ** 33;
const QUEUE_ID_GAP = 2 ** 24;

/** Advances the queue id, sequence and token counters past all values issued since the backup. */
export function advanceCounters(core: Core): void {
  core.catalogue.nextQueueId += QUEUE_ID_GAP;
  for (const queue of core.queues.values()) {
    core.touch(queue);
    closeTail(core, queue);
    queue.nextToken += TOKEN_GAP;
    queue.nextSequence += SEQUENCE_GAP;
  }
}

/** Undoes every lease and restores the receive counts. */
export function endAllLeases(core: Core): void {
  // Iterate over a copy, because dead-lettering a message may allocate a page in another queue.
  for (const page of [...core.pool.all()]) {
    if (page.purged) continue;
    core.touch(page.queue);
    for (let slot = 0; slot < page.used && page.live > 0; slot++) {
      if (page.state(slot) !== STATE.leased) continue;
      page.clearFlag(slot, FLAG_REISSUED);
      undoLease(core, page, slot);
    }
  }
}
