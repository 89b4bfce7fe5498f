/**
 * Checks that each copy reaches its queue with the delay, priority, time to live and cost that its publisher gave it,
 * and is not delivered early in true time. `job-state` and `responses` check what the queue does with these options.
 */
import type { NewMessage } from "../../history/event.ts";
import { earliestDelivery } from "../delays.ts";
import { describeCopy, idOf, type TopicCheck, type TopicFacts } from "./topic-facts.ts";

/** A message, and when a client first tried to publish it. */
interface Requested extends NewMessage {
  readonly atMs: number;
}

/** Compares the publishes and follow-up messages in the history with the shipments and the deliveries. */
export const copyOptions: TopicCheck = {
  name: "copy-options",
  promise: "each copy has the delay, priority, time to live and cost of its publish",
  *check(facts) {
    const requested = requestedIn(facts);
    const deliveries = facts.calls.flatMap(({ completed }) =>
      completed?.response.kind === "granted"
        ? completed.response.messages.map(({ messageId }) => ({ messageId, atMs: completed.atMs }))
        : [],
    );
    for (const copy of facts.copies) {
      const id = idOf(copy);
      const wanted = requested.get(copy.publication.body ?? "");
      const offer = facts.offers.get(id)?.find(({ result }) => result === "stored");
      if (wanted === undefined || offer === undefined) continue;
      const kept = offer.isDeadLetter ? { ...wanted, delayMs: undefined, ttlMs: 0 } : wanted;
      if (describe(offer.options) !== describe(kept))
        yield `${describeCopy(copy)} arrived with ${describe(offer.options)} instead of ${describe(kept)}`;
      const dueMs = earliestDelivery(wanted.atMs, kept.delayMs ?? 0);
      const early = deliveries.find(({ messageId, atMs }) => messageId === id && atMs < dueMs);
      if (early !== undefined)
        yield `${describeCopy(copy)} was published at ${wanted.atMs} with a delay of ${kept.delayMs} ms, but delivered at ${early.atMs}`;
    }
  },
};

function requestedIn({ calls }: TopicFacts): Map<string, Requested> {
  const requested = new Map<string, Requested>();
  for (const { operation, atMs } of calls.map(({ invoked }) => invoked).reverse()) {
    const followUps = operation.kind === "job" ? operation.published : undefined;
    for (const message of operation.kind === "send" ? operation.messages : (followUps ?? []))
      requested.set(message.body, { atMs, ...message });
  }
  return requested;
}

function describe(options: {
  readonly delayMs?: number | undefined;
  readonly priority?: string;
  readonly ttlMs?: number;
  readonly cost?: number | undefined;
}): string {
  const { delayMs = "none", priority = "normal", ttlMs = 0, cost = 1 } = options;
  return `(delay ${delayMs}, priority ${priority}, time to live ${ttlMs}, cost ${cost})`;
}
