/**
 * Creates, changes and deletes topics. Applications create their topics at every start, and some before every publish,
 * so a call that changes nothing only reads.
 */
import type { GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { QueueId, RequestId, SetQueueCommand, TopicEntry } from "@kqueuey/queue";
import {
  encodeCreateQueue,
  encodeDeleteTopic,
  encodePartitionQueue,
  encodeReserveQueue,
  encodeSetQueue,
  GENERATION_MAX,
  GENERATIONS_MAX,
  NO_REQUEST_ID,
  SUBSCRIPTION_LIMITS,
  storedTopicName,
} from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { contentOfValues } from "../calls/request-ids.ts";
import type { TopicApi, TopicChanges } from "../topic-api.ts";
import { type TopicCatalogue, topicNotFound, topicRejection } from "./topic-catalogue.ts";
import {
  attributesOf,
  changedExtra,
  changedTexts,
  checkEqualTopic,
  checkScope,
  checkTopicChanges,
  creationOf,
  textChangesBetween,
} from "./topic-settings.ts";

/** Implements the broker's operations that change a topic. */
export class TopicAdmin {
  readonly #catalogue: TopicCatalogue;
  readonly #dataGroups: () => Promise<readonly GroupId[]>;

  /** `dataGroups` resolves with the groups that may get a new topic or partition. */
  constructor(catalogue: TopicCatalogue, dataGroups: () => Promise<readonly GroupId[]>) {
    this.#catalogue = catalogue;
    this.#dataGroups = dataGroups;
  }

  async createTopic(
    context: CallContext,
    name: string,
    { mustExist, ...changes }: Parameters<TopicApi["createTopic"]>[2],
  ): Promise<{ readonly created: boolean }> {
    const catalogue = this.#catalogue;
    checkTopicChanges(name, changes);
    const existing = (await catalogue.current(context)).subscriptions.topic(name);
    const requestId = this.#requestId(context, "createTopic", name, changes);
    if (existing !== undefined && !catalogue.ids.isRetry(requestId)) {
      checkEqualTopic(existing, changes);
      return { created: false };
    }
    if (mustExist === true) throw topicNotFound(name);
    const { queueId, created } = await this.#reserve(context, name, changes, requestId);
    await this.#completeCreation(context, name, queueId);
    const topic = catalogue.local.subscriptions.topicById(queueId);
    if (!created && topic !== undefined) checkEqualTopic(topic, changes);
    return { created };
  }

  async #reserve(
    context: CallContext,
    name: string,
    changes: TopicChanges,
    requestId: RequestId,
  ): Promise<{ readonly queueId: QueueId; readonly created: boolean }> {
    const catalogue = this.#catalogue;
    const command = {
      requestId,
      name: storedTopicName(name),
      group: METADATA_GROUP,
      partitions: changes.partitions === 1 ? undefined : changes.partitions,
      ...creationOf(name, changes),
      candidates: await this.#candidates(),
    };
    await catalogue.confirmDeletions(context, name);
    const outcome = await catalogue.propose(context, (to) => encodeReserveQueue(to, command));
    if (outcome.kind === "reserved") return outcome;
    const reason = outcome.kind === "rejected" ? outcome.reason : "malformed";
    if (reason !== "limit-reached") throw topicRejection(reason, name);
    const text = `the cluster has reached its limit of ${SUBSCRIPTION_LIMITS.topics} topics: delete some first`;
    throw new KQueueyError("LIMIT_REACHED", text, { details: { limit: "topics" } });
  }

  /** Concurrent callers all use the settings of the reservation, so the caller that made it decides. */
  async #completeCreation(context: CallContext, topic: string, queueId: QueueId): Promise<void> {
    const entry = this.#catalogue.local.catalogueEntry(queueId);
    if (entry?.creation === undefined) return;
    const { name, placement, creation } = entry;
    const command = { requestId: NO_REQUEST_ID, queueId, name, placement, ...creation };
    const outcome = await this.#catalogue.propose(context, (to) => encodeCreateQueue(to, command));
    if (outcome.kind === "rejected" && outcome.reason !== "queue-deleted")
      throw topicRejection(outcome.reason, topic);
  }

  async setTopicAttributes(
    context: CallContext,
    name: string,
    changes: TopicChanges,
  ): Promise<void> {
    checkTopicChanges(name, changes);
    const topic = await this.#catalogue.find(context, name);
    const { definition } = topic;
    const texts = changedTexts(name, definition, changes);
    await this.#setPartitions(context, topic, changes);
    const extra = textChangesBetween(definition.extra, texts.extra);
    const tags = textChangesBetween(definition.tags, texts.tags);
    const before = definition.attributes.fifo;
    const { contentBasedDeduplication } = changes;
    const fifo =
      contentBasedDeduplication === undefined ||
      contentBasedDeduplication === before?.contentBasedDeduplication
        ? undefined
        : before && { ...before, contentBasedDeduplication };
    if (fifo === undefined && extra.size + tags.size === 0) {
      await this.#catalogue.confirm(context, topic, topic.version);
      return;
    }
    const requestId = this.#requestId(context, "setTopic", name, changes);
    await this.#set(context, topic, { requestId, attributes: { fifo }, extra, tags });
  }

  /** A narrower deduplication scope also needs a new generation, so that the old one still recognises duplicates. */
  async #setPartitions(
    context: CallContext,
    topic: TopicEntry,
    changes: TopicChanges,
  ): Promise<void> {
    const { fifo, partitions } = attributesOf(topic);
    if (fifo !== undefined) checkScope(topic.name, fifo.deduplicationScope, changes);
    const count = changes.partitions ?? partitions;
    const narrowsDeduplication =
      fifo?.deduplicationScope === "topic" && changes.deduplicationScope === "messageGroup";
    if (count === partitions && !narrowsDeduplication) return;
    const requestId = this.#requestId(context, "partitionTopic", topic.name, changes);
    const { queueId } = topic.entry;
    const candidates = await this.#candidates();
    const outcome = await this.#catalogue.propose(context, (writer) =>
      encodePartitionQueue(writer, { requestId, queueId, count, narrowsDeduplication, candidates }),
    );
    if (outcome.kind !== "rejected" || outcome.reason === "request-id-reused") return;
    if (outcome.reason !== "limit-reached") throw topicRejection(outcome.reason, topic.name);
    const text = `the partitions of topic ${topic.name} cannot be changed now: at most ${GENERATIONS_MAX - 1} earlier sets of partitions may be draining, and a topic can be changed ${GENERATION_MAX} times in all`;
    throw new KQueueyError("LIMIT_REACHED", text);
  }

  async replaceTopicText(
    context: CallContext,
    name: string,
    change: Parameters<TopicApi["replaceTopicText"]>[2],
  ): Promise<boolean> {
    const topic = await this.#catalogue.find(context, name);
    const after = changedExtra(topic.definition.extra, { [change.name]: change.to });
    return this.#set(context, topic, {
      requestId: this.#requestId(context, "replaceTopicText", name, change),
      attributes: {},
      tags: new Map(),
      extra: new Map([[change.name, after.get(change.name)]]),
      expected: new Map([[change.name, change.from === "" ? undefined : change.from]]),
    });
  }

  /** Returns false if the topic does not have the expected texts. */
  async #set(
    context: CallContext,
    { name, entry }: TopicEntry,
    command: Omit<SetQueueCommand, "queueId">,
  ): Promise<boolean> {
    const outcome = await this.#catalogue.propose(context, (writer) =>
      encodeSetQueue(writer, { queueId: entry.queueId, ...command }),
    );
    // A reused request id means that an earlier attempt has changed an earlier topic with this name.
    if (outcome.kind !== "rejected" || outcome.reason === "request-id-reused") return true;
    if (outcome.reason === "not-as-expected") return false;
    throw topicRejection(outcome.reason, name);
  }

  async deleteTopic(context: CallContext, name: string): Promise<void> {
    const catalogue = this.#catalogue;
    const topic = (await catalogue.current(context)).subscriptions.topic(name);
    const requestId = catalogue.ids.make(context, "deleteTopic", name);
    const isRetry = catalogue.ids.isRetry(requestId);
    if (topic === undefined || isRetry) {
      await catalogue.confirmDeletions(context, name);
      if (isRetry) return;
      throw topicNotFound(name);
    }
    const command = { requestId, queueId: topic.entry.queueId };
    await catalogue.propose(context, (writer) => encodeDeleteTopic(writer, command));
  }

  async #candidates(): Promise<readonly GroupId[]> {
    const candidates = await this.#dataGroups();
    if (candidates.length > 0) return candidates;
    const text =
      "the cluster has no data group for topics yet: see kqueuey cluster plan, and try again";
    throw new KQueueyError("UNAVAILABLE", text);
  }

  #requestId(context: CallContext, action: string, topic: string, content: object): RequestId {
    return this.#catalogue.ids.make(context, action, topic, (crc) => contentOfValues(content, crc));
  }
}
