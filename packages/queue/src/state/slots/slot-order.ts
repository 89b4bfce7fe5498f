/** Reads the order of the two messages that can share a named slot. */

import type { Located } from "../message-location.ts";
import { locate } from "../message-location.ts";
import type { QueuePage } from "../queue.ts";

/** Returns the messages of the slot that a message belongs to. */
function slotMates(page: QueuePage, position: number): readonly number[] | undefined {
  const name = page.jobs?.options(position)?.slot ?? "";
  return name === "" ? undefined : page.queue.jobs?.slots.get(name);
}

/** Returns the message that waits for this one in its slot. */
export function successorOf(page: QueuePage, position: number): Located | undefined {
  const [first, second] = slotMates(page, position) ?? [];
  const isFirst = first === page.firstSequence + position;
  return isFirst && second !== undefined ? locate(page.queue, second) : undefined;
}

/** Whether the message waits for the in-flight message of its slot. */
export function isSuccessor(page: QueuePage, position: number): boolean {
  return slotMates(page, position)?.[1] === page.firstSequence + position;
}
