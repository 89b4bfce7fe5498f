/**
 * Checks the places that claims add to a parent, mostly from the responses that clients have received:
 *
 * - A fingerprint always gets the same place, and no other fingerprint or child of the original send has that place.
 * - A claim reports its place as failed or done only if a holder has ended in that way.
 * - No parent is released while a claimed place is pending, unless it was forced.
 * - Every answer, including a refusal, is one that the model gave to that fingerprint during the call.
 */
import { isSameParent } from "../../auditor/jobs/fan-in-model.ts";
import type { Address, ClaimOutcome } from "../../history/event.ts";
import type { Call } from "../../history/history.ts";
import type { JobCheck, JobQueue } from "./job-facts.ts";
import { endedBy, type Located, locateParents, observedRelease } from "./located-parents.ts";

/** A claim whose answer has reached its client. The times are true times. */
export interface AnsweredClaim extends ClaimOutcome {
  readonly parent: Address;
  readonly fingerprint: string;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Compares the answers to claims with each other, with the releases of their parents and with the model. */
export const claimedPlaces: JobCheck = {
  name: "claimed-places",
  promise: "each fingerprint keeps a place of its own, and the parent waits for that place",
  *check({ queues, calls }) {
    const claims = answeredClaims(calls);
    for (const located of claims.length > 0 ? locateParents(queues) : []) {
      const own = claims.filter(({ parent }) => isSameParent(parent, located.address));
      if (own.length === 0) continue;
      const problems = [
        ...checkIndexes(own, located),
        ...checkEndings(own, located, queues),
        ...checkAnswers(own, located),
      ];
      for (const what of problems) yield `${located.parent.body} ${what}`;
    }
  },
};

/** Returns the claims of a history that have an answer. */
export function answeredClaims(calls: readonly Call[]): AnsweredClaim[] {
  return calls.flatMap(({ invoked: { operation, atMs }, completed }) => {
    if (operation.kind !== "job" || completed?.response.kind !== "job") return [];
    const [{ claim }, { claimed }] = [operation, completed.response];
    if (claim === undefined || claimed === undefined) return [];
    return { ...claim, ...claimed, fromMs: atMs, untilMs: completed.atMs };
  });
}

function* checkIndexes(claims: readonly AnsweredClaim[], { parent }: Located): Iterable<string> {
  const indexes = new Map<string, number>();
  const owners = new Map<number, string>();
  for (const { fingerprint, place } of claims) {
    if (place === undefined) continue;
    const { index } = place;
    const earlier = indexes.get(fingerprint) ?? index;
    const owner = index < parent.sentTotal ? "a child" : (owners.get(index) ?? fingerprint);
    if (earlier !== index) yield `gave the places ${earlier} and ${index} to ${fingerprint}`;
    if (owner !== fingerprint) yield `gave place ${index} to both ${owner} and ${fingerprint}`;
    indexes.set(fingerprint, index);
    owners.set(index, fingerprint);
  }
}

function* checkEndings(
  claims: readonly AnsweredClaim[],
  located: Located,
  queues: readonly JobQueue[],
): Iterable<string> {
  const { parent, home } = located;
  const release = parent.end?.how === "forced" ? undefined : observedRelease(located);
  const atRelease =
    release === undefined ? undefined : endedBy(home.log.timeOf(release), located, queues);
  for (const { place, untilMs } of claims) {
    if (place === undefined) continue;
    const { index, state } = place;
    if (state !== "pending" && !endedBy(untilMs, located, queues).hasReached(index, state))
      yield `answered that place ${index} was ${state}, but no holder had ended in that way`;
    if (atRelease?.hasReached(index, parent.allowsFailures ? "failed" : "done") === false)
      yield `was released at index ${release}, when its claimed place ${index} was ${atRelease.stateOf(index)}`;
  }
}

function* checkAnswers(
  claims: readonly AnsweredClaim[],
  { parent, home }: Located,
): Iterable<string> {
  for (const claim of claims) {
    const during = parent.claims
      .filter(({ fingerprint, index }) => {
        const atMs = home.log.timeOf(index);
        return fingerprint === claim.fingerprint && claim.fromMs <= atMs && atMs <= claim.untilMs;
      })
      .map(({ outcome }) => describe(outcome));
    // The model does not record the claims that arrive after the parent's queue was deleted.
    const isForgotten = home.model.isDeleted && claim.result === "not-waiting";
    if (isForgotten && home.log.timeOf(parent.end?.index ?? 0) <= claim.untilMs) continue;
    if (!during.includes(describe(claim)))
      yield `answered "${describe(claim)}" to ${claim.fingerprint}, but the log has [${during.join("; ")}]`;
  }
}

function describe({ result, place }: ClaimOutcome): string {
  return place === undefined ? result : `${result} the ${place.state} place ${place.index}`;
}
