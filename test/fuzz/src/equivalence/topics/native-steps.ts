/** The steps of topic programs that call TopicService. Each keeps the caller's ledger up to date. */
import { strictEqual } from "node:assert";
import { must } from "@kqueuey/base";
import { isFifoQueueName } from "@kqueuey/contract";
import type { Caller } from "../caller.ts";
import { REFERENCE } from "../layouts.ts";
import { callText, type Step, shrinkable, simplerLists, step, withoutOneOption } from "../step.ts";
import { type Route, SOURCE } from "./draws.ts";
import { FILTERS, messageOf, type Publication, type Settings } from "./publications.ts";
import { awaitBacklogs, awaitTimers } from "./subscribers.ts";

/** A step that creates a topic that can be partitioned. */
export function createTopic(topic: string): Step {
  const attributes = isFifoQueueName(topic)
    ? ({ deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const)
    : {};
  const run = ({ client }: Caller) => client.createTopic(topic, { attributes });
  return step(callText("createTopic", topic), run, ({ created }) => created);
}

/** A step that deletes a topic. */
export function deleteTopic(topic: string): Step {
  return step(callText("deleteTopic", topic), async (caller) => {
    await caller.client.deleteTopic(topic);
    caller.copies.unsubscribe(topic);
    await awaitBacklogs(caller);
  });
}

/** A step that changes the partitions of a topic. The other layouts make the rest of the same change. */
export function repartitionTopic(topic: string, partitions: number): Step {
  return step(callText("repartitionTopic", topic, partitions), ({ client, deployment }) =>
    client.updateTopic(topic, {
      attributes: {
        ...(isFifoQueueName(topic) && { deduplicationScope: "messageGroup" }),
        ...(deployment.layout.hasPartitions && { partitions }),
      },
    }),
  );
}

/** A step that creates or replaces a subscription. */
export function subscribe({ topic, queue }: Route, given: Settings): Step {
  return shrinkable(given, withoutOneOption, (settings) =>
    step(callText("subscribe", topic, queue, settings), async ({ client, copies }) => {
      const named = settings.filter && FILTERS[settings.filter];
      const options = { ...settings, filter: named?.filter, filterScope: named?.filterScope };
      const result = await client.topic(topic).subscribe(queue, options);
      copies.subscribe(topic, queue, settings, true);
      return result;
    }),
  );
}

/** A step that ends a subscription. */
export function unsubscribe({ topic, queue }: Route): Step {
  const run = async (caller: Caller) => {
    const result = await caller.client.topic(topic).unsubscribe(queue);
    caller.copies.unsubscribe(topic, queue);
    await awaitBacklogs(caller);
    return result;
  };
  return step(callText("unsubscribe", topic, queue), run, ({ changed }) => changed);
}

/** A step that discards the backlog of a subscription. */
export function discardBacklog({ topic, queue }: Route): Step {
  const run = async ({ client, copies, deployment }: Caller) => {
    const { discarded } = await client.topic(topic).discardBacklog(queue);
    const expected = copies.discard(topic, queue);
    if (deployment.layout === REFERENCE) strictEqual(discarded, expected);
    return discarded;
  };
  return step(callText("discardBacklog", topic, queue), run, (discarded) => discarded > 0);
}

/** A step that publishes a batch. */
export function publish(topic: string, batch: readonly Publication[]): Step {
  return shrinkable(batch, simplerLists, (publications) => {
    const run = async (caller: Caller) => {
      const result = await caller.client
        .topic(topic)
        .publishBatch(publications.map(messageOf), { ids: true, failures: "return" });
      for (const [at, publication] of publications.entries())
        recordPublish(caller, topic, publication, result.ids?.[at]?.messageId);
      return { queues: await awaitTimers(caller, publications), ...result };
    };
    return step(callText("publish", topic, ...publications), run, ({ sent }) => sent > 0);
  });
}

/** Records a publish if it returned an id. */
export function recordPublish(
  caller: Caller,
  topic: string,
  publication: Publication,
  messageId: string | undefined,
): void {
  if (messageId === undefined) return;
  caller.learn(publication.label, topic, messageId);
  caller.copies.publish(topic, publication, messageId);
}

/** A step that acknowledges a new message with follow-up messages for a topic. */
export function publishAsFollowUp(topic: string, batch: readonly Publication[]): Step {
  return shrinkable(batch, simplerLists, (publications) =>
    step(callText("publishAsFollowUp", topic, ...publications), async (caller) => {
      const source = caller.queue(SOURCE);
      await source.send("job");
      const [job] = await caller.receive(SOURCE, { visibilityTimeoutMs: 3_600_000 });
      const followUps = publications.map((each) => ({ topic, message: messageOf(each) }));
      const isEffective = await source.complete(must(job, "the job"), { publish: followUps });
      for (const publication of publications) caller.copies.publish(topic, publication);
      return { isEffective, queues: await awaitTimers(caller, publications) };
    }),
  );
}

/** A step that describes a topic. */
export function describeTopic(topic: string): Step {
  return withTopicCounts(callText("describeTopic", topic), ({ client }) =>
    client.describeTopic(topic),
  );
}

/** A step that reads the counts of topics. During a failover, a description omits them instead of failing. */
export function withTopicCounts(text: string, read: (caller: Caller) => Promise<object>): Step {
  return step(text, async (caller) => {
    await caller.deployment.avoidFailures();
    return read(caller);
  });
}
