/** Public types of the listing of a queue's message groups. */
import type { Limit } from "./attribute-types.ts";
import type { CallOptions } from "./types.ts";

/** Options of {@link ClusterClient.listGroups}. */
export interface ListGroupsOptions extends CallOptions {
  /** Returns only this group. The list is empty if the group has no messages, pause, hold or limit of its own. */
  readonly groupId?: string;
}

/** The message groups of a queue, from {@link ClusterClient.listGroups}. */
export interface GroupList {
  /** Up to 1,000 groups: the paused ones, the held ones, the limited ones and then the others, each largest first. */
  readonly groups: readonly ListedGroup[];
  /** Whether the queue may have groups that are not listed. */
  readonly hasMore: boolean;
}

/** The backlog of one message group, and what holds it back. */
export interface ListedGroup {
  readonly groupId: string;
  /** The number of the group's messages in any state. */
  readonly messages: number;
  /** How many of those messages are in flight. */
  readonly inFlight: number;
  readonly isPaused: boolean;
  /** One of `pause`, `hold`, `rate` and `in_flight`. It is absent if nothing holds the group back. */
  readonly limitedBy?: string;
  /** The milliseconds until the hold ends or the rate limit allows a delivery. */
  readonly remainingMs?: number;
  /** The group's own limit, which replaces the queue's `groupLimit`. Nodes of release 2.0.0 do not report it. */
  readonly limit?: Limit;
}
