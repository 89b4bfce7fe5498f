/** A cluster of three engines and three data groups with one topic, whose messages are identified by their texts. */
import { crc32 } from "node:zlib";
import { type GroupId, must } from "@kqueuey/base";
import {
  type CopyCounts,
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodePartitionQueue,
  encodePublish,
  encodeReserveQueue,
  NO_REQUEST_ID,
  type QueueAttributes,
  type QueueId,
  type QueueMachine,
  type SubscriptionSettings,
  storedTopicName,
  type TopicEntry,
} from "@kqueuey/queue";
import {
  candidateGroups,
  decodeRequest,
  type EngineReply,
  type EngineRequest,
  type NodeConfig,
} from "@kqueuey/replica";
import { decodeFrame, encoded, isDelivery } from "@kqueuey/replica/testing";
import { encodeCommand, keyOf, requestIdOf } from "../../../queue/test/commands.ts";
import { putSubscription, removeSubscription } from "../../../queue/test/subscriptions.ts";
import { GROUP, receiveOf, WITH_GROUPS } from "../../../replica/test/engine-inputs.ts";
import { grantOf, jobOf, textsOf } from "../../../replica/test/job-commands.ts";
import { NO_LATENCY, ScriptedCluster } from "./scripted-cluster.ts";
import type { ScriptedNode } from "./scripted-node.ts";

export const FIFO = {
  fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication: false },
} as const;

const requestId = NO_REQUEST_ID;
const MIB = 1_048_576;
const LIMITS = {
  waitingPollsMax: 1_000,
  proposedBytesMax: 64 * MIB,
  checkpointEveryBytes: 4 * MIB,
  slowSyncMs: 600,
};

interface QueueOptions extends Partial<QueueAttributes> {
  readonly group?: GroupId;
  readonly partitions?: number;
}

interface PublishOptions {
  /** The queues whose subscriptions match. The default is all. */
  readonly to?: readonly string[];
  readonly id?: string;
}

export class TopicCluster extends ScriptedCluster {
  /** The topic's group, whose first leader does not lead group 0. */
  readonly home: GroupId;
  readonly others: readonly [GroupId, GroupId];
  readonly topicId: QueueId;
  #requests = 0;

  constructor(topic: QueueOptions = {}, config: Partial<NodeConfig> = {}, sleeps = false) {
    const defaults = { ...WITH_GROUPS, limits: LIMITS, store: { reserveBytes: 0 } };
    super({ ...NO_LATENCY, sleeps, config: () => ({ ...defaults, ...config }) });
    this.until(() => this.nodes.every(({ engine }) => candidateGroups(engine).length === 3));
    const groups = candidateGroups(this.node.engine);
    this.home = must(
      groups.find((group) => this.leaderOf(group) !== this.leaderNode),
      "a group",
    );
    const [one, two] = groups.filter((group) => group !== this.home);
    this.others = [must(one, "a group"), must(two, "a group")];
    this.topicId = this.create(storedTopicName("orders"), { group: this.home, ...topic });
  }

  /** The node that takes the calls. */
  get node(): ScriptedNode {
    return must(this.leaderNode, "a leader of group 0");
  }

  get topic(): TopicEntry {
    return must(this.machine(GROUP).subscriptions.topicById(this.topicId), "the topic");
  }

  get counts(): CopyCounts {
    return must(this.machine(this.home).topics.counts(this.topicId, 0), "the counts");
  }

  leaderOf(group: GroupId): ScriptedNode {
    const node = this.nodes.find(({ isUp, engine }) => isUp && engine.replica(group)?.isLeader);
    return must(node, "a leader");
  }

  machine(group: GroupId): QueueMachine {
    return must(this.leaderOf(group).engine.replica(group), "a replica").machine;
  }

  until(condition: () => boolean): void {
    if (!this.pass(30_000, condition)) throw new Error("the condition did not come true");
  }

  /** Returns how long an action takes on the cluster's clock. */
  durationOf(action: () => unknown): number {
    const start = this.now;
    action();
    return this.now - start;
  }

  /** Drops the Raft messages of a group, or only those to one node. */
  cut(group: GroupId, node?: ScriptedNode): void {
    this.delivers = ({ to, bytes }) => {
      const frame = decodeFrame(bytes);
      if (frame?.kind !== "raft" || to !== (node ?? to)) return true;
      return frame.packets.every((packet) => packet.group !== group);
    };
  }

  /** Drops the shipments that other nodes send to a node. */
  blockDeliveries(node: ScriptedNode): void {
    this.delivers = ({ to, bytes }) => {
      const frame = to === node ? decodeFrame(bytes) : undefined;
      const request =
        frame?.kind === "request" ? decodeRequest(frame.request, undefined) : undefined;
      return request === undefined || !isDelivery(request);
    };
  }

  heal(): void {
    this.delivers = () => true;
  }

  execute(command: Uint8Array, group: GroupId = GROUP): EngineReply {
    const reply = this.call(this.node, { kind: "command", command }, group);
    if (reply?.kind === "outcome" && reply.outcome.kind !== "rejected") return reply;
    throw new Error(`the command failed: ${JSON.stringify(reply)}`);
  }

  create(name: string, options: QueueOptions = {}): QueueId {
    const { group = this.others[0], partitions, ...changes } = options;
    const attributes = { ...DEFAULT_ATTRIBUTES, ...changes };
    const about = { requestId, name, attributes, extra: new Map(), tags: new Map() };
    const where =
      partitions === undefined
        ? { candidates: [group] }
        : { partitions, candidates: [this.home, ...this.others] };
    this.execute(encoded(encodeReserveQueue, { group: GROUP, ...where, ...about }));
    const { queueId, placement } = must(this.machine(GROUP).findQueue(name), "a reservation");
    this.execute(encoded(encodeCreateQueue, { queueId, placement, ...about }));
    return queueId;
  }

  delete(queue: QueueId): void {
    this.execute(encodeCommand({ op: "mark", queue }));
  }

  repartition(
    queueId: QueueId,
    count: number,
    candidates: readonly GroupId[] = [this.home, ...this.others],
  ): void {
    const change = { count, narrowsDeduplication: true, candidates };
    this.execute(encoded(encodePartitionQueue, { requestId, queueId, ...change }));
  }

  subscribe(queue: string, settings: Partial<SubscriptionSettings> = {}): void {
    this.execute(putSubscription(this.topicId, { queue, ...settings }));
  }

  /** Creates a queue and subscribes it. */
  subscriber(name: string, options: QueueOptions = {}): QueueId {
    const queue = this.create(name, options);
    this.subscribe(name);
    return queue;
  }

  unsubscribe(name: string): void {
    const found = this.topic.subscriptions.find(({ queue }) => queue === name);
    this.execute(removeSubscription(this.topicId, must(found, "a subscription").id));
  }

  /** Builds a publish. In a FIFO topic, a text is its own deduplication id, and its first letter is its group. */
  publishOf(texts: readonly string[], options: PublishOptions = {}): EngineRequest {
    const { to, id = `request ${++this.#requests}` } = options;
    const { subscriptions, version, definition } = this.topic;
    const isFifo = definition.attributes.fifo !== undefined;
    const matches = subscriptions.filter(({ queue }) => to?.includes(queue) ?? true);
    const messages = texts.map((text) => ({
      record: jobOf(text),
      matches,
      ...(isFifo && { groupKey: keyOf(text.charAt(0)), deduplicationKey: keyOf(text) }),
    }));
    const fields = { requestId: requestIdOf(id), queueId: this.topicId, isFifo, version, messages };
    const command = encoded((writer) => encodePublish(writer, fields, crc32), undefined);
    return { kind: "command", command, route: crc32(id) };
  }

  /** Publishes messages, and calls `onReply` at the moment of the reply. */
  publish(texts: readonly string[], options?: PublishOptions, onReply?: () => void): EngineReply {
    const replies: EngineReply[] = [];
    this.node.engine.call(this.topic.entry.group, this.publishOf(texts, options), (reply) => {
      replies.push(reply);
      onReply?.();
    });
    this.until(() => replies.length > 0);
    return must(replies[0], "a reply");
  }

  /** Returns the number of available messages in each partition of a queue. */
  depths(queue: QueueId): number[] {
    const entry = must(this.machine(GROUP).catalogueEntry(queue), "a queue");
    return (entry.partitions ?? [entry]).map(
      ({ group, queueId }) => this.machine(group).describe(queueId)?.available ?? 0,
    );
  }

  /** Receives and acknowledges the available messages of a queue, and returns their texts. */
  drain(queue: QueueId): string[] {
    const texts: string[] = [];
    const { group } = must(this.machine(GROUP).catalogueEntry(queue), "a queue");
    for (;;) {
      const reply = this.call(this.node, receiveOf(queue), group);
      const { queueId, sequences, tokens, count } = grantOf(reply);
      if (reply?.kind !== "granted" || count === 0) return texts;
      texts.push(...textsOf(reply));
      const leases = [...sequences].map((sequence, at) => [sequence, tokens[at] ?? 0] as const);
      this.execute(
        encodeCommand({ op: "tombstone", queue: queueId, leases }),
        reply.group ?? group,
      );
    }
  }
}

/** Returns `count` texts whose message groups take turns. */
export function numbered(count: number, from = 0, groups = "a"): string[] {
  return Array.from({ length: count }, (_, at) => `${groups[at % groups.length]}${from + at}`);
}
