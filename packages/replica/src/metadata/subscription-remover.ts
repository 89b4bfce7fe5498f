/**
 * Removes draining subscriptions and deleted topics, at the leader of group 0, once they have no copies left. It keeps
 * no state that matters, so the next leader continues where this one stops.
 *
 * A lane gets no new copy after all groups of its topic have confirmed the removal of its subscription. The remover
 * therefore waits for that confirmation, and only then asks the groups, whose answers are linearizable reads.
 */
import { ByteWriter, type MonotonicMs } from "@kqueuey/base";
import type { QueueId, TopicEntry } from "@kqueuey/queue";
import {
  COMMAND_OPERATIONS_MAX,
  encodeForgetSubscriptions,
  usablePartitions,
} from "@kqueuey/queue";
import type { EngineReply } from "../api/engine-request.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";

/** The pause before a topic that still has copies is checked again. */
const ASK_EVERY_MS = 1_000;
/** The maximum number of topics that one run starts on. */
const STARTS_MAX = 16;

/** The remover of one period of leadership. In a data group it has nothing to do. */
export class SubscriptionRemover {
  readonly #context: LeaderContext;
  /** When each topic may be checked again. It is infinite while a check is in progress. */
  #dueMs = new Map<QueueId, number>();
  #nowMs = 0;

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  /** Begins the checks that are due, starting with the topics that have waited longest. */
  run(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    const topics = this.#context.machine().subscriptions.drainingTopics();
    if (topics.length + this.#dueMs.size === 0) return;
    const dueMsOf = ({ entry }: TopicEntry): number => this.#dueMs.get(entry.queueId) ?? 0;
    this.#dueMs = new Map(topics.map((topic) => [topic.entry.queueId, dueMsOf(topic)]));
    const due = topics.filter((topic) => dueMsOf(topic) <= nowMs && isReady(topic));
    due.sort((one, other) => dueMsOf(one) - dueMsOf(other));
    for (const topic of due.slice(0, STARTS_MAX)) this.#check(topic);
  }

  #check(topic: TopicEntry): void {
    const { entry } = topic;
    const subscriptions = closedSubscriptions(topic);
    const holders = entry.partitions === undefined ? [entry] : usablePartitions(entry.partitions);
    const drained = new Set(subscriptions);
    let unanswered = holders.length;
    this.#dueMs.set(entry.queueId, Number.POSITIVE_INFINITY);
    const onReply = (reply: EngineReply): void => {
      for (const id of withBacklog(reply) ?? subscriptions) drained.delete(id);
      unanswered -= 1;
      if (unanswered === 0) this.#forget(topic, [...drained]);
    };
    for (const { group, queueId } of holders) {
      const query = { kind: "topics", selections: [{ queueId, subscriptions }] } as const;
      this.#context.call(group, { kind: "inspect", query }, onReply);
    }
  }

  #forget({ entry, draining }: TopicEntry, drained: readonly number[]): void {
    const pause = (): void => void this.#dueMs.set(entry.queueId, this.#nowMs + ASK_EVERY_MS);
    if (drained.length === 0 && draining.length > 0) {
      pause();
      return;
    }
    const ids = drained.slice(0, COMMAND_OPERATIONS_MAX);
    const writer = new ByteWriter();
    encodeForgetSubscriptions(writer, entry.queueId, ids);
    this.#context.propose(writer.take(), Math.max(1, ids.length), { settled: pause, lost: pause });
  }
}

/** Returns the draining subscriptions whose removal all groups of the topic have confirmed. */
function closedSubscriptions({ draining, confirmed }: TopicEntry): readonly number[] {
  return draining.filter(({ version }) => version <= confirmed).map(({ id }) => id);
}

/** A deleted topic without subscriptions is ready once its deletion is confirmed. */
function isReady(topic: TopicEntry): boolean {
  return topic.confirmed === topic.version || closedSubscriptions(topic).length > 0;
}

/** Returns the subscriptions that have waiting copies, or undefined if the reply does not say. */
function withBacklog(reply: EngineReply): readonly number[] | undefined {
  if (reply.kind !== "inspected" || reply.result.kind !== "topics") return undefined;
  return reply.result.reports[0]?.rows.filter(({ waiting }) => waiting > 0).map(({ id }) => id);
}
