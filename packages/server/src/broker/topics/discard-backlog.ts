/**
 * Drops the copies that wait for a subscription. One command drops a bounded number, so the call repeats it in each
 * partition. Copies that are published meanwhile stay, and so do those of a shipment that may already have arrived.
 */
import { ByteWriter } from "@kqueuey/base";
import { encodeDiscardCopies, NO_REQUEST_ID } from "@kqueuey/queue";
import type { NodeEngine, TopicRow } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { callEngine, unexpectedReply } from "../engine-call.ts";
import { type Holder, holdersOf } from "../partitions.ts";
import type { SubscriptionTarget } from "../topic-api.ts";
import { describeSubscription, selectedBy, subscriptionNotFound } from "./subscription-settings.ts";
import { type TopicCatalogue, topicNotFound } from "./topic-catalogue.ts";

/** The lanes of one subscription in one partition. */
interface Lanes extends Holder {
  readonly subscription: number;
}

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
        target.rights?.checkChange(describeSubscription(name, each));
        return holdersOf(topic.entry).map(({ group, queueId }) => ({
          group,
          queueId,
          subscription: each.id,
        }));
      }),
    );
  let isFound = live?.subscriptions.some(selectedBy(target)) === true;
  let discarded = 0;
  for (const lanes of all) {
    const before = await readLanes(catalogue.engine, context, lanes);
    if (before === undefined || before.waiting === 0) continue;
    isFound = true;
    await discardUpTo(catalogue.engine, context, lanes, before.nextOutboxNumber);
    // A draining subscription is removed, together with its counters, as soon as it has no copies.
    const after = await readLanes(catalogue.engine, context, lanes);
    discarded += after === undefined ? before.waiting : after.discarded - before.discarded;
  }
  if (isFound) return { discarded };
  throw live === undefined ? topicNotFound(name) : subscriptionNotFound(name, target);
}

async function readLanes(
  engine: NodeEngine,
  { signal: caller }: CallContext,
  { group, queueId, subscription }: Lanes,
): Promise<(TopicRow & { readonly nextOutboxNumber: number }) | undefined> {
  const selections = [{ queueId, subscriptions: [subscription] }];
  const query = { kind: "topics", selections } as const;
  const reply = await callEngine(engine, group, { kind: "inspect", query, caller });
  if (reply.kind !== "inspected" || reply.result.kind !== "topics") throw unexpectedReply(reply);
  const [report] = reply.result.reports;
  const row = report?.rows.find(({ id }) => id === subscription);
  return report && row && { nextOutboxNumber: report.nextOutboxNumber, ...row };
}

/** The command needs no request id, because a repeat can only drop copies that were waiting when the call began. */
async function discardUpTo(
  engine: NodeEngine,
  { signal: caller }: CallContext,
  { group, queueId, subscription }: Lanes,
  before: number,
): Promise<void> {
  const writer = new ByteWriter();
  encodeDiscardCopies(writer, { requestId: NO_REQUEST_ID, queueId, subscription, before });
  const command = writer.take();
  for (let hasMore = true; hasMore; ) {
    const reply = await callEngine(engine, group, { kind: "command", command, caller });
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    hasMore = reply.outcome.kind === "done" && reply.outcome.changed;
  }
}
