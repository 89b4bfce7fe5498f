/** A user of an in-memory cluster, for tests that advance the cluster's time while calls are in flight. */
import { decodeUtf8, encodeUtf8, type GroupId, must } from "@kqueuey/base";
import type { QueueView } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { Broker, NewMessage, ReceivedMessage } from "../../broker/broker.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import type { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import { settle } from "./group-backups.ts";

/** The context of the user's calls. */
export const CALL: { readonly principal: string; readonly signal: CallAborter } = {
  principal: "tester",
  signal: new CallAborter(),
};
const HOUR_MS = 3_600_000;

/** Uses the queues of a cluster through one node. The calls advance the cluster's time until they complete. */
export class User {
  readonly cluster: MemoryCluster;
  node: MemoryNode;

  constructor(cluster: MemoryCluster) {
    this.cluster = cluster;
    this.node = cluster.node;
  }

  /** Creates a queue and returns its group. */
  async create(name: string): Promise<GroupId> {
    const options = { attributes: {}, extra: {}, tags: {} };
    await settle(this.cluster, this.node.broker.createQueue(CALL, name, options));
    return must(this.#entry(name), "the queue exists").group;
  }

  /** Sends a message and returns its id. */
  async send(
    queue: string,
    text: string,
    more: Pick<NewMessage, "delayMs" | "deduplicationId" | "job"> = {},
  ): Promise<string> {
    const message = { body: encodeUtf8(text), attributes: [], ...more };
    const [result] = await settle(this.cluster, this.node.broker.send(CALL, queue, [message]));
    if (result?.ok !== true) throw new Error("the send failed");
    return result.messageId;
  }

  async receive(queue: string): Promise<readonly ReceivedMessage[]> {
    const options = { maxMessages: 10, visibilityTimeoutMs: HOUR_MS };
    const delivery = await settle(this.cluster, this.node.broker.receive(CALL, queue, options));
    delivery.written();
    return delivery.messages;
  }

  async texts(queue: string): Promise<readonly unknown[]> {
    return (await this.receive(queue)).map(({ body }) => decodeUtf8(body));
  }

  async acknowledge(
    queue: string,
    message: ReceivedMessage | undefined,
  ): Promise<Awaited<ReturnType<Broker["tombstone"]>>[number] | undefined> {
    const handles = [must(message, "a message was received").receiptHandle];
    const [result] = await settle(this.cluster, this.node.broker.tombstone(CALL, queue, handles));
    return result;
  }

  /** A new queue prefers the group of its dead-letter queue, so the tests set the policy afterwards. */
  async setDeadLetterQueue(name: string, queue: string): Promise<void> {
    const changes = { attributes: { deadLetter: { queue, maximumReceives: 1 } }, extra: {} };
    await settle(this.cluster, this.node.broker.setQueueAttributes(CALL, name, changes));
  }

  /** Sends a message, fails its delivery, and waits until it has left for the dead-letter queue. */
  async deadLetter(queue: string, text: string): Promise<void> {
    await this.send(queue, text);
    const { receiptHandle } = must((await this.receive(queue))[0], "a message");
    await settle(
      this.cluster,
      this.node.broker.release(CALL, queue, [{ receiptHandle, delayMs: 0 }]),
    );
    this.cluster.advanceUntil("the outbox is empty", () => this.view(queue)?.outbox === 0);
  }

  /** The queue's counts at its group's leader. */
  view(name: string): QueueView | undefined {
    const { group, queueId } = must(this.#entry(name), "the queue exists");
    return this.cluster.leaderOf(group).engine.replica(group)?.machine.describe(queueId);
  }

  #entry(name: string) {
    return this.cluster.leader.engine.replica(METADATA_GROUP)?.machine.findQueue(name);
  }
}
