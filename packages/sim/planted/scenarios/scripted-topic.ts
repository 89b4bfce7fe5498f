/**
 * Gives a scenario synchronous calls to one topic and its queues. The auditor cannot follow the loss of a body or of
 * committed entries, so such scenarios use a separate cluster without checkers.
 */
import { assert, type GroupId, must } from "@kqueuey/base";
import type { TopicEntry } from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { GROUP, type SimCluster } from "../../src/cluster/cluster.ts";
import {
  type KnownQueue,
  type ReceiveOptions,
  receiveRequest,
  settleRequest,
} from "../../src/workload/commands.ts";
import { RequestIds } from "../../src/workload/request-ids.ts";
import { responseOf } from "../../src/workload/response.ts";
import { publishCommand } from "../../src/workload/topics/publish-request.ts";
import { TopicWorkload } from "../../src/workload/topics/topic-workload.ts";
import { receiptsOf } from "../../src/workload/worker.ts";
import { type TopicTuning, topicsPlanOf } from "../topic-tuning.ts";

const LIMIT_MS = 60_000;
const ATTEMPTS_MAX = 10;
const BODY_BYTES = 300;

/** Creates the topic `orders` and its subscribed queues in a running cluster. */
export class ScriptedTopic {
  readonly ids: RequestIds = new RequestIds(1);
  readonly #cluster: SimCluster;

  constructor(cluster: SimCluster, tuning: TopicTuning) {
    this.#cluster = cluster;
    assert(
      cluster.world.runUntil(() => cluster.activeGroups.length > cluster.ids.length, LIMIT_MS),
      "the data groups are founded",
    );
    new TopicWorkload(cluster, topicsPlanOf(tuning), undefined).createQueues();
  }

  /** The topic as the leader of group 0 knows it. */
  get current(): TopicEntry {
    const replica = this.#cluster.replica(this.#cluster.awaitLeader(LIMIT_MS));
    return must(replica?.machine.subscriptions.topic("orders"), "the topic");
  }

  queue(name: string): KnownQueue {
    const replica = this.#cluster.replica(this.#cluster.awaitLeader(LIMIT_MS));
    const { queueId: id, group } = must(replica?.machine.findQueue(name), "the queue");
    return { name, id, group };
  }

  /** Publishes a message with the subscriptions of `topic`. Returns false if it was rejected. */
  publish(body: string, topic: TopicEntry = this.current): boolean {
    const request = publishCommand(topic, [{ body, bytes: BODY_BYTES }], this.ids.next().id);
    return responseOf(this.call({ request, group: topic.entry.group }), false).kind === "sent";
  }

  /** Receives and acknowledges until a receive has waited for `waitMs` in vain. Returns the texts of the messages. */
  drain(name: string, waitMs = 0): string[] {
    const bodies: string[] = [];
    for (;;) {
      const received = this.consume(name, { limit: 10, waitMs });
      if (received.length === 0) return bodies;
      bodies.push(...received);
    }
  }

  /** Receives once, acknowledges the messages, and returns their texts. */
  consume(name: string, options: ReceiveOptions): string[] {
    const queue = this.queue(name);
    const reply = this.call(receiveRequest(queue, options, this.ids.next()));
    const response = responseOf(reply, false);
    const receipts = receiptsOf(queue, { call: 0, group: queue.group, reply, response });
    if (receipts.length > 0)
      this.call(settleRequest("tombstone", queue, receipts, this.ids.next()));
    return receipts.map(({ body }) => body);
  }

  /** Repeats a request through the leader of group 0 until it does not fail. */
  call({
    request,
    group = GROUP,
  }: {
    readonly request: EngineRequest;
    readonly group?: GroupId;
  }): EngineReply {
    const cluster = this.#cluster;
    for (let attempts = 1; ; attempts++) {
      const replies: EngineReply[] = [];
      cluster
        .engine(cluster.awaitLeader(LIMIT_MS))
        ?.call(group, request, (each) => replies.push(each));
      cluster.world.runUntil(() => replies.length > 0, LIMIT_MS);
      const [reply] = replies;
      if (reply !== undefined && reply.kind !== "failed") return reply;
      assert(attempts < ATTEMPTS_MAX, "the request succeeds");
      cluster.world.runFor(500);
    }
  }
}
