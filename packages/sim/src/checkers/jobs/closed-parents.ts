/**
 * Checks that a closed parent is never released or delivered, not even by force, and that it accepts no claim. A parent
 * counts as closed if the log or a response says so, and the log and the responses must agree.
 */
import { isSameParent } from "../../auditor/jobs/fan-in-model.ts";
import type { Address } from "../../history/event.ts";
import type { Call } from "../../history/history.ts";
import { answeredClaims } from "./claimed-places.ts";
import type { JobCheck } from "./job-facts.ts";
import { type Located, locateParents, observedRelease } from "./located-parents.ts";

/** The response for one parent in a request to close parents, and the true time of that response. */
interface Answer {
  readonly address: Address;
  readonly isClosed: boolean;
  readonly atMs: number;
}

/** Compares the answers to closings with the model, and with what became of their parents. */
export const closedParents: JobCheck = {
  name: "closed-parents",
  promise: "a closed parent never runs, and gets no further place",
  *check({ queues, calls }) {
    const [answers, claims] = [calls.flatMap(answersOf), answeredClaims(calls)];
    const delivered = new Set(
      queues.flatMap(({ deliveries }) => deliveries.map(({ messageId }) => messageId)),
    );
    for (const located of locateParents(queues)) {
      const { parent, home, address } = located;
      for (const answer of answers.filter((each) => isSameParent(each.address, address))) {
        if (!isPossible(answer, located))
          yield `a response wrongly reported that ${parent.body} ${answer.isClosed ? "is closed" : "no longer waits"}`;
      }
      if (parent.closedAt === undefined) continue;
      const closed = `${parent.body} was closed at index ${parent.closedAt}`;
      const release = observedRelease(located);
      if (release !== undefined) yield `${closed}, but released at index ${release}`;
      if (delivered.has(parent.id)) yield `${closed}, but delivered`;
      const closedAtMs = home.log.timeOf(parent.closedAt);
      for (const { parent: target, place, fromMs } of claims) {
        if (place !== undefined && closedAtMs < fromMs && isSameParent(target, address))
          yield `${closed}, but a later claim got place ${place.index}`;
      }
    }
  },
};

function answersOf({ invoked: { operation }, completed }: Call): Answer[] {
  if (operation.kind !== "job" || completed?.response.kind !== "job") return [];
  const { response, atMs } = completed;
  const { closes = [] } = operation;
  return closes.map((address, at) => ({
    address,
    isClosed: response.isClosed?.[at] === true,
    atMs,
  }));
}

function isPossible({ isClosed, atMs }: Answer, { parent, home }: Located): boolean {
  const index = isClosed ? parent.closedAt : parent.end?.index;
  return index !== undefined && home.log.timeOf(index) <= atMs;
}
