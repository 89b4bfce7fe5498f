/** The read-only view of the topics, and the partitions of topics, that one data group holds. */

import { excessOf } from "../../apply/topics/backlog-limits.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { messagesOf } from "../../state/outbox-messages.ts";
import type { QueueState } from "../../state/queue.ts";
import type { CopyTotals } from "../../state/topics/topic-state.ts";
import type { UndeliverableTally } from "../../state/topics/undeliverable-tally.ts";
import { sortedEntries } from "../../state/units/sorted-entries.ts";

/** The copies that wait in some lanes, including those that are shipped. */
interface CopyBacklog {
  readonly count: number;
  /** An upper bound of the size of their body records. A shared body counts for each copy. */
  readonly bytes: number;
  /** The longest time since the publish of a copy that is first in its lane, or 0 without a copy. */
  readonly oldestAgeMs: number;
}

/** The counts of one subscription. The backlog covers both of its lanes. */
interface LaneCounts extends Readonly<CopyTotals> {
  readonly id: number;
  readonly filtered: number;
  readonly backlog: CopyBacklog;
  /** Whether the subscribed queue has refused the waiting copies because of its maximum length. */
  readonly isFull: boolean;
}

/** The counts of a topic or of one partition. The totals include the subscriptions that have been removed. */
export interface CopyCounts extends Readonly<CopyTotals> {
  readonly published: number;
  readonly backlog: CopyBacklog;
  /** All copies that are waiting now have lower outbox numbers. */
  readonly nextOutboxNumber: number;
  /** In ascending order of their ids. */
  readonly subscriptions: readonly LaneCounts[];
}

/** The topics of one state machine. */
export class TopicsView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Whether the id belongs to a topic or to one of its partitions, or to a removed one that still has copies. */
  has(id: number): boolean {
    return this.#core.outboxOwner(id)?.topic !== undefined;
  }

  /** The copies that this replica has seen dropped or dead-lettered. */
  get undeliverable(): Omit<UndeliverableTally, "add"> {
    return this.#core.undeliverable;
  }

  /** Returns the ids of the topics and their partitions, ascending. */
  ids(): readonly QueueId[] {
    return this.#core.queueOrder.filter((id) => this.has(id));
  }

  /** Whether the last logged result for a non-empty lane says that its queue has its maximum length. */
  isLaneFull(source: number, lane: number): boolean {
    return this.#core.outboxOwner(source)?.topic?.fullLanes.has(lane) === true;
  }

  /** Returns by how many copies a full lane exceeds the limits at which it would overflow. */
  excessOf(source: number, lane: number): number {
    const queue = this.#core.outboxOwner(source);
    return queue === undefined ? 0 : excessOf(this.#core, queue, lane);
  }

  /** Returns the counts at a cluster time, or undefined if this group has no such topic. */
  counts(topicId: number, nowMs: number): CopyCounts | undefined {
    const queue = this.#core.queues.get(topicId);
    if (queue?.topic === undefined) return undefined;
    const { published, totals, subscriptions, fullLanes } = queue.topic;
    return {
      published,
      backlog: this.#backlog(queue, queue.lanes?.keys() ?? [], nowMs),
      nextOutboxNumber: queue.nextOutboxNumber,
      subscriptions: sortedEntries(subscriptions).map(([id, counters]) => ({
        id,
        filtered: Math.max(0, (counters.until ?? published) - counters.from - counters.matched),
        backlog: this.#backlog(queue, [id, id + 1], nowMs),
        isFull: fullLanes.has(id),
        ...counters.totals,
      })),
      ...totals,
    };
  }

  /**
   * Returns the counters from which rates are computed: the topic's published messages and delivered copies, followed
   * by the id and the delivered copies of each subscription. Returns undefined unless the topic has had a message.
   */
  rateCounters(topicId: number): readonly number[] | undefined {
    const topic = this.#core.queues.get(topicId)?.topic;
    if (topic === undefined || topic.published + topic.totals.delivered === 0) return undefined;
    const counters = [topic.published, topic.totals.delivered];
    for (const [id, { totals }] of topic.subscriptions) counters.push(id, totals.delivered);
    // The caller keeps the array, and a copy has no spare capacity.
    return counters.slice();
  }

  #backlog(queue: QueueState, lanes: Iterable<number>, nowMs: number): CopyBacklog {
    let [count, bytes, since] = [0, 0, nowMs];
    for (const id of lanes) {
      const lane = queue.lanes?.get(id);
      if (lane === undefined) continue;
      const [first] = messagesOf(this.#core, lane);
      count += lane.length;
      bytes += lane.copyBytes;
      since = Math.min(since, first?.page.visibleAt(first.position) ?? since);
    }
    return { count, bytes, oldestAgeMs: Math.floor(nowMs - since) };
  }
}
