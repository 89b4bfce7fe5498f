/**
 * Checks the subscriptions that keep their copies. Such a copy is dropped only if an operator has discarded it, or has
 * removed both the subscription and its queue. The check takes the policy from group 0, and not from the publish.
 */
import type { Copy } from "../../auditor/topics/topic-model.ts";
import { describeCopy, type TopicCheck, type TopicFacts } from "./topic-facts.ts";

/** Finds the drops that nobody has asked for. */
export const keptCopies: TopicCheck = {
  name: "kept-copies",
  promise: "a native subscription drops no copy",
  *check(facts) {
    for (const copy of facts.copies) {
      const drop = copy.diversions.find(({ isDropped }) => isDropped);
      if (drop === undefined || drop.cause === "discarded" || !keepsCopies(facts, copy)) continue;
      const { publication } = copy;
      const isAbandoned = facts.hadTarget(
        { copy, isDeadLetter: false },
        [facts.timeOf(publication), facts.timeOf(publication, drop.index)],
        ({ subscription, queue }) => subscription?.isDraining === true && queue === undefined,
      );
      if (!isAbandoned) yield `${describeCopy(copy)} was dropped as ${drop.cause}`;
    }
  },
};

/** The workload never changes the policy of a subscription. */
function keepsCopies({ metadata }: TopicFacts, { publication, subscription }: Copy): boolean {
  return metadata.auditor.subscriptions
    .statesBetween(publication.topic.queue.publicId, 0, Number.POSITIVE_INFINITY)
    .some(({ subscriptions }) =>
      subscriptions.some(({ id, copyPolicy }) => id === subscription && copyPolicy === "keep"),
    );
}
