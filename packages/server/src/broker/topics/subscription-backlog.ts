/** Reads the copies that wait for a subscription, with a linearizable read of each partition of its topic. */
import { isFifoQueueName, KQueueyError } from "@kqueuey/contract";
import type { Subscription, TopicEntry } from "@kqueuey/queue";
import type { NodeEngine, TopicRow } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { callEngine, unexpectedReply } from "../calls/engine-call.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import type { TopicCatalogue } from "./topic-catalogue.ts";

/** The lanes of one subscription in one partition. */
export interface Lanes extends Holder {
  readonly subscription: number;
}

/** Returns the lanes of a subscription in every partition of its topic. */
export function lanesOf({ entry }: TopicEntry, { id }: Subscription): readonly Lanes[] {
  return holdersOf(entry).map(({ group, queueId }) => ({ group, queueId, subscription: id }));
}

/** Returns the counters of these lanes, or undefined if the partition has none. */
export async function readLanes(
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

/**
 * Refuses a new subscription of a FIFO queue while a deleted topic of the same name still has copies for that queue.
 * The two topics may be in different Raft groups, so new copies could overtake the waiting ones.
 */
export async function checkDeletedTopicsHaveDrained(
  catalogue: TopicCatalogue,
  context: CallContext,
  name: string,
  queue: string,
): Promise<void> {
  if (!isFifoQueueName(queue)) return;
  const all = catalogue.local.subscriptions
    .deletedTopics(name)
    .flatMap((topic) =>
      topic.draining.filter((each) => each.queue === queue).flatMap((each) => lanesOf(topic, each)),
    );
  for (const lanes of all) {
    const row = await readLanes(catalogue.engine, context, lanes);
    if (row === undefined || row.waiting === 0) continue;
    const text = `the deleted topic ${name} still has messages for the FIFO queue ${queue}, and new messages would overtake them: let the queue take them, or delete them with "kqueuey topic discard ${name} ${queue}", and then subscribe again`;
    throw new KQueueyError("UNSAFE", text);
  }
}
