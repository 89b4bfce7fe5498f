/** Checks that the waiting parents of a queue agree with their blocks and claims, and that none can be delivered. */

import { isComplete, NEVER_DUE, waitingProgress } from "../../apply/fan-in/parents.ts";
import type { ChildProgress } from "../../format/fan-in/place.ts";
import { BLOCK_PLACES, PLACE, placeState } from "../../format/fan-in/place-block.ts";
import { FAILED_INDEXES_MAX } from "../../format/limits.ts";
import type { WaitingParents } from "../../state/fan-in/waiting-parents.ts";
import { locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";

/** Returns a description of the first violated invariant, or undefined if all hold. */
export function checkParents(queue: QueueState): string | undefined {
  const parents = queue.jobs?.parents;
  if (parents === undefined) return undefined;
  let waiting = 0;
  for (const page of queue.pages.all()) {
    for (let position = 0; page.jobs !== undefined && position < page.used; position++) {
      const progress = waitingProgress(page, position);
      if (progress === undefined) continue;
      waiting += 1;
      const sequence = page.firstSequence + position;
      const found = checkTimers(page, position) ?? checkCounts(parents, sequence, progress);
      if (found !== undefined) return `the waiting parent ${sequence} ${found}`;
    }
  }
  if (parents.count !== waiting) return "the index of parents does not match the messages";
  for (const { sequence, number } of parents.blocks.values()) {
    const owner = locate(queue, sequence);
    const total = (owner && waitingProgress(owner.page, owner.position))?.total ?? 0;
    if (number * BLOCK_PLACES >= total) return "a received block has no waiting parent";
  }
  for (const sequence of parents.claims.parents()) {
    const owner = locate(queue, sequence);
    const progress = owner && waitingProgress(owner.page, owner.position);
    if (progress === undefined) return "a claim has no waiting parent";
    if (parents.sentTotal(sequence, progress) < 1)
      return "a parent has more claims than added places";
  }
  return undefined;
}

function checkTimers(page: QueuePage, position: number): string | undefined {
  if (page.state(position) !== STATE.delayed || page.visibleAt(position) !== NEVER_DUE)
    return "can become available before its release";
  const isRetained = page.enqueuedSecond(position) === Math.floor(NEVER_DUE / 1_000);
  return isRetained && page.jobs?.expiresAt(position) === 0 ? undefined : "can expire";
}

function checkCounts(
  parents: WaitingParents,
  sequence: number,
  progress: ChildProgress,
): string | undefined {
  if (isComplete(progress)) return "has not been released although it is due";
  let done = 0;
  const failed: number[] = [];
  for (let start = 0; start < progress.total; start += BLOCK_PLACES) {
    const bits = parents.bitsOf(sequence, start / BLOCK_PLACES);
    const end = Math.min(start + BLOCK_PLACES, progress.total);
    for (let index = start; bits !== undefined && index < end; index++) {
      const state = placeState(bits, index);
      if (state === PLACE.done) done += 1;
      else if (state === PLACE.failed) failed.push(index);
    }
  }
  if (done !== progress.done || failed.length !== progress.failed)
    return "has counts that differ from its blocks";
  const isListed = failed.slice(0, FAILED_INDEXES_MAX).join() === progress.failedIndexes.join();
  return isListed ? undefined : "lists the wrong failed indexes";
}
