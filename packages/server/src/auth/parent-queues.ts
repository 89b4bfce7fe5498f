/** A child changes the counts of its parent, so sending it also needs the right to send to the parent's queue. */
import type { NewMessage } from "../broker/new-message.ts";

const NONE: readonly string[] = [];

/** Returns the queues of the parents that the messages name. It allocates nothing if there are none. */
export function parentQueuesOf(messages: readonly NewMessage[]): Iterable<string> {
  let queues: Set<string> | undefined;
  for (const { job } of messages) {
    if (job?.parent === undefined) continue;
    queues ??= new Set();
    queues.add(job.parent.queue);
  }
  return queues ?? NONE;
}
