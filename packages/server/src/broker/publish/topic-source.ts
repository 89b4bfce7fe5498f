/**
 * Gives publishes their view of a topic. The view may be stale, because the topic's Raft group rejects a publish whose
 * version is too old. Publishing therefore needs group 0 only after a change that this node has not applied yet.
 */
import type { GroupId } from "@kqueuey/base";
import type { QueueAttributes, QueueId, Subscription, TopicEntry } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import type { TopicCatalogue } from "../topics/topic-catalogue.ts";
import { snsBytesMaxOf } from "./sns-size-limit.ts";

/** Identifies one state of a topic. */
export interface TopicVersion {
  readonly queueId: QueueId;
  /** `PARTITIONED` if the topic has partitions. */
  readonly group: GroupId;
  readonly version: number;
}

/** What a publish needs to know about its topic, as plain data. */
export interface TopicRoute extends TopicVersion {
  readonly fifo: QueueAttributes["fifo"];
  readonly snsBytesMax: number;
  readonly subscriptions: readonly Subscription[];
}

/** Looks up topics, in the node or from an edge. */
export interface TopicSource {
  local(name: string): TopicRoute | undefined;
  /**
   * Returns a later state than `known`, or the same state once the leader of group 0 has confirmed it. Only that leader
   * causes a rejection with TOPIC_NOT_FOUND.
   */
  refresh(context: CallContext, name: string, known: TopicVersion | undefined): Promise<TopicRoute>;
}

/** Returns the source that reads this node's replica of group 0. */
export function nodeTopicSource(catalogue: TopicCatalogue): TopicSource {
  const local = (name: string): TopicRoute | undefined => {
    const topic = catalogue.local.subscriptions.topic(name);
    return topic && topicRouteOf(topic);
  };
  return {
    local,
    refresh: async (context, name, known) => {
      const route = local(name);
      if (route !== undefined && !isSameVersion(route, known)) return route;
      return topicRouteOf(await catalogue.find(context, name));
    },
  };
}

/** Whether two views show the same state of a topic. */
export function isSameVersion(one: TopicVersion, other: TopicVersion | undefined): boolean {
  return (
    one.queueId === other?.queueId && one.version === other.version && one.group === other.group
  );
}

function topicRouteOf({ entry, version, definition, subscriptions }: TopicEntry): TopicRoute {
  const { queueId, group } = entry;
  const snsBytesMax = snsBytesMaxOf(definition.extra);
  return { queueId, group, version, fifo: definition.attributes.fifo, snsBytesMax, subscriptions };
}
