/** An in-memory cluster for the tests that manage topics. */
import { type GroupId, must } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { QueueCalls } from "../src/broker/queue-calls.ts";
import type {
  SubscribeOptions,
  TopicApi,
  TopicChanges,
  TopicDescription,
} from "../src/broker/topic-api.ts";
import { createTopicOperations } from "../src/broker/topics/topic-operations.ts";
import { context, PartitionBench } from "./partition-bench.ts";

/** Adds the operations on topics to the bench for queues. */
export class TopicBench extends PartitionBench {
  /** The state of group 0 at its leader. */
  get metadata(): QueueMachine {
    return must(this.cluster.leader.engine.replica(METADATA_GROUP), "group 0").machine;
  }

  topics<T>(start: (api: TopicApi) => Promise<T>): Promise<T> {
    return this.run((broker) => {
      const { engine } = must(
        this.cluster.nodes.find((node) => node.broker === broker),
        "a node",
      );
      return start(createTopicOperations(new QueueCalls(engine), {}));
    });
  }

  /** Returns the group of a queue, or of a topic by its stored name. */
  groupOf(name: string): GroupId {
    return must(this.metadata.findQueue(name), "the catalogue entry").group;
  }

  createTopic(topic: string, changes: TopicChanges = {}): ReturnType<TopicApi["createTopic"]> {
    return this.topics((api) => api.createTopic(context(), topic, changes));
  }

  setTopic(topic: string, changes: TopicChanges): Promise<void> {
    return this.topics((api) => api.setTopicAttributes(context(), topic, changes));
  }

  describeTopic(topic: string): Promise<TopicDescription> {
    return this.topics((api) => api.describeTopic(context(), topic, { withStats: true }));
  }

  deleteTopic(topic: string): Promise<void> {
    return this.topics((api) => api.deleteTopic(context(), topic));
  }

  subscribe(
    topic: string,
    queue: string,
    options: Partial<SubscribeOptions> = {},
  ): ReturnType<TopicApi["subscribe"]> {
    return this.topics((api) =>
      api.subscribe(context(), topic, { queue, ifDifferent: "update", ...options }),
    );
  }

  unsubscribe(topic: string, queue: string): Promise<boolean> {
    return this.topics((api) => api.unsubscribe(context(), topic, { queue }));
  }

  /** Advances the time until no removed subscription or deleted topic is left. */
  awaitRemovals(): void {
    this.cluster.advanceUntil("the drained records are removed", () => {
      const { subscriptions, remoteQueues } = this.metadata;
      return subscriptions.drainingTopics().length + remoteQueues.unconfirmed.size === 0;
    });
  }
}
