/**
 * The courier's part in follow-up messages whose target is a topic. See docs/internals/topics.md.
 *
 * Such a message is filtered whenever a delivery is encoded, with this node's replica of group 0. The topic omits it if
 * that replica was stale. Once the topic has stored it, its copies are still on their way, so the leader keeps a
 * *watch* open at the topic's barrier, and replies about the source queue wait for that too.
 */
import { ByteWriter, type Crc32, type GroupId, must } from "@kqueuey/base";
import type {
  BodyRecord,
  DeliveredMessage,
  OutboxMessage,
  QueueMachine,
  TopicEntry,
} from "@kqueuey/queue";
import {
  DELIVERY,
  encodeBodyRecord,
  encodePublish,
  followUpTargets,
  PUBLISH_COPIES_MAX,
  queueId,
  readBodyRecord,
  usablePartitions,
  withCopyOptions,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import {
  type FilterPorts,
  type MatchedMessage,
  matchAndSend,
  type ReadMessages,
} from "./follow-up-matches.ts";

/** The collaborators of {@link TopicFollowUps}. */
export interface TopicFollowUpsDeps {
  node(): FilterPorts & {
    readonly crc32: Crc32;
    metadata(): Pick<QueueMachine, "subscriptions" | "transfers"> | undefined;
    call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): void;
  };
  machine(): Pick<QueueMachine, "transfers" | "transit">;
  /** Returns the monotonic time. */
  nowMs(): number;
}

/** A request that ends when the copies that a topic has now have arrived. */
export interface CopyWatch {
  readonly sinceMs: number;
  isOpen: boolean;
}

/** Completes a message of a delivery, or returns undefined to omit it. It gets the messages in order. */
export type PrepareMessage = (
  message: OutboxMessage,
  record: Uint8Array,
) => DeliveredMessage | undefined;

/** The follow-up publishes of one period of leadership. */
export class TopicFollowUps {
  /** The number of watches that have ended. */
  changes = 0;
  readonly #deps: TopicFollowUpsDeps;
  /** The open watches by source queue. Each is a request, so the router limits their number and their duration. */
  readonly #watches = new Map<number, Set<CopyWatch>>();
  readonly #matched = new WeakMap<OutboxMessage, MatchedMessage>();

  constructor(deps: TopicFollowUpsDeps) {
    this.#deps = deps;
  }

  /** Returns the first messages of a plan, as many as one delivery can publish if every subscription matches. */
  limit(messages: readonly OutboxMessage[]): readonly OutboxMessage[] {
    let copies = 0;
    const end = messages.findIndex((message) => {
      copies += this.#topicOf(message)?.subscriptions.length ?? 0;
      return copies > PUBLISH_COPIES_MAX;
    });
    return end < 0 ? messages : messages.slice(0, end);
  }

  /**
   * Finds the matches that `prepareDelivery` and `encodeKeyed` need, and then sends the messages. They all use the same
   * version of a topic, so none can overtake one that is omitted as stale.
   */
  filter(read: ReadMessages): void {
    const matched: MatchedMessage[] = [];
    for (const message of read.messages) {
      const topic = message && this.#topicOf(message);
      if (message !== undefined && topic !== undefined)
        matched.push({ message, topic, matches: [] });
    }
    for (const each of matched) this.#matched.set(each.message, each);
    if (matched.length === 0) read.send(read.records);
    else matchAndSend(this.#deps.node(), matched, read);
  }

  /** Returns the function that adds the matches to one delivery. The subscriptions may have changed since its plan. */
  prepareDelivery(): PrepareMessage {
    const { crc32 } = this.#deps.node();
    let copies = 0;
    return (message, record) => {
      const { envelope } = message;
      if (!this.isForTopic(message)) return { envelope, record };
      const matched = this.#matched.get(message);
      if (matched === undefined) return undefined;
      const { topic, matches } = matched;
      const { version, subscriptions, isDeleted } = topic;
      const decoded = readBodyRecord(record);
      copies += subscriptions.length;
      if (isDeleted || decoded === undefined || copies > PUBLISH_COPIES_MAX) return undefined;
      const named = withId(decoded, message);
      const published = withOptions(named, message);
      const bytes = published === decoded ? record : encodeRecord(published, crc32);
      return { envelope, record: bytes, publish: { version, matches } };
    };
  }

  /** Whether a message is a follow-up message for a topic. */
  isForTopic(message: OutboxMessage): boolean {
    return this.#topicOf(message) !== undefined;
  }

  /**
   * Returns the `publish` of a keyed follow-up message (see keyed-sender.ts), or undefined if its topic is gone. The
   * message needs no watch, because the reply to that command waits at the topic's barrier.
   */
  encodeKeyed(message: OutboxMessage, record: Uint8Array): Uint8Array | undefined {
    const { topic, matches = [] } = this.#matched.get(message) ?? {};
    const decoded = readBodyRecord(record);
    if (topic === undefined || topic.isDeleted || decoded === undefined) return undefined;
    const { groupKey, deduplicationKey } = message.envelope.job?.followUp?.options ?? {};
    const command = {
      requestId: { kind: "hash", hash: must(deduplicationKey, "a deduplication key") },
      queueId: topic.entry.queueId,
      isFifo: false,
      version: topic.version,
      messages: [{ record: withOptions(decoded, message), groupKey, deduplicationKey, matches }],
    } as const;
    const writer = new ByteWriter(record.length + 256);
    encodePublish(writer, command, this.#deps.node().crc32);
    return writer.take();
  }

  /** Watches the topics that have stored messages of the shipment in flight to a group. */
  recordResults(group: GroupId, results: Uint8Array): void {
    if (this.#deps.node().metadata()?.transfers.firstTopicId === undefined) return;
    const seen = new Set<string>();
    for (const { position, queue, target } of this.#deps
      .machine()
      .transfers.shippedFollowUps(group)) {
      if (results[position] !== DELIVERY.stored || this.#topic(target) === undefined) continue;
      const lane = `${queue} ${target}`;
      if (!seen.has(lane)) this.#watch(queue, target, group);
      seen.add(lane);
    }
  }

  /**
   * Watches the topics of a repeated `complete`, whose messages an earlier leader may have delivered. A lane that still
   * has messages gets its watch when they are delivered.
   */
  recordRetry(source: number, complete: Uint8Array): void {
    const lanes = this.#deps.machine().transit.lanesOf(source);
    for (const target of followUpTargets(complete))
      if (!lanes.has(target)) this.#watch(source, target);
  }

  /** Returns the open watches of a queue, or undefined if it has none. It is cheap enough for every request. */
  watchesOf(source: number): ReadonlySet<CopyWatch> | undefined {
    return this.#watches.size === 0 ? undefined : this.#watches.get(source);
  }

  #topicOf({ envelope, target }: OutboxMessage): TopicEntry | undefined {
    return envelope.job?.followUp === undefined ? undefined : this.#topic(target);
  }

  #topic(id: number): TopicEntry | undefined {
    return this.#deps.node().metadata()?.subscriptions.topicById(queueId(id));
  }

  #watch(source: number, topic: number, onlyIn?: GroupId): void {
    const entry = this.#topic(topic)?.entry;
    if (entry === undefined) return;
    const node = this.#deps.node();
    for (const holder of entry.partitions === undefined
      ? [entry]
      : usablePartitions(entry.partitions)) {
      if (onlyIn !== undefined && holder.group !== onlyIn) continue;
      const watch: CopyWatch = { sinceMs: this.#deps.nowMs(), isOpen: true };
      const watches = this.#watches.get(source) ?? new Set();
      this.#watches.set(source, watches.add(watch));
      const end = (): void => {
        watch.isOpen = false;
        watches.delete(watch);
        if (watches.size === 0) this.#watches.delete(source);
        this.changes += 1;
      };
      const query = { kind: "awaitCopies", queueId: holder.queueId } as const;
      node.later(() => node.call(holder.group, { kind: "inspect", query }, () => node.later(end)));
    }
  }
}

/** The copies must show the id that the acknowledgement has returned, which was assigned after the record was made. */
function withId(record: BodyRecord, { envelope }: OutboxMessage): BodyRecord {
  if (record.topic === undefined) return record;
  const followUp = { queue: envelope.originQueue, sequence: envelope.originSequence };
  return { ...record, topic: { followUp, ...record.topic } };
}

/** The time in the outbox counts towards the delay and the time to live of the copies. */
function withOptions(record: BodyRecord, { envelope }: OutboxMessage): BodyRecord {
  return withCopyOptions(record, envelope.job?.followUp?.options ?? {}, envelope.ageMs);
}

function encodeRecord(record: BodyRecord, crc32: Crc32): Uint8Array {
  const writer = new ByteWriter(record.body.length + 256);
  encodeBodyRecord(writer, record, crc32);
  return writer.view();
}
