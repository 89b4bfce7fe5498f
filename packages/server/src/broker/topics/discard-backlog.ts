/**
 * Drops the copies that wait for a subscription. One command drops a bounded number, so the call repeats it in each
 * partition. Copies that are published meanwhile stay, and so do those of a shipment that may already have arrived.
 */
import { ByteWriter } from "@kqueuey/base";
import { encodeDiscardCopies } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { callEngine, unexpectedReply } from "../calls/engine-call.ts";
import type { SubscriptionTarget } from "../topic-api.ts";
import { type Lanes, lanesOf, readLanes } from "./subscription-backlog.ts";
import { selectedBy, subscriptionNotFound } from "./subscription-settings.ts";
import { type TopicCatalogue, topicNotFound } from "./topic-catalogue.ts";

/** Implements the broker's `discardBacklog`. The name of a queue also selects its subscriptions that are draining. */
export async function discardBacklog(
  catalogue: TopicCatalogue,
  context: CallContext,
  name: string,
  target: SubscriptionTarget,
): Promise<{ readonly discarded: number }> {
  const { subscriptions: view } = await catalogue.current(context);
  const live = view.topic(name);
  const all = view
    .deletedTopics(name)
    .concat(live ?? [])
    .flatMap((topic) =>
      [...topic.draining, ...topic.subscriptions].filter(selectedBy(target)).flatMap((each) => {
        target.rights?.checkChange(each);
        return lanesOf(topic, each);
      }),
    );
  let isFound = live?.subscriptions.some(selectedBy(target)) === true;
  let discarded = 0;
  for (const lanes of all) {
    const before = await readLanes(catalogue.engine, context, lanes);
    if (before === undefined) continue;
    isFound ||= before.waiting > 0;
    await discardUpTo(catalogue, context, lanes, before.nextOutboxNumber);
    // A draining subscription is removed, together with its counters, as soon as it has no copies.
    const after = await readLanes(catalogue.engine, context, lanes);
    discarded += after === undefined ? before.waiting : after.discarded - before.discarded;
  }
  if (isFound) return { discarded };
  throw live === undefined ? topicNotFound(name) : subscriptionNotFound(name, target);
}

/** Each step has its own request id, so a late retry of a finished call ends at the same step and drops nothing. */
async function discardUpTo(
  { engine, ids }: TopicCatalogue,
  context: CallContext,
  { group, queueId, subscription }: Lanes,
  before: number,
): Promise<void> {
  for (let step = 0; ; step++) {
    const writer = new ByteWriter();
    const requestId = ids.make(context, "discardBacklog", `${queueId} ${subscription} ${step}`);
    encodeDiscardCopies(writer, { requestId, queueId, subscription, before });
    const request = { kind: "command", command: writer.take(), caller: context.signal } as const;
    const reply = await callEngine(engine, group, request);
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    if (reply.outcome.kind !== "done" || !reply.outcome.changed) return;
  }
}
