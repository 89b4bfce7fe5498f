/** The auditor's model of a topic in its data group. Publications and copies are kept for the whole run. */
import type { MessageId } from "../../history/event.ts";
import type { Queue } from "../model.ts";
import type { Match, PublishedMessage } from "./topic-commands.ts";

/** The results of a shipment for one message, by their numbers in the log. */
export const RESULTS = [
  "stored",
  "omitted",
  "no-queue",
  "full",
  "queue-full",
  "unsuitable",
] as const;
/** One of `RESULTS`. */
export type Result = (typeof RESULTS)[number];

/** The reasons of a recall, by their numbers in the log. */
export const RECALL_REASONS = ["target-gone", "lost-body", "forbidden", "full"] as const;
/** Why a copy has left a lane without being stored, or has not entered it. */
export type Cause =
  (typeof RECALL_REASONS)[number] | "overflow" | "unsuitable" | "discarded" | "topic-removed";

/** A message that a topic has accepted, and that is not a duplicate. */
export interface Publication extends PublishedMessage {
  readonly id: MessageId;
  readonly topic: Topic;
  readonly sequence: number;
  /** The entry that has the publish and its body. */
  readonly index: number;
  /** One for each match. */
  readonly copies: Copy[];
}

/** The decision that a copy will not reach the queue of one of its two lanes. */
export interface Diversion {
  readonly cause: Cause;
  readonly index: number;
  readonly isFromDeadLetterLane: boolean;
  /** False if the copy was passed on to its dead-letter lane. */
  readonly isDropped: boolean;
}

/** The copy of a publication for one subscription. */
export interface Copy {
  readonly publication: Publication;
  readonly subscription: number;
  /** Whether its publish has said that no overflow may drop it. */
  readonly isKept: boolean;
  /** 0 for a copy that was dropped by its publish, and so never had a number. */
  sequence: number;
  /** The subscription's id, or the next id for its dead-letter lane. */
  lane: number;
  state: "waiting" | "shipped" | "delivered" | "dead-lettered" | "dropped";
  /** The entry in which the copy left its topic, or infinity. */
  leftAt: number;
  /** The result that the topic's group has logged for each shipment of the copy. */
  readonly results: Result[];
  readonly diversions: Diversion[];
}

/** A topic, or one of its partitions. */
export class Topic {
  /** The hidden queue, which has the topic's ids, seal and sequence numbers, and never has a message. */
  readonly queue: Queue;
  /** The highest version that the topic has seen. */
  version = 0;
  /** The number of copies at which a full lane overflows, and at which any other lane throttles publishes. */
  limits: { readonly full: number; readonly backlog: number } = {
    full: 100_000,
    backlog: 1_000_000,
  };
  readonly publications: Publication[] = [];
  /** The copies of all lanes, in the order in which they entered their current lanes. */
  readonly waiting: Set<Copy> = new Set();
  readonly fullLanes: Set<number> = new Set();

  constructor(queue: Queue) {
    this.queue = queue;
  }

  lane(id: number): Copy[] {
    return [...this.waiting].filter(({ lane }) => lane === id);
  }

  overflows(lane: number): boolean {
    return this.fullLanes.has(lane) && this.lane(lane).length >= this.limits.full;
  }

  /** A full lane throttles publishes only if its subscription keeps its copies. */
  throttles({ id, isKept }: Match): boolean {
    return [id, id + 1].some(
      (lane) =>
        (isKept || !this.fullLanes.has(lane)) && this.lane(lane).length >= this.limits.backlog,
    );
  }

  /** A sealed partition accepts only the FIFO message groups of which it still has a copy. */
  turnsAway(group: string): boolean {
    if (!this.queue.isSealed) return false;
    if (this.queue.fifo === undefined) return true;
    return ![...this.waiting].some(({ publication }) => publication.group === group);
  }
}
