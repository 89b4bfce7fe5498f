/** The broker's search across queues. The fields of its types are those of the protobuf messages. */
import type { CallContext } from "./call-context.ts";
import type { PeekedMessage } from "./inspect-api.ts";

/** The fields to which a search can be restricted. */
export const FIND_FIELDS = ["id", "key", "group"] as const;
/** The number of queues that a search can name. A search also starts no queue while it has this many open scans. */
export const SEARCH_QUEUES_MAX = 100;

/** The parameters of a search. */
export interface FindQuery {
  readonly text: string;
  readonly by?: (typeof FIND_FIELDS)[number] | undefined;
  /** Empty means all queues. */
  readonly queues: readonly string[];
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
  readonly cursor?: string | undefined;
}

/** A message or history record that matches a search. */
export interface FoundMessage {
  readonly queue: string;
  readonly state: "available" | "delayed" | "in_flight" | "moving" | "dead" | "finished";
  readonly holder: string;
  readonly message: PeekedMessage;
}

/** Something that a call has not searched. */
export interface SearchGap {
  readonly reason:
    | "unfinished"
    | "unavailable"
    | "in_transit"
    | "no_history"
    | "short_history"
    | "long_bodies"
    | "undecoded";
  readonly queues: readonly string[];
  readonly text: string;
}

/** The result of one call of a search. */
export interface FoundPage {
  readonly matches: readonly FoundMessage[];
  readonly gaps: readonly SearchGap[];
  readonly examined: number;
  readonly queuesSearched: number;
  /** Empty if the search has reached its end. */
  readonly cursor: string;
}

/** The search across queues. */
export interface FindApi {
  /** No part of the result names or counts a queue for which `mayRead` is false. */
  findMessages(
    context: CallContext,
    query: FindQuery,
    mayRead?: (queue: string) => boolean,
  ): Promise<FoundPage>;
}
