/**
 * Selects the messages of a move task by their source, in a dead-letter queue that several queues share. A task with a
 * filter passes over the queue twice: first to count its messages, and then to move them. Every stored message that a
 * task passes costs one step of the entry, so both cursors are replicated.
 */

import type { Located } from "../../state/message-location.ts";
import type { MoveTask, SourceFilter } from "../../state/moves/move-tasks.ts";
import { notificationRow } from "../../state/pages/notifications.ts";
import { isReady, STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";

/** The steps that a scan may still use. */
export interface StepBudget {
  left: number;
}

/** Returns the queue that dead-lettered a message, or the queue whose subscription did, or else 0. */
export function sourceOf(
  { subscribedQueues }: MoveTask,
  page: QueuePage,
  position: number,
): number {
  const source = page.sourceQueue(position);
  if (source !== 0) return source;
  return subscribedQueues?.get(notificationRow(page, position)?.subscription ?? 0) ?? 0;
}

/** Whether the task moves the messages that have the source of this one. */
export function selects(task: MoveTask, page: QueuePage, position: number): boolean {
  const { filter } = task;
  return filter === undefined || sourceOf(task, page, position) === filter.source;
}

/** Continues to take the messages of other sources out of the task's `toMove`. */
export function countSelected(
  queue: QueueState,
  task: MoveTask,
  filter: SourceFilter,
  budget: StepBudget,
): void {
  filter.counted = scan(
    queue,
    { from: filter.counted, end: task.horizon },
    budget,
    (page, position) => {
      if (sourceOf(task, page, position) !== filter.source && isReady(page.state(position)))
        task.toMove = Math.max(0, task.toMove - 1);
      return false;
    },
  );
}

/**
 * Returns the task's next message, or undefined if it has none left. In a FIFO queue the task is "blocked" by a message
 * that is in flight or delayed, which no later one may overtake. It does overtake the messages of other sources.
 */
export function nextSelected(
  queue: QueueState,
  task: MoveTask,
  filter: SourceFilter,
  budget: StepBudget,
): Located | "blocked" | "out-of-steps" | undefined {
  countSelected(queue, task, filter, budget);
  filter.next = scan(queue, { from: filter.next, end: task.horizon }, budget, (page, position) => {
    if (!selects(task, page, position)) return false;
    return queue.fifo === undefined
      ? isReady(page.state(position))
      : page.state(position) !== STATE.outbox;
  });
  const page = filter.next < task.horizon ? queue.find(filter.next) : undefined;
  if (page === undefined) return undefined;
  if (budget.left === 0) return "out-of-steps";
  const position = filter.next - page.firstSequence;
  return isReady(page.state(position)) ? { page, position } : "blocked";
}

/** Returns the sequence number of the stored message at which the scan stops or runs out of steps, or else `end`. */
export function scan(
  { pages }: QueueState,
  { from, end }: { readonly from: number; readonly end: number },
  budget: StepBudget,
  stopsAt: (page: QueuePage, position: number) => boolean,
): number {
  for (let index = pages.indexAfter(from - 1); ; index++) {
    const page = pages.at(index);
    if (page === undefined || page.firstSequence >= end) return end;
    const positions = Math.min(page.used, end - page.firstSequence);
    for (let position = Math.max(0, from - page.firstSequence); position < positions; position++) {
      if (page.state(position) === STATE.dead) continue;
      if (budget.left === 0 || stopsAt(page, position)) return page.firstSequence + position;
      budget.left -= 1;
    }
  }
}
