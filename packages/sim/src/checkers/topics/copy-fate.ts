/**
 * Checks the end of every copy. A delivered or dead-lettered copy has arrived once and unchanged, in a queue that its
 * subscription named and that permitted it. A dropped copy has arrived nowhere. A copy misses its queue only for a
 * cause that was true at some time after its publish, and is dropped only if no dead-letter queue could take it. Only a
 * dead letter has a failure reason, which states that cause.
 */
import type { Cause, Copy, Diversion } from "../../auditor/topics/topic-model.ts";
import {
  type Arrival,
  describeCopy,
  idOf,
  type LaneTarget,
  type TopicCheck,
  type TopicFacts,
} from "./topic-facts.ts";

/** While the cluster is calm, every node knows a change of group 0 within this time. */
export const CATALOGUE_LAG_MS = 300;

/** The words with which a failure reason states each cause of a dead letter. */
const CAUSE_WORDS: Readonly<Partial<Record<Cause, RegExp>>> = {
  "target-gone": / did not exist$/,
  forbidden: / did not permit /,
  full: / was full$/,
  overflow: / was full$/,
  unsuitable: / refused the size /,
};

/** Pairs the copies of all topics with the arrivals in all queues. */
export const copyFate: TopicCheck = {
  name: "copy-fate",
  promise: "each copy has exactly one arrival, dead letter or justified drop",
  *check(facts) {
    const known = new Set(facts.copies.map(idOf));
    for (const id of facts.offers.keys()) {
      if (!known.has(id)) yield `the copy ${id} was shipped, but no topic has made it`;
    }
    for (const copy of facts.copies) {
      const problems = [
        checkArrivals(facts, copy),
        checkResults(facts, copy),
        ...copy.diversions.map((diversion) => checkDiversion(facts, copy, diversion)),
        checkReasons(facts, copy),
      ];
      const what = problems.find((each) => each !== undefined);
      if (what !== undefined) yield `${describeCopy(copy)} ${what}`;
    }
  },
};

function checkArrivals(facts: TopicFacts, copy: Copy): string | undefined {
  const { state, publication } = copy;
  const [arrival, second] = facts.arrivalsOf(copy);
  const isStored = state === "delivered" || state === "dead-lettered";
  if (arrival === undefined) return isStored ? `counts as ${state}, but never arrived` : undefined;
  const { body, group, queue } = arrival.message;
  if (second !== undefined) return `arrived in ${queue.name} and in ${second.message.queue.name}`;
  if (!isStored && state !== "shipped") return `counts as ${state}, but arrived in ${queue.name}`;
  if (body !== publication.body || group !== publication.group) return `arrived as ${body}`;
  if (isAddressedTo(facts, copy, arrival)) return checkSource(facts, copy, arrival);
  return `arrived in ${queue.name}, which its lane did not lead to, or which forbade it`;
}

/**
 * A dead letter has the subscribed queue as its source in that queue's managed queue, and no source elsewhere. A copy
 * that was published below feature level 10 may lack the source in either place.
 */
function checkSource(
  facts: TopicFacts,
  copy: Copy,
  { atMs, message }: Arrival,
): string | undefined {
  const { source, queue } = message;
  const { auditor, log } = facts.metadata;
  if (source === 0 && facts.timeOf(copy.publication) <= log.timeOf(auditor.topics.sourcesFrom))
    return undefined;
  // The model adds a number to the name of a recreated queue.
  const isRight = /\.dead\b/.test(queue.name)
    ? facts.hadTarget({ copy, isDeadLetter: false }, [0, atMs], (own) => own.queue === source)
    : source === 0;
  return isRight ? undefined : `arrived in ${queue.name} with the source ${source}`;
}

/** A courier may deliver with an outdated catalogue while a fault keeps its node from group 0. */
function isAddressedTo(facts: TopicFacts, copy: Copy, arrival: Arrival): boolean {
  const { atMs: untilMs, isDeadLetter, message } = arrival;
  const fromMs = facts.timeOf(copy.publication) - CATALOGUE_LAG_MS;
  const period = [facts.calm.covers({ fromMs, untilMs }) ? fromMs : 0, untilMs] as const;
  const isRight = ({ queue, isOpen }: LaneTarget): boolean =>
    isOpen && queue === message.queue.publicId;
  return (
    isDeadLetter === (copy.lane !== copy.subscription) &&
    facts.hadTarget({ copy, isDeadLetter }, period, isRight)
  );
}

/** Overflows and dead letters follow from the logged results, so each result must be the one that the queue gave. */
function checkResults({ offers }: TopicFacts, copy: Copy): string | undefined {
  const given = offers.get(idOf(copy))?.map(({ result }) => result) ?? [];
  const wrong = copy.results.find((result) => result !== "omitted" && !given.includes(result));
  return wrong && `has the result ${wrong}, but its queues gave [${given.join(" ")}]`;
}

function checkDiversion(facts: TopicFacts, copy: Copy, diversion: Diversion): string | undefined {
  const { cause, index, isDropped, isFromDeadLetterLane: isDeadLetter } = diversion;
  const period = [facts.timeOf(copy.publication), facts.timeOf(copy.publication, index)] as const;
  const had = (test: (target: LaneTarget) => boolean): boolean =>
    facts.hadTarget({ copy, isDeadLetter }, period, test);
  const lane = isDeadLetter ? "dead-letter lane" : "lane";
  const event = `was published at ${period[0]} and left its ${lane} at ${period[1]} as ${cause}`;
  // The model decides these causes itself, from the log of the topic's group.
  if (cause === "overflow" || cause === "unsuitable" || cause === "discarded") return undefined;
  const isJustified = {
    "target-gone": () => had((target) => target.subscription !== undefined && !target.isOpen),
    forbidden: () => had(({ queue, isOpen }) => queue !== undefined && !isOpen),
    full: () => copy.isKept && !isDropped && wasFull(copy),
    "lost-body": () => false,
    "topic-removed": () => false,
  };
  if (!isJustified[cause]()) return `${event}, which nothing justifies`;
  if (!isDropped || isDeadLetter) return undefined;
  const mayDrop = facts.hadTarget({ copy, isDeadLetter: true }, period, ({ isOpen }) => !isOpen);
  return mayDrop ? undefined : `${event}, and was dropped despite its dead-letter queue`;
}

/** A dead letter has no reason if its courier has not seen feature level 7 yet. */
function checkReasons({ offers }: TopicFacts, copy: Copy): string | undefined {
  const cause = copy.diversions[0]?.cause;
  const words = cause && CAUSE_WORDS[cause];
  const wrong = offers
    .get(idOf(copy))
    ?.find(
      ({ failure, isDeadLetter }) => failure !== "" && !(isDeadLetter && words?.test(failure)),
    );
  return wrong && `has the cause ${cause ?? "none"}, but the failure reason "${wrong.failure}"`;
}

function wasFull({ publication, subscription }: Copy): boolean {
  return publication.topic.publications.some(({ copies }) =>
    copies.some(
      (each) => each.subscription === subscription && each.results.includes("queue-full"),
    ),
  );
}
