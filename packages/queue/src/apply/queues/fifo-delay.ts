/**
 * Applies a change of a FIFO queue's delay to the messages that are still delayed. From feature level 7, a change
 * visits the pages in sequence order over as many entries as it needs. No delay ends before the change has reached it,
 * so every message gets the same due time as if one entry had done all the work.
 */

import type { Core } from "../../state/core.ts";
import {
  DELAY_CHANGES_MAX,
  type DelayChange,
  EXEMPT_MESSAGES_MAX,
} from "../../state/order/delay-changes.ts";
import { FLAG_BACKOFF, STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { startTimeToLive } from "../messages/job-index.ts";
import { detach, putDelayed } from "../messages/state-transitions.ts";

/** Shifts the end of every initial delay by `changeMs`, but not into the past. */
export function changeDelays(core: Core, queue: QueueState, changeMs: number): void {
  if (changeMs === 0 || queue.delayed === 0) return;
  core.chain.mix(changeMs);
  const change = {
    changeMs,
    atMs: core.now,
    from: 1,
    below: queue.nextSequence,
    exempt: new Set<number>(),
  };
  queue.delayChanges = [...(queue.delayChanges ?? []), change];
  core.changingDelays.add(queue);
  const isDivided = core.rules.dividesDelayChanges && queue.delayChanges.length < DELAY_CHANGES_MAX;
  advance(core, queue, isDivided ? core.budget : { shifts: Number.POSITIVE_INFINITY });
}

/** Continues the unfinished changes, in the order of their queues' ids. */
export function continueDelayChanges(core: Core): void {
  if (core.changingDelays.size === 0) return;
  for (const queue of [...core.changingDelays].sort((a, b) => a.id - b.id))
    advance(core, queue, core.budget);
}

/** Whether an unfinished change will still shift the message's due time. */
export function awaitsDelayChange(page: QueuePage, position: number): boolean {
  const changes = page.queue.delayChanges;
  if (changes === undefined || !hasInitialDelay(page, position)) return false;
  for (const change of changes) if (covers(change, page.firstSequence + position)) return true;
  return false;
}

/** Keeps the unfinished changes from shifting a message that has just been rescheduled in a touched queue. */
export function exemptFromDelayChanges(core: Core, page: QueuePage, position: number): void {
  const sequence = page.firstSequence + position;
  let count = 0;
  for (const change of page.queue.delayChanges ?? []) {
    if (covers(change, sequence)) change.exempt.add(sequence);
    count += change.exempt.size;
  }
  if (count > EXEMPT_MESSAGES_MAX) advance(core, page.queue, { shifts: Number.POSITIVE_INFINITY });
}

/** Forgets the changes of a queue that the caller has touched, because no message needs them any more. */
export function endDelayChanges(core: Core, queue: QueueState): void {
  queue.delayChanges = undefined;
  core.changingDelays.delete(queue);
}

/** The newest change has made the least progress. It takes the older ones along once it has caught up with them. */
function advance(core: Core, queue: QueueState, budget: { shifts: number }): void {
  const changes = queue.delayChanges ?? [];
  const newest = changes.at(-1);
  if (newest === undefined || budget.shifts <= 0) return;
  core.touch(queue);
  let next = newest.from;
  let index = queue.pages.indexAfter(next - 1);
  while (budget.shifts > 0 && next < newest.below) {
    const page = queue.pages.at(index++);
    next = page === undefined ? newest.below : page.firstSequence + page.used;
    budget.shifts -= page === undefined ? 1 : shiftPage(core, page, changes);
  }
  for (const change of changes) change.from = Math.max(change.from, next);
  if (next >= newest.below) endDelayChanges(core, queue);
  else queue.delayChanges = changes.filter(({ from, below }) => from < below);
}

/** Applies the changes to the messages of one page, and returns the number of steps that this took. */
function shiftPage(core: Core, page: QueuePage, changes: readonly DelayChange[]): number {
  if (core.deadlines.countIn(page) === 0) return 1;
  for (let position = 0; position < page.used; position++) {
    if (!awaitsDelayChange(page, position)) continue;
    let time = page.visibleAt(position);
    for (const change of changes) {
      if (covers(change, page.firstSequence + position))
        time = Math.max(change.atMs, time + change.changeMs);
    }
    core.touch(page);
    detach(core, page, position);
    startTimeToLive(core, { page, position }, time);
    putDelayed(core, page, position, time);
  }
  return page.used;
}

/** A message that was released with a delay, or postponed, keeps that delay. */
function hasInitialDelay(page: QueuePage, position: number): boolean {
  if (page.state(position) !== STATE.delayed || page.receivesHere(position) > 0) return false;
  return (page.flags(position) & FLAG_BACKOFF) === 0;
}

function covers({ from, below, exempt }: DelayChange, sequence: number): boolean {
  return from <= sequence && sequence < below && !exempt.has(sequence);
}
