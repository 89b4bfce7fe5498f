/** The reference implementation of the lanes of a subscription: how copies enter them, pass between them and leave. */
import type { Cause, Copy, Publication, Result } from "./topic-model.ts";

/** Makes a publication's copy for one subscription, and puts it in the first lane that does not overflow. */
export function addCopy(publication: Publication, match: Publication["matches"][number]): void {
  const { topic, index } = publication;
  const copy: Copy = {
    publication,
    subscription: match.id,
    isKept: match.isKept,
    sequence: 0,
    lane: match.id,
    state: "waiting",
    leftAt: Number.POSITIVE_INFINITY,
    results: [],
    diversions: [],
  };
  publication.copies.push(copy);
  if (!copy.isKept && topic.overflows(match.id))
    divert([copy], "overflow", match.hasDeadLetterQueue, index);
  else topic.waiting.add(copy);
  if (copy.state === "dropped") return;
  copy.sequence = topic.queue.nextSequence;
  topic.queue.nextSequence += 1;
}

/** Acts on the results of a shipment. A lane is full if its queue has refused any of these copies for lack of room. */
export function settleCopies(results: ReadonlyMap<Copy, Result>, index: number): void {
  const withResult = (wanted: Result): Copy[] =>
    [...results.keys()].filter((copy) => results.get(copy) === wanted);
  for (const [copy, result] of results) {
    copy.results.push(result);
    copy.state = "waiting";
  }
  for (const copy of withResult("stored")) {
    end(copy, copy.lane === copy.subscription ? "delivered" : "dead-lettered", index);
    copy.publication.topic.fullLanes.delete(copy.lane);
  }
  for (const { publication, lane } of withResult("queue-full"))
    publication.topic.fullLanes.add(lane);
  divert(withResult("unsuitable"), "unsuitable", true, index);
}

/** Takes copies out of their lanes, and then drops them or, with `deadLetters`, passes them to their dead-letter lanes. */
export function divert(
  copies: readonly Copy[],
  cause: Cause,
  deadLetters: boolean,
  index: number,
): void {
  for (const copy of copies) leaveLane(copy);
  for (const copy of copies) {
    const { topic } = copy.publication;
    const isFromDeadLetterLane = copy.lane !== copy.subscription;
    const isDropped = isFromDeadLetterLane || !deadLetters;
    copy.diversions.push({ cause, index, isFromDeadLetterLane, isDropped });
    if (isDropped) {
      end(copy, "dropped", index);
      continue;
    }
    copy.lane += 1;
    if (!copy.isKept && topic.overflows(copy.lane)) divert([copy], "overflow", false, index);
    else topic.waiting.add(copy);
  }
}

function end(copy: Copy, state: Copy["state"], index: number): void {
  leaveLane(copy);
  copy.state = state;
  copy.leftAt = index;
}

function leaveLane(copy: Copy): void {
  const { topic } = copy.publication;
  topic.waiting.delete(copy);
  if (topic.lane(copy.lane).length === 0) topic.fullLanes.delete(copy.lane);
}
