/**
 * The auditor's model of where the messages of a queue came from. It has no tally: every count is taken by a scan of
 * the queue's messages.
 */
import type { Message, Queue } from "./model.ts";

/** The name of the source of a message that was sent to its queue, or that a move task has put there. */
export const NO_SOURCE = "none 0";

/** Names a message's source by its kind and its id, for example "queue 7" or "raw-copy 3". */
export function sourceOf({ source, copy }: Pick<Message, "source" | "copy">): string {
  if (source !== 0) return `queue ${source}`;
  if (copy === undefined) return NO_SOURCE;
  return `${copy.isRaw ? "raw-copy" : "enveloped-copy"} ${copy.subscription}`;
}

/** Whether users still see the message in its queue. Of those in the outbox, they see only a move task's. */
export function isCounted(message: Message): boolean {
  return message.state !== "outbox" || message.queue.offered.has(message);
}

/** Counts the messages of a queue by their source. No count is 0. */
export function countSources(queue: Queue): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const add = (source: string, count: number): void => {
    if (count > 0) counts.set(source, (counts.get(source) ?? 0) + count);
  };
  if (queue.hasSources) {
    for (const message of queue.live.values()) if (isCounted(message)) add(sourceOf(message), 1);
  } else {
    const { available, inFlight, delayed } = queue.reported;
    add(NO_SOURCE, available + inFlight + delayed);
  }
  return counts;
}
