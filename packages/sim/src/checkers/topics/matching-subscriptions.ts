/**
 * Checks that a publish makes a copy for exactly the subscriptions that its message matches. They must be those of one
 * state of the topic, which includes every change that had been confirmed to its caller when the publish began.
 */
import { storedTopicName, topicNameOf } from "@kqueuey/queue";
import type { Publication } from "../../auditor/topics/topic-model.ts";
import { matchesFilter } from "../../cluster/topic-ports.ts";
import type { TopicCheck, TopicFacts } from "./topic-facts.ts";

/** Filters each published message again, with the subscriptions in the model of group 0. */
export const matchingSubscriptions: TopicCheck = {
  name: "matching-subscriptions",
  promise: "a publish reaches the matching subscriptions, with every change confirmed before it",
  *check(facts) {
    // The log has no body for a message without matches, so its text is known only from its confirmation.
    const texts = new Map<Publication | undefined, string>();
    for (const call of facts.publishes) {
      const confirmed = facts.confirmedBy(call);
      for (const [at, { body }] of call.messages.entries()) {
        if (!sharesDeduplicationId(facts, body)) texts.set(confirmed[at], body);
      }
    }
    for (const publication of facts.publications) {
      const text = publication.body ?? texts.get(publication);
      if (text === undefined) continue;
      const actual = publication.matches.map(({ id }) => id).join(" ");
      const allowed = allowedMatches(facts, publication, text);
      if (allowed.includes(actual)) continue;
      const expected =
        allowed.length === 0 ? "its topic was deleted" : `it matches [${allowed.join("] or [")}]`;
      yield `${text} was published to the subscriptions [${actual}], but ${expected}`;
    }
  },
};

/** Returns each list of subscription ids that a message may match if it is published together with `publication`. */
export function allowedMatches(
  facts: TopicFacts,
  publication: Publication,
  text: string,
): string[] {
  const { auditor, log } = facts.metadata;
  const name = storedTopicName(topicNameOf(publication.topic.queue.name));
  const from = confirmedIndexAt(facts, name, startOf(facts, text));
  const until = log.indexBefore(facts.timeOf(publication) + 1);
  return auditor.subscriptions
    .statesBetween(publication.topic.queue.publicId, from, until)
    .filter(({ isDeleted }) => !isDeleted)
    .map(({ subscriptions }) =>
      subscriptions
        .filter(({ isDraining, filter }) => !isDraining && matchesFilter(filter, text))
        .map(({ id }) => id)
        .join(" "),
    );
}

/** Whether the confirmation of the message may name another message, which it duplicates. */
function sharesDeduplicationId({ publishes }: TopicFacts, text: string): boolean {
  return publishes.some(({ messages }) =>
    messages.some(
      ({ body, deduplicationId = body }) =>
        deduplicationId !== body && (body === text || deduplicationId === text),
    ),
  );
}

/** Returns when a client began to publish the message, or when it entered an outbox as a follow-up. */
function startOf({ publishes, audits }: TopicFacts, text: string): number {
  const call = publishes.find(({ messages }) => messages.some(({ body }) => body === text));
  if (call !== undefined) return call.invoked.atMs;
  for (const { auditor, log } of audits.values()) {
    const departure = auditor.rules.departures.find(({ message }) => message.body === text);
    if (departure !== undefined) return log.timeOf(departure.index);
  }
  return Number.POSITIVE_INFINITY;
}

/** Returns the last entry of group 0 with a change of the topic that had been confirmed to its caller at this time. */
function confirmedIndexAt({ calls, metadata }: TopicFacts, topic: string, atMs: number): number {
  const { invoked } =
    calls.findLast(
      ({ invoked: { operation, requestKey }, completed }) =>
        operation.kind === "set" &&
        operation.queue === topic &&
        requestKey !== undefined &&
        completed?.response.kind === "done" &&
        completed.atMs < atMs,
    ) ?? {};
  return metadata.auditor.executions.get(invoked?.requestKey ?? "")?.[0]?.index ?? 0;
}
