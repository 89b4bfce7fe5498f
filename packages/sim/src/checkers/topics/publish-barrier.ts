/**
 * Checks the reply to a publish while the cluster is calm. It comes after the copies have arrived in all queues that
 * have no maximum length, so the next receive sees them, and no subscriber delays it for long.
 */

import type { Publication } from "../../auditor/topics/topic-model.ts";
import type { Period } from "../calm-periods.ts";
import { tooLate } from "../checker.ts";
import { CATALOGUE_LAG_MS } from "./copy-fate.ts";
import { describeCopy, type TopicCheck, type TopicFacts } from "./topic-facts.ts";

/** No reply waits for a lane that an earlier fault has stalled. The courier has resumed after this much calm. */
const RESUME_MS = 600;
/** This is far more than the commits of a publish take, and less than the wait for a lane that stalls. */
const REPLY_MS_MAX = 1_500;

/** Compares the time of each confirmation with the arrivals of its copies. */
export const publishBarrier: TopicCheck = {
  name: "publish-barrier",
  promise: "a publish is confirmed promptly, and after its copies have reached the healthy queues",
  *check(facts) {
    for (const call of facts.publishes) {
      const { invoked, completed } = call;
      if (completed?.response.kind !== "sent") continue;
      const period = { fromMs: invoked.atMs - RESUME_MS, untilMs: completed.atMs };
      if (!facts.calm.covers(period) || hasInterruptedCreation(facts, period)) continue;
      if (completed.atMs - (completed.attemptAtMs ?? 0) > REPLY_MS_MAX)
        yield tooLate(
          `call ${invoked.call} waited from ${completed.attemptAtMs} to ${completed.atMs}`,
        );
      for (const publication of facts.confirmedBy(call))
        yield* lateCopies(facts, publication, completed.atMs);
    }
  },
};

/** Copies wait for a queue whose name is reserved. If its creator's node has crashed, that lasts until the retry. */
function hasInterruptedCreation({ calls }: TopicFacts, { fromMs, untilMs }: Period): boolean {
  return calls.some(
    ({ invoked, completed }) =>
      invoked.operation.kind === "create" &&
      completed?.attemptAtMs !== invoked.atMs &&
      invoked.atMs <= untilMs &&
      (completed?.atMs ?? untilMs) >= fromMs,
  );
}

function* lateCopies(
  facts: TopicFacts,
  publication: Publication | undefined,
  confirmedMs: number,
): Iterable<string> {
  for (const copy of publication?.copies ?? []) {
    const [arrival] = facts.arrivalsOf(copy);
    if (arrival === undefined || arrival.atMs <= confirmedMs) continue;
    if (arrival.message.queue.wasBounded || arrival.isDeadLetter) continue;
    // The reply does not wait for a kept copy whose queue is missing or forbids it.
    const period = [facts.timeOf(copy.publication) - CATALOGUE_LAG_MS, confirmedMs] as const;
    const lane = { copy, isDeadLetter: false };
    if (copy.isKept && facts.hadTarget(lane, period, ({ isOpen }) => !isOpen)) continue;
    yield `${describeCopy(copy)} was confirmed at ${confirmedMs}, but arrived at ${arrival.atMs}`;
  }
}
