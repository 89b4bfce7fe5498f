/**
 * Checks that a topic accepts a message at most once, however often and in whichever partitions it is tried, and that a
 * confirmed publish or a completed acknowledgement has published its message. Messages with the same
 * deduplication key or deduplication id count as one.
 */
import { toHex } from "@kqueuey/base";
import type { Publication } from "../../auditor/topics/topic-model.ts";
import type { NewMessage } from "../../history/event.ts";
import { keyOf } from "../../workload/commands.ts";
import type { TopicCheck, TopicFacts } from "./topic-facts.ts";

/** Compares the publishes and follow-ups of the clients with the publications of all groups. */
export const publishedOnce: TopicCheck = {
  name: "published-once",
  promise: "a confirmed message is published exactly once, and any other at most once",
  *check(facts) {
    yield* checkRepeats(facts.publications);
    for (const call of facts.publishes) {
      const confirmed = facts.confirmedBy(call);
      for (const [at, message] of confirmed.length > 0 ? call.messages.entries() : []) {
        if (isPublishedAs(message, confirmed[at], call.invoked.requestKey)) continue;
        yield `${message.body} was confirmed as ${confirmed[at]?.body ?? "a message that is in no log"}`;
      }
    }
    yield* checkFollowUps(facts);
  },
};

/** Whether the publication has the deduplication id of the message, in the same message group. */
export function hasKeysOf({ group, deduplicationId }: NewMessage, other: Publication): boolean {
  if (group === undefined || deduplicationId === undefined) return false;
  return (
    other.group === toHex(keyOf(group)) && other.deduplicationId === toHex(keyOf(deduplicationId))
  );
}

function isPublishedAs(
  message: NewMessage,
  publication: Publication | undefined,
  requestKey: string | undefined,
): boolean {
  if (publication === undefined) return false;
  if (publication.key !== undefined) return publication.key === requestKey;
  if (message.deduplicationId !== undefined) return hasKeysOf(message, publication);
  return (publication.body ?? message.body) === message.body;
}

/** No run lasts as long as the deduplication window. */
function* checkRepeats(publications: readonly Publication[]): Iterable<string> {
  const seen = new Map<string, Publication>();
  for (const publication of publications) {
    const { id, body, topic, group, deduplicationId } = publication;
    const key =
      deduplicationId === ""
        ? (publication.key ?? body)
        : `${topic.queue.publicId} ${group} ${deduplicationId}`;
    const first = key === undefined ? undefined : seen.get(key);
    if (first !== undefined) yield `${body} was published as ${first.id} and as ${id}`;
    if (key !== undefined) seen.set(key, publication);
  }
}

function* checkFollowUps({ audits, metadata, publications }: TopicFacts): Iterable<string> {
  const published = new Set(publications.map(({ body }) => body));
  for (const { auditor, log } of audits.values()) {
    for (const { message, target, state } of auditor.rules.departures) {
      if (!auditor.rules.topicIds.has(target)) continue;
      if (message.state !== "gone" || published.has(message.body)) continue;
      const index = metadata.log.indexBefore(log.timeOf(message.leftAt) + 1);
      if (state === "stored" || !metadata.auditor.subscriptions.stateAt(target, index).isDeleted)
        yield `${message.body} left ${message.queue.name}, but was never published`;
    }
  }
}
