/**
 * Reads and changes the topics in group 0 for the management operations. A read waits until the local replica has every
 * committed change, so all nodes give the same answer although filters never travel in replies.
 */
import { ByteWriter } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { QueueMachine, RejectionReason, TopicEntry } from "@kqueuey/queue";
import { encodeTopicBarrier } from "@kqueuey/queue";
import { METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { requireCurrentMetadata } from "../calls/current-metadata.ts";
import type { CommandOutcome, QueueCalls } from "../calls/queue-calls.ts";
import type { RequestIds } from "../calls/request-ids.ts";

/** The steps that all management operations on topics share. */
export class TopicCatalogue {
  readonly engine: NodeEngine;
  readonly ids: RequestIds;
  readonly #calls: QueueCalls;

  constructor(calls: QueueCalls) {
    this.#calls = calls;
    this.engine = calls.engine;
    this.ids = calls.ids;
  }

  /** The state of the local replica of group 0, which may be stale. */
  get local(): QueueMachine {
    const machine = this.engine.replica(METADATA_GROUP)?.machine;
    if (machine !== undefined) return machine;
    throw new KQueueyError("UNAVAILABLE", "this node is starting: try again");
  }

  /** Returns the state of group 0, once it has every change that was committed before this call. */
  async current({ signal }: CallContext): Promise<QueueMachine> {
    await requireCurrentMetadata(this.engine, signal);
    return this.local;
  }

  /** Returns the current state of a topic, or rejects with TOPIC_NOT_FOUND. */
  async find(context: CallContext, name: string): Promise<TopicEntry> {
    const topic = (await this.current(context)).subscriptions.topic(name);
    if (topic !== undefined) return topic;
    throw topicNotFound(name);
  }

  /** Proposes a command in group 0. It resolves once the topic's groups and this node have the change. */
  async propose(
    context: CallContext,
    encode: (writer: ByteWriter) => void,
  ): Promise<CommandOutcome> {
    const writer = new ByteWriter();
    encode(writer);
    const target = { group: METADATA_GROUP, queue: "" };
    const outcome = await this.#calls.propose(context, target, writer.take());
    await this.current(context);
    return outcome;
  }

  /**
   * Waits until the groups of a topic have `version`. A call needs this if it finds that another call has made its
   * change, because that call may still be waiting. The reconciler holds the reply to a command that changes nothing.
   */
  async confirm(context: CallContext, topic: TopicEntry, version: number): Promise<void> {
    if (topic.confirmed >= version) return;
    await this.propose(context, (writer) => encodeTopicBarrier(writer, topic.entry.queueId));
  }

  /** Waits until no node can publish to an earlier topic with this name. */
  async confirmDeletions(context: CallContext, name: string): Promise<void> {
    for (const topic of this.local.subscriptions.deletedTopics(name))
      await this.confirm(context, topic, topic.version);
  }
}

/** Creates the TOPIC_NOT_FOUND error. */
export function topicNotFound(topic: string): KQueueyError {
  return new KQueueyError("TOPIC_NOT_FOUND", `topic ${topic} does not exist: create it first`);
}

/** Converts a rejection that the operation does not handle itself. */
export function topicRejection(reason: RejectionReason, topic: string): KQueueyError {
  if (reason === "queue-not-found" || reason === "queue-deleted") return topicNotFound(topic);
  return new KQueueyError("UNAVAILABLE", `topic ${topic} is being changed (${reason}): try again`);
}
