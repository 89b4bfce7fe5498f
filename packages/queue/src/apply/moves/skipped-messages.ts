/**
 * Lets a move task skip a message that collides with one in its destination. The message stays ready in its source, so
 * the task continues after the highest sequence number that it has skipped. An earlier message can still return from
 * the outbox because its destination was full. The task lists such messages and takes them first, so the capacity of
 * the outbox bounds that list. FIFO queues have no slots, and their tasks never skip. A task with a plan only counts
 * here, and keeps such a list for each destination (see postponed-letters.ts).
 */

import { type Located, locate } from "../../state/message-location.ts";
import type { MoveTask, Skips } from "../../state/moves/move-tasks.ts";
import { isReady } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { selects } from "./source-filter.ts";

/** Counts a message that stays in its source. The caller must have touched the task. */
export function skipMessage(task: MoveTask, sequence: number): void {
  const skips = skipsOf(task);
  skips.count += 1;
  skips.end = Math.max(skips.end, sequence + 1);
  removeSequence(skips.returned, sequence);
}

/** Lists a message that has returned from the outbox, if the task selects it. The caller must have touched the task. */
export function rememberReturned(task: MoveTask, { page, position }: Located): void {
  const sequence = page.firstSequence + position;
  if (page.queue.fifo !== undefined || sequence >= task.horizon) return;
  if (!selects(task, page, position)) return;
  insertSequence(skipsOf(task).returned, sequence);
}

/** Adds a sequence number to an ascending list, unless the list has it. */
export function insertSequence(sequences: number[], sequence: number): void {
  const before = sequences.findLastIndex((each) => each <= sequence);
  if (sequences[before] !== sequence) sequences.splice(before + 1, 0, sequence);
}

/** Removes a sequence number from a list, if the list has it. */
export function removeSequence(sequences: number[], sequence: number): void {
  const at = sequences.indexOf(sequence);
  if (at >= 0) sequences.splice(at, 1);
}

/** Returns the oldest ready message that has returned and precedes a skipped one. The task's scan finds the others. */
export function nextReturned(queue: QueueState, { returned, end }: Skips): Located | undefined {
  for (let sequence = returned[0]; sequence !== undefined; sequence = returned[0]) {
    const message = locate(queue, sequence);
    if (message !== undefined && isReady(message.page.state(message.position)))
      return sequence < end ? message : undefined;
    returned.shift();
  }
  return undefined;
}

function skipsOf(task: MoveTask): Skips {
  task.skips ??= { count: 0, end: 0, returned: [] };
  return task.skips;
}
