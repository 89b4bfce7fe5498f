/**
 * Checks that the follow-up messages of an acknowledgement are stored exactly once if it took effect, and never if it
 * did not, whether their queue is in the same Raft group or in another. A unique message that the model drops as a
 * duplicate counts as stored.
 */
import type { Message } from "../../auditor/model.ts";
import type { JobCheck } from "./job-facts.ts";

/** Compares the acknowledgements in the log with the messages that appeared in their targets. */
export const followUps: JobCheck = {
  name: "follow-ups",
  promise: "follow-up messages exist exactly once if and only if the acknowledgement took effect",
  *check({ queues }) {
    const records = queues.flatMap((queue) => queue.records);
    const deleted = new Set(queues.flatMap(({ auditor }) => [...auditor.rules.deleted]));
    const all = queues.flatMap(({ model }) => model.jobs.followUps);
    // A rejected acknowledgement may be repeated, and take effect then.
    const effective = new Set(all.filter(({ id }) => id !== undefined).map(({ body }) => body));
    for (const [body, target] of new Map(all.map((each) => [each.body, each.target]))) {
      const stored = queues
        .filter(({ model }) => model.publicId === target)
        .flatMap(({ arrivals, model }) => [...arrivals, ...model.jobs.duplicates])
        .filter((each) => each.body === body).length;
      const own = records.filter((message) => message.body === body);
      // A follow-up message can become a dead letter, and each retry stores it once more.
      const retries = own.filter(({ source }) => source > 0).length;
      if (!effective.has(body)) {
        if (stored > 0) yield `${body} was stored although its acknowledgement had no effect`;
      } else if (stored > 1 + retries) yield `${body} was stored ${stored - retries} times`;
      else if (stored === 0 && !own.some((each) => isUnobservable(each, target, deleted)))
        yield `${body} was never stored although its acknowledgement took effect`;
    }
  },
};

/**
 * Whether the message is still in the outbox, was purged by its target, has a deleted target, or was removed by the
 * entry that stored it.
 */
function isUnobservable(
  { state, arrivedAt, leftAt, fate, queue }: Message,
  target: number,
  deleted: ReadonlySet<number>,
): boolean {
  if (fate === "deleted" && deleted.has(target)) return true;
  if (fate === "purged" && queue.publicId === target) return true;
  return state === "outbox" || arrivedAt === leftAt;
}
