/** The calls that manage topics and subscriptions. Each validates its arguments and uses the generated codec. */

import {
  isRecord,
  KQueueyError,
  PARTITIONS_ATTRIBUTE,
  type RpcRequestInit,
  type RpcResponse,
  TOPIC_PAGE_SIZE,
} from "@kqueuey/contract";
import type { Admin } from "../admin/admin.ts";
import type {
  CreateTopicOptions,
  ListSubscriptionsOptions,
  ListTopicsOptions,
  SubscribeOptions,
  SubscriptionPage,
  TopicAttributes,
  TopicDescription,
  TopicHandle,
  TopicPage,
  UpdateTopicOptions,
} from "../api/topic-types.ts";
import type { CallOptions } from "../api/types.ts";
import { knownOutcome } from "../rpc/known-outcome.ts";
import type { ProtobufMethod } from "../rpc/protobuf-call.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import {
  CALL_RULES,
  checkedLater,
  checkOptions,
  checkQueueName,
  checkTopicName,
  integerInRange,
  invalidValue,
  isString,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";
import { jsonOf } from "../validation/lossless-json.ts";
import { rejectOpaqueObject } from "../validation/unknown-options.ts";
import { subscriptionOf, topicDescriptionOf, topicSummaryOf } from "./descriptions.ts";

const ATTRIBUTES: RulesOf<TopicAttributes> = {
  partitions: integerInRange(PARTITIONS_ATTRIBUTE.range),
  contentBasedDeduplication: oneOf(true, false),
  deduplicationScope: oneOf("topic", "messageGroup"),
};
const TOPIC: RulesOf<UpdateTopicOptions> = {
  attributes: (value) => (isRecord(value) ? undefined : "an object, such as { partitions: 4 }"),
  tags: (value) => (isRecord(value) ? undefined : 'an object, such as { team: "shop" }'),
  ...CALL_RULES,
};
const SUBSCRIBE: RulesOf<SubscribeOptions> = {
  filter: (value) =>
    typeof value === "string" || isRecord(value)
      ? undefined
      : 'an object that lists the accepted values, such as { country: ["DE", "FR"] }',
  filterScope: oneOf("body", "attributes"),
  deadLetterQueue: checkedLater,
  envelope: oneOf(true, false),
  ...CALL_RULES,
};
const PAGE = { ...CALL_RULES, after: isString, limit: integerInRange(TOPIC_PAGE_SIZE) };
const LIST_TOPICS: RulesOf<ListTopicsOptions> = {
  ...PAGE,
  prefix: isString,
  manageable: oneOf(true, false),
};
const LIST_SUBSCRIPTIONS: RulesOf<ListSubscriptionsOptions> = {
  ...PAGE,
  topic: isString,
  queue: isString,
};

/** Implements the management calls of the client and of its topic handles. */
export class TopicAdmin {
  readonly #admin: Admin;
  readonly #ids: RequestIds;

  constructor(admin: Admin, ids: RequestIds) {
    this.#admin = admin;
    this.#ids = ids;
  }

  async create(topic: string, given: CreateTopicOptions): Promise<{ created: boolean }> {
    const options = checkOptions("createTopic", given, TOPIC);
    const { attributes, tags } = changesOf(options);
    const request = { attributes, tags, ...this.#head(topic) };
    const { created } = await this.#call("createTopic", request, options);
    return { created };
  }

  async describe(topic: string, given: CallOptions): Promise<TopicDescription> {
    const options = checkOptions("describeTopic", given, CALL_RULES);
    const request = { topic: checkTopicName(topic) };
    return topicDescriptionOf(await this.#call("describeTopic", request, options));
  }

  async list(given: ListTopicsOptions): Promise<TopicPage> {
    const options = checkOptions("listTopics", given, LIST_TOPICS);
    const { prefix = "", after = "", limit = 0, manageable = false } = options;
    const { topics, nextAfter } = await this.#call(
      "listTopics",
      { prefix, after, limit, manageable },
      options,
    );
    return { topics: topics.map(topicSummaryOf), nextAfter };
  }

  async update(topic: string, given: UpdateTopicOptions): Promise<void> {
    const options = checkOptions("updateTopic", given, TOPIC);
    await this.#call("updateTopic", { ...changesOf(options), ...this.#head(topic) }, options);
  }

  async delete(topic: string, given: CallOptions): Promise<void> {
    const options = checkOptions("deleteTopic", given, CALL_RULES);
    await this.#call("deleteTopic", this.#head(topic), options);
  }

  async subscribe(
    topic: string,
    queue: unknown,
    given: SubscribeOptions,
  ): ReturnType<TopicHandle["subscribe"]> {
    const options = checkOptions("subscribe", given, SUBSCRIBE);
    const { filter = "", filterScope = "body", deadLetterQueue, envelope = false } = options;
    const request = {
      queue: queueNameOf(queue),
      filter: typeof filter === "string" ? filter : jsonOf(filter, "the filter"),
      filterScope,
      deadLetterQueue: deadLetterQueue === undefined ? "" : queueNameOf(deadLetterQueue),
      envelope,
      ...this.#head(topic),
    };
    const { outcome } = await this.#call("subscribe", request, options);
    return { outcome: knownOutcome(outcome, ["created", "updated", "unchanged"]) };
  }

  async unsubscribe(
    topic: string,
    queue: unknown,
    given: CallOptions,
  ): Promise<{ changed: boolean }> {
    const options = checkOptions("unsubscribe", given, CALL_RULES);
    const request = { queue: queueNameOf(queue), ...this.#head(topic) };
    const { changed } = await this.#call("unsubscribe", request, options);
    return { changed };
  }

  async discardBacklog(
    topic: string,
    queue: unknown,
    given: CallOptions,
  ): Promise<{ discarded: number }> {
    const options = checkOptions("discardBacklog", given, CALL_RULES);
    const request = { queue: queueNameOf(queue), ...this.#head(topic) };
    const { discarded } = await this.#call("discardBacklog", request, options);
    return { discarded: Number(discarded) };
  }

  async listSubscriptions(given: ListSubscriptionsOptions): Promise<SubscriptionPage> {
    const options = checkOptions("listSubscriptions", given, LIST_SUBSCRIPTIONS);
    const { topic = "", queue = "", after = "", limit = 0 } = options;
    const page = await this.#call("listSubscriptions", { topic, queue, after, limit }, options);
    return { subscriptions: page.subscriptions.map(subscriptionOf), nextAfter: page.nextAfter };
  }

  /** Returns the number of partitions. The call succeeds while one of them is unavailable. */
  async partitionsOf(topic: string): Promise<number | undefined> {
    const response = await this.#call("describeTopic", { topic, omitCounts: true }, {});
    return response.topic?.attributes?.partitions;
  }

  #head(topic: string): { readonly topic: string; readonly requestId: string } {
    return { topic: checkTopicName(topic), requestId: this.#ids.next() };
  }

  /** The cluster's metadata holds the subscriptions, so no call is routed by the queue that it names. */
  #call<M extends ProtobufMethod>(
    method: M,
    request: RpcRequestInit<M>,
    options: CallOptions,
  ): Promise<RpcResponse<M>> {
    return this.#admin.exchange(method, request, options, { queue: "" });
  }
}

function changesOf({ attributes = {}, tags = {} }: UpdateTopicOptions) {
  rejectOpaqueObject("tags", tags, "INVALID_ARGUMENT");
  const kept: [string, string][] = [];
  const removeTags: string[] = [];
  for (const [name, value] of Object.entries(tags)) {
    if (value === null) removeTags.push(name);
    else if (typeof value === "string") kept.push([name, value]);
    else throw invalidValue(`tags.${name}`, value, "a string");
  }
  return {
    attributes: checkOptions("attributes", attributes, ATTRIBUTES),
    tags: Object.fromEntries(kept),
    removeTags,
  };
}

function queueNameOf(queue: unknown): string {
  if (isRecord(queue) && "publish" in queue) {
    throw new KQueueyError("INVALID_ARGUMENT", "only a queue can be subscribed, not another topic");
  }
  return checkQueueName(isRecord(queue) && "name" in queue ? queue["name"] : queue);
}
