/**
 * Counts the copies that this replica has seen dropped or dead-lettered, for log output and metrics. Unlike the
 * counters of a topic, it knows the causes, and it outlives subscriptions and topics. It is not replicated.
 */
import { topicNameOf } from "../../format/queues/topic-names.ts";
import type { UndeliverableCause } from "../../format/topics/undeliverable-cause.ts";

/** The number of subscriptions that are told apart between two calls of `take`. */
const SUBSCRIPTIONS_MAX = 1_000;
/** The number of topics whose last drop is remembered. */
const TOPICS_MAX = 100;

/** Copies of one subscription that have ended in the same way. */
export interface UndeliverableCopies {
  /** It is empty, and the subscription is 0, for the sum of the subscriptions beyond the limit. */
  readonly topic: string;
  readonly subscription: number;
  readonly cause: UndeliverableCause;
  /** True for dead letters, and false for dropped copies. */
  readonly isStored: boolean;
  count: number;
}

/** The tally of one state machine, since it was created or loaded. */
export class UndeliverableTally {
  /** The number of dropped copies by cause. */
  readonly dropped: Map<UndeliverableCause, number> = new Map();
  /** The wall-clock time of the last drop other than a discard, by the stored name of the topic, least recent first. */
  readonly lastDrops: Map<string, number> = new Map();
  readonly #recent = new Map<number, UndeliverableCopies[]>();

  /** Counts the end of one copy, unless it was delivered. `topic` is the stored name. */
  add(
    topic: string,
    end: { subscription: number; isStored: boolean; cause: UndeliverableCause | undefined },
    wallMs: number,
  ): void {
    const { cause, isStored } = end;
    if (cause === undefined) return;
    const hasRoom = this.#recent.size < SUBSCRIPTIONS_MAX || this.#recent.has(end.subscription);
    if (hasRoom) this.#addRecent(topic, end.subscription, cause, isStored);
    else this.#addRecent("", 0, cause, isStored);
    if (isStored) return;
    this.dropped.set(cause, (this.dropped.get(cause) ?? 0) + 1);
    if (cause === "discarded" || this.lastDrops.get(topic) === wallMs) return;
    this.lastDrops.delete(topic);
    this.lastDrops.set(topic, wallMs);
    const [oldest = ""] = this.lastDrops.keys();
    if (this.lastDrops.size > TOPICS_MAX) this.lastDrops.delete(oldest);
  }

  /** Returns the copies that were counted since the last call. */
  take(): readonly UndeliverableCopies[] {
    const all = [...this.#recent.values()].flat();
    this.#recent.clear();
    return all;
  }

  #addRecent(
    topic: string,
    subscription: number,
    cause: UndeliverableCause,
    isStored: boolean,
  ): void {
    const rows = this.#recent.get(subscription) ?? [];
    for (const row of rows) {
      if (row.cause !== cause || row.isStored !== isStored) continue;
      row.count += 1;
      return;
    }
    rows.push({ topic: topicNameOf(topic), subscription, cause, isStored, count: 1 });
    this.#recent.set(subscription, rows);
  }
}
