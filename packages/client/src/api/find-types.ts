/** Public types of the search across queues. */
import type { CallOptions } from "./call-options.ts";
import type { PeekedMessage } from "./inspect-types.ts";

/** Options of {@link ClusterClient.findMessages}. */
export interface FindOptions extends CallOptions {
  /**
   * Compares the text with exactly one field: the id of a message or a publish, the deduplication key, or the message
   * group. By default the text may also occur, in any case, in a body, an attribute, a slot or an error.
   */
  readonly by?: "id" | "key" | "group" | undefined;
  /** Searches only these queues, at most 100, and their dead letters. Default: every queue that the caller may read. */
  readonly queues?: readonly string[] | undefined;
  /** Finds only messages that were sent or have finished since this Unix time, in milliseconds. */
  readonly sinceMs?: number | undefined;
  /** Finds only messages that were sent until this Unix time, in milliseconds. */
  readonly untilMs?: number | undefined;
  /** Continues a search that has the same text and options. Pass the `cursor` of its last page. */
  readonly cursor?: string | undefined;
}

/** The result of one call of {@link ClusterClient.findMessages}. */
export interface FoundPage {
  /** The matches in the order in which they were sent. A later page can have earlier messages. */
  readonly matches: readonly FoundMessage[];
  /** What this call did not search. */
  readonly gaps: readonly SearchGap[];
  /** The number of messages and history records that this call has compared. */
  readonly examined: number;
  /** The number of queues that this call has begun to search. */
  readonly queuesSearched: number;
  /** Continues the search, or is `undefined` if the search has reached its end. */
  readonly cursor: string | undefined;
}

/** A message or history record that matches a search. */
export interface FoundMessage {
  /** The queue to which the message belongs. For a dead letter, it is the queue in which the message failed. */
  readonly queue: string;
  /** One of `available`, `delayed`, `in_flight`, `moving`, `dead` and `finished` (see `message.finished`). */
  readonly state: string;
  /** The queue that stores the message or its history record. */
  readonly holder: string;
  /** The message, with up to 1,024 bytes of its body. */
  readonly message: PeekedMessage;
}

/** Something that a search has left out. */
export interface SearchGap {
  /** One of `unfinished`, `unavailable`, `in_transit`, `no_history`, `short_history`, `long_bodies` and `undecoded`. */
  readonly reason: string;
  readonly queues: readonly string[];
  /** A human-readable sentence. */
  readonly text: string;
}
