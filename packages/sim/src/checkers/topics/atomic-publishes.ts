/**
 * Checks that a batch is published entirely or not at all, whether or not its caller got a confirmation. A FIFO topic
 * that has had partitions promises this for each message group.
 */
import type { Publication } from "../../auditor/topics/topic-model.ts";
import type { NewMessage } from "../../history/event.ts";
import { allowedMatches } from "./matching-subscriptions.ts";
import { hasKeysOf } from "./published-once.ts";
import type { TopicCheck, TopicFacts } from "./topic-facts.ts";

/** Looks for the other messages of a batch in the entry that has published one of them. */
export const atomicPublishes: TopicCheck = {
  name: "atomic-publishes",
  promise: "a batch is published in one log entry, entirely or not at all",
  *check(facts) {
    const byBody = new Map(facts.publications.map((each) => [each.body, each]));
    for (const { messages } of facts.publishes) {
      for (const { body, group } of messages) {
        const publication = byBody.get(body);
        if (publication === undefined) continue;
        const { fifo, isSealed, id, publicId } = publication.topic.queue;
        const isDivided = fifo !== undefined && (isSealed || id !== publicId);
        const missing = messages
          .filter((other) => !isDivided || other.group === group)
          .find((other) => !accompanies(facts, other, publication));
        if (missing !== undefined) yield `${body} was published without ${missing.body}`;
      }
    }
  },
};

/** A message leaves no body in the log if it is a duplicate or matches no subscription. */
function accompanies(facts: TopicFacts, message: NewMessage, publication: Publication): boolean {
  const together = publication.topic.publications.filter(
    ({ index }) => index === publication.index,
  );
  if (together.some(({ body }) => body === message.body)) return true;
  if (facts.publications.some((each) => each.body !== message.body && hasKeysOf(message, each)))
    return true;
  return (
    together.some(({ body }) => body === undefined) &&
    allowedMatches(facts, publication, message.body).includes("")
  );
}
