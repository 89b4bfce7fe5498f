/** Assembles the part of `Broker` that manages topics and subscriptions. */
import type { Broker } from "../broker.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { groupsForNewQueue } from "../partitions/new-queue-groups.ts";
import type { TopicApi } from "../topic-api.ts";
import { discardBacklog } from "./discard-backlog.ts";
import { SubscriptionAdmin } from "./subscription-admin.ts";
import { TopicAdmin } from "./topic-admin.ts";
import { TopicCatalogue } from "./topic-catalogue.ts";
import { type TopicDeps, TopicReader } from "./topic-reader.ts";

/** Creates the management operations. They do not check permissions, apart from the rights in their arguments. */
export function createTopicOperations(calls: QueueCalls, deps: TopicDeps): TopicApi {
  const catalogue = new TopicCatalogue(calls);
  const topics = new TopicAdmin(catalogue, () => groupsForNewQueue(calls.engine, calls.host));
  const subscriptions = new SubscriptionAdmin(catalogue);
  const reader = new TopicReader(catalogue, deps);
  return {
    createTopic: (...args) => topics.createTopic(...args),
    setTopicAttributes: (...args) => topics.setTopicAttributes(...args),
    replaceTopicText: (...args) => topics.replaceTopicText(...args),
    deleteTopic: (...args) => topics.deleteTopic(...args),
    subscribe: (...args) => subscriptions.subscribe(...args),
    changeSubscription: (...args) => subscriptions.changeSubscription(...args),
    unsubscribe: (...args) => subscriptions.unsubscribe(...args),
    discardBacklog: (...args) => discardBacklog(catalogue, ...args),
    describeTopic: (...args) => reader.describeTopic(...args),
    listTopics: (...args) => reader.listTopics(...args),
    describeSubscription: (...args) => reader.describeSubscription(...args),
    listTopicSubscriptions: (...args) => reader.listTopicSubscriptions(...args),
    listSubscriptions: (...args) => reader.listSubscriptions(...args),
  };
}

/** Extends the description of a queue by its subscriptions and by the copies that wait for it. */
export function withSubscribedTopics(
  describeQueue: Broker["describeQueue"],
  calls: QueueCalls,
  deps: TopicDeps,
): Broker["describeQueue"] {
  const reader = new TopicReader(new TopicCatalogue(calls), deps);
  return async (context, name, options) => {
    // The topics are read first, so a copy that arrives in between is counted twice rather than not at all.
    const topics = options?.omitCounts === true ? undefined : await reader.subscribedTopics(name);
    const description = await describeQueue(context, name, options);
    return topics === undefined ? description : { topics, ...description };
  };
}
