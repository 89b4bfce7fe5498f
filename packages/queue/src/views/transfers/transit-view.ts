/**
 * The read-only view of the messages in transit: the dead letters, retries and follow-up messages that have left the
 * depth of their source queue, and that their target is not yet known to have stored.
 */

import type { StoredMessage } from "../../format/commands/outcome.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { findInOutbox, messagesOf, purposeOf } from "../../state/outbox-messages.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { OutboxLane } from "../../state/transfers/outbox-lane.ts";

/** The messages that are in transit from one queue. */
export interface InTransit {
  readonly count: number;
  /** How long the oldest of them has been in transit. */
  readonly oldestAgeMs: number;
}

/** Selects lanes of a queue. Only "outbox" selects any while the outbox has nothing but the messages of move tasks. */
export type LaneScope = "dead-letters" | "in-transit" | "outbox";

/** The last message of a lane. */
export interface LaneTail {
  readonly lane: OutboxLane;
  /** The message's number in the outbox. These numbers increase along a lane. */
  readonly number: number;
  /** The cluster time at which the message entered the outbox. */
  readonly queuedAt: number;
}

/** The messages in transit from the queues of one state machine. */
export class TransitView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** The non-empty lanes of all queues. A lane that has been emptied never gets another message. */
  get lanes(): ReadonlySet<OutboxLane> {
    return this.#core.transfers.lanes;
  }

  /** Whether a queue's outbox has messages. It is cheap enough to call for every request. */
  hasOutbox(queue: number): boolean {
    return this.lanes.size > 0 && (this.#core.outboxOwner(queue)?.outbox ?? 0) > 0;
  }

  /** Whether the message at a position, which was in the outbox, is back in its queue. */
  hasReturned({ queueId, sequence }: StoredMessage): boolean {
    const page = this.#core.queues.get(queueId)?.find(sequence);
    const state = page?.state(sequence - page.firstSequence) ?? STATE.dead;
    return state !== STATE.dead && state !== STATE.outbox;
  }

  /** Whether the message at a position is unique and still in the outbox. */
  isUniqueInTransit({ queueId, sequence }: StoredMessage): boolean {
    const page = this.#core.queues.get(queueId)?.find(sequence);
    if (page === undefined) return false;
    const position = sequence - page.firstSequence;
    return page.state(position) === STATE.outbox && page.job(position)?.isUnique === true;
  }

  /** Returns the outbox number of a lane's first message, or infinity if the lane has been emptied. */
  headNumber(lane: OutboxLane): number {
    const head = this.lanes.has(lane) ? this.#messageAt(lane, 0) : undefined;
    return head?.page.token(head.position) ?? Number.POSITIVE_INFINITY;
  }

  /** Returns the outbox number of the message at a position of a lane, or the next number if the lane is shorter. */
  numberAt(lane: OutboxLane, index: number): number {
    const message = index < lane.length ? this.#messageAt(lane, index) : undefined;
    return message?.page.token(message.position) ?? this.nextNumber(lane.source);
  }

  /** Returns the last message of each selected lane of a queue. */
  tails(source: number, scope: LaneScope): readonly LaneTail[] {
    const queue = this.#core.outboxOwner(source);
    if (queue === undefined || (scope !== "outbox" && queue.inTransit === 0)) return [];
    const tails: LaneTail[] = [];
    for (const lane of queue.lanes?.values() ?? []) {
      if (scope === "dead-letters" && lane.target !== queue.attributes.deadLetter?.queueId)
        continue;
      const tail = this.tail(lane);
      if (tail !== undefined) tails.push(tail);
    }
    return tails;
  }

  /** Returns the last message of a lane. */
  tail(lane: OutboxLane): LaneTail | undefined {
    const last = this.#messageAt(lane, lane.length - 1);
    if (last === undefined) return undefined;
    const { page, position } = last;
    return { lane, number: page.token(position), queuedAt: page.visibleAt(position) };
  }

  /** Returns the non-empty lanes of a queue or topic, by their targets. */
  lanesOf(source: number): ReadonlyMap<number, OutboxLane> {
    return this.#core.outboxOwner(source)?.lanes ?? new Map<number, OutboxLane>();
  }

  /** Returns the number of the next message that enters the outbox of a queue or topic. */
  nextNumber(source: number): number {
    return this.#core.outboxOwner(source)?.nextOutboxNumber ?? 0;
  }

  /** Describes a queue's messages in transit at a cluster time, or returns undefined if it has none. */
  of(source: number, nowMs: number): InTransit | undefined {
    const queue = this.#core.outboxOwner(source);
    if (queue === undefined || queue.inTransit === 0) return undefined;
    let since = nowMs;
    for (const lane of queue.lanes?.values() ?? []) {
      for (const message of messagesOf(this.#core, lane)) {
        if (purposeOf(message) === "move") continue;
        since = Math.min(since, message.page.visibleAt(message.position));
        break;
      }
    }
    return { count: queue.inTransit, oldestAgeMs: Math.floor(nowMs - since) };
  }

  /** Yields the name of each queue or partition that has messages in transit, even if it has been deleted. */
  *sources(nowMs: number): Iterable<readonly [name: string, messages: InTransit]> {
    for (const id of new Set(Array.from(this.lanes, ({ source }) => source))) {
      if (this.#core.outboxOwner(id)?.topic !== undefined) continue;
      const [name, messages] = [this.#core.outboxOwner(id)?.name, this.of(id, nowMs)];
      if (name !== undefined && messages !== undefined) yield [name, messages];
    }
  }

  #messageAt(lane: OutboxLane, index: number): Located | undefined {
    const { source: queue, target } = lane;
    return findInOutbox(this.#core, { queue, sequence: lane.at(index), target });
  }
}

/** Combines the messages in transit from two queues or partitions. */
export function addInTransit(one: InTransit | undefined, other: InTransit): InTransit {
  return {
    count: (one?.count ?? 0) + other.count,
    oldestAgeMs: Math.max(one?.oldestAgeMs ?? 0, other.oldestAgeMs),
  };
}
