/**
 * Lets a move task skip a message that collides with one in its destination. The message stays ready in its source, so
 * the task continues after the highest sequence number that it has skipped. An earlier message can still return from
 * the outbox because its destination was full. The task lists such messages and takes them first, so the capacity of
 * the outbox bounds that list. FIFO queues have no slots, and their tasks never skip.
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
  const at = skips.returned.indexOf(sequence);
  if (at >= 0) skips.returned.splice(at, 1);
}

/** Lists a message that has returned from the outbox, if the task selects it. The caller must have touched the task. */
export function rememberReturned(task: MoveTask, { page, position }: Located): void {
  const sequence = page.firstSequence + position;
  if (page.queue.fifo !== undefined || sequence >= task.horizon) return;
  if (!selects(task, page, position)) return;
  const { returned } = skipsOf(task);
  const before = returned.findLastIndex((each) => each <= sequence);
  if (returned[before] !== sequence) returned.splice(before + 1, 0, sequence);
}

/** Returns the oldest ready message that has returned and precedes a skipped one. The task's scan finds the others. */
export function nextReturned(
  queue: QueueState,
  task: MoveTask,
  { returned, end }: Skips,
): Located | undefined {
  for (let sequence = returned[0]; sequence !== undefined; sequence = returned[0]) {
    const message = locate(queue, sequence);
    const isWaiting = message !== undefined && isReady(message.page.state(message.position));
    // The message's destination may have been given up since it was listed.
    if (isWaiting && selects(task, message.page, message.position))
      return sequence < end ? message : undefined;
    returned.shift();
  }
  return undefined;
}

function skipsOf(task: MoveTask): Skips {
  task.skips ??= { count: 0, end: 0, returned: [] };
  return task.skips;
}
