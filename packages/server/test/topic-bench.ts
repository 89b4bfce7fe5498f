/** An in-memory cluster for the tests that manage topics. */
import { type GroupId, must } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type {
  SubscribeOptions,
  TopicApi,
  TopicChanges,
  TopicDescription,
} from "../src/broker/topic-api.ts";
import { context, message, PartitionBench } from "./partition-bench.ts";

/** Adds the operations on topics to the bench for queues. */
export class TopicBench extends PartitionBench {
  /** The state of group 0 at its leader. */
  get metadata(): QueueMachine {
    return must(this.cluster.leader.engine.replica(METADATA_GROUP), "group 0").machine;
  }

  /** Returns the group of a queue, or of a topic by its stored name. */
  groupOf(name: string): GroupId {
    return must(this.metadata.findQueue(name), "the catalogue entry").group;
  }

  createTopic(topic: string, changes: TopicChanges = {}): ReturnType<TopicApi["createTopic"]> {
    return this.run((api) => api.createTopic(context(), topic, changes));
  }

  setTopic(topic: string, changes: TopicChanges): Promise<void> {
    return this.run((api) => api.setTopicAttributes(context(), topic, changes));
  }

  describeTopic(topic: string): Promise<TopicDescription> {
    return this.run((api) => api.describeTopic(context(), topic, { withStats: true }));
  }

  deleteTopic(topic: string): Promise<void> {
    return this.run((api) => api.deleteTopic(context(), topic));
  }

  subscribe(
    topic: string,
    queue: string,
    options: Partial<SubscribeOptions> = {},
  ): ReturnType<TopicApi["subscribe"]> {
    return this.run((api) =>
      api.subscribe(context(), topic, { queue, ifDifferent: "update", ...options }),
    );
  }

  unsubscribe(topic: string, queue: string): Promise<boolean> {
    return this.run((api) => api.unsubscribe(context(), topic, { queue }));
  }

  /** Publishes each body in a call of its own. Throws if any fails. */
  async publishEach(topic: string, bodies: readonly string[]): Promise<void> {
    for (const body of bodies) {
      const [result] = await this.run((api) => api.publish(context(), topic, [message(body)]));
      if (result?.ok === false) throw result.error;
    }
  }

  /** Advances the time until no removed subscription or deleted topic is left. */
  awaitRemovals(): void {
    this.cluster.advanceUntil("the drained records are removed", () => {
      const { subscriptions, remoteQueues } = this.metadata;
      return subscriptions.drainingTopics().length + remoteQueues.unconfirmed.size === 0;
    });
  }
}
