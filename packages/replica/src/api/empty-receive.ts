/** The event that says why a receive returned no messages. The host writes it to the log output at the debug level. */

/** Why a receive returned no messages. Operators see these values, which docs/specification/diagnoses.md lists. */
export type EmptyReason =
  | "no-messages"
  | "paused"
  /** Other receives were first, and get the available messages. */
  | "reserved"
  /** A rate limit, a concurrency limit or the hold of a message group withholds the available messages. */
  | "limited"
  /** The available messages of a FIFO queue wait for earlier ones. */
  | "groups-blocked"
  /** No partition of a partitioned queue offered a message. */
  | "partitions-empty"
  /** A retry of the same request has taken the place of this attempt. */
  | "superseded"
  /** The receive is a retry, and gets only the messages that its first attempt still holds. */
  | "replayed"
  /** All leased messages were withheld, because their bodies are lost on every replica. */
  | "bodies-lost"
  | "shutdown";

/** An empty response. Only the leader of a queue or partition knows the numbers of its messages. */
export interface EmptyReceive {
  /** The queue's name, or undefined if the queue has just been deleted. */
  readonly queue: string | undefined;
  readonly reason: EmptyReason;
  readonly available?: number;
  readonly inFlight?: number;
  readonly delayed?: number;
}

/** The part of the engine's events that reports empty responses. */
export interface EmptyReceiveEvents {
  /** The host leaves it out unless debug logging is on, and the engine then does not examine the queue. */
  readonly emptyReceive?: ((event: EmptyReceive) => void) | undefined;
}
