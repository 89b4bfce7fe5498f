/**
 * Checks that a FIFO queue stores the copies of a topic's message group in the order of their publishes, across the
 * partitions of both and across a renewed subscription. The order of the messages within a batch is checked as well.
 */
import type { Publication } from "../../auditor/topics/topic-model.ts";
import type { Arrival, TopicCheck, TopicFacts } from "./topic-facts.ts";

/** Compares the order of the arrivals with that of the publications. Dead letters have no order. */
export const copyOrder: TopicCheck = {
  name: "copy-order",
  promise: "the copies of a FIFO message group arrive in the order of their publishes",
  *check(facts) {
    const latest = new Map<string, Arrival>();
    for (const copy of facts.copies) {
      const [arrival] = facts.arrivalsOf(copy);
      if (arrival?.message.queue.fifo === undefined || arrival.isDeadLetter) continue;
      const { body, queue, group, sequence } = arrival.message;
      const key = `${copy.publication.topic.queue.publicId} ${queue.publicId} ${group}`;
      const earlier = latest.get(key)?.message;
      if (earlier !== undefined && earlier.sequence > sequence)
        yield `${body} overtook ${earlier.body} on the way to ${queue.name}`;
      latest.set(key, arrival);
    }
    yield* checkBatches(facts);
  },
};

function* checkBatches({ publications, publishes }: TopicFacts): Iterable<string> {
  const ordered = publications.filter(({ topic }) => topic.queue.fifo !== undefined);
  const byBody = new Map(ordered.map((each) => [each.body, each]));
  for (const { messages } of publishes) {
    const latest = new Map<string, Publication>();
    for (const publication of messages.flatMap(({ body }) => byBody.get(body) ?? [])) {
      const earlier = latest.get(publication.group);
      if (earlier !== undefined && earlier.sequence > publication.sequence)
        yield `${publication.body} was published before ${earlier.body} of the same batch`;
      latest.set(publication.group, publication);
    }
  }
}
