/** Public types for counting, redriving and deleting dead letters. */

/**
 * The dead letters that a call covers. A queue's name means the letters that failed in that queue, or those that it
 * stores if it is only a dead-letter queue. A name that could mean both is refused with `INVALID_ARGUMENT`.
 */
export type DeadLetterTarget = string | DeadLetterFilter | DeadLetterSelection;

/** Names dead letters unambiguously. It needs at least one of its properties. */
export interface DeadLetterFilter {
  /** The queue in which the messages failed. Without `store`, they are those in its current dead-letter queue. */
  readonly source?: string | undefined;
  /** The dead-letter queue that holds the messages. Without `source`, they are those of all sources. */
  readonly store?: string | undefined;
}

/** The dead letters that {@link ClusterClient.describeDeadLetters} has counted, and none that arrive later. */
export interface DeadLetterSelection {
  /** The dead-letter queue that holds the messages. */
  readonly store: string;
  /** The queue in which they failed, or `undefined` if they may have several sources. */
  readonly source: string | undefined;
  /** An opaque record of what was counted. */
  readonly token: string;
}

/** The exact counts from {@link ClusterClient.describeDeadLetters}. */
export interface DeadLetterDescription {
  /** Pass it to another call to cover only these letters. It is `undefined` if the queue has no dead-letter queue. */
  readonly selection: DeadLetterSelection | undefined;
  /** The number of selected dead letters. */
  readonly count: number;
  /** The selected dead letters by source, largest first. */
  readonly sources: readonly DeadLetterCount[];
  /** The number of other messages in the dead-letter queue: live messages, and the letters of other sources. */
  readonly otherMessages: number;
  /** The source's dead letters in other queues, such as the dead-letter queues of its subscriptions. */
  readonly elsewhere: readonly DeadLetterCount[];
}

/** The dead letters of one source in one dead-letter queue. */
export interface DeadLetterCount {
  readonly store: string;
  /** One of `queue`, `deleted` (all sources that were deleted) and `hidden` (all that the caller may not see). */
  readonly kind: string;
  /** The name of the source, if `kind` is `queue`. */
  readonly source: string | undefined;
  readonly count: number;
}

/** The messages that a redrive or a purge has left in their queue for one reason. */
export interface LeftMessages {
  /**
   * One of `source_deleted`, `not_allowed` (the caller may not send to the source), `refused` (by the destination),
   * `slot` (occupied in the destination), `in_flight`, `not_ready` (in flight or delayed) and `moving`.
   */
  readonly reason: string;
  readonly count: number;
}

/** The result of {@link ClusterClient.purgeDeadLetters}. */
export interface PurgedDeadLetters {
  /** The number of deleted letters. It can be too low if a request had to be repeated. */
  readonly deleted: number;
  /** The letters that were not deleted. Absent if there are none. */
  readonly left?: readonly LeftMessages[];
}
