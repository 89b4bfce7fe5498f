/** The broker's calls that list, redrive and count the children of parents. Its types mirror the protobuf messages. */
import type { HotChildCounts } from "@kqueuey/contract";
import type { CallContext } from "./call-context.ts";
import type { DeadLetterSelection, LeftMessages } from "./dead-letter-api.ts";

/** One request of a walk over a parent's descendants. */
export interface FlowPage {
  readonly messageId: string;
  /** The cursor of the previous response, or "" for the first request. */
  readonly cursor: string;
}

/** A parent, by the queue to which it was sent and its message id. */
export interface ParentName {
  readonly queue: string;
  readonly id: string;
}

/** The message that holds an unfinished place. */
export interface Child {
  readonly queue: string;
  /** For a dead letter, the queue in which it has failed, unless that is deleted or hidden from the caller. */
  readonly source: string | undefined;
  readonly messageId: string;
  /** It is 0 for a follow-up message that has yet to reach `queue`. */
  readonly sequence: number;
  readonly state: "available" | "delayed" | "in_flight" | "moving" | "dead" | "waiting";
  /** Undefined if the caller may not inspect the parent's queue. */
  readonly parent: (ParentName & { readonly index: number }) | undefined;
  readonly children: HotChildCounts | undefined;
}

/** One page of a parent's descendants. */
export interface ChildrenPage {
  readonly children: readonly Child[];
  /** "" on the last page. */
  readonly cursor: string;
  /** The number of queues and partitions whose children are missing, because their Raft groups are unavailable. */
  readonly unavailable: number;
  /** The number of children that the page lacks, because the caller may not inspect their queues. */
  readonly forbidden: number;
}

/** The result of one call of `redriveChildren`. */
export interface RedrivenChildren {
  readonly redriven: number;
  readonly left: readonly LeftMessages[];
  /** "" once all descendants have been passed. */
  readonly cursor: string;
}

/** The messages of a queue or a selection for which a parent still waits. */
export interface CountedChildren {
  readonly count: number;
  /** Whether the count has stopped at its limit, so that there may be more. */
  readonly isPartial: boolean;
  /** A few of those parents. */
  readonly parents: readonly ParentName[];
}

/** Whether the caller may inspect the messages of a queue. */
export type MayInspect = (queue: string) => boolean;

/** Whether the caller may return a dead letter in `store` to its owner. */
export type MayRedrive = (store: string, owner: string, needsSendRight: boolean) => boolean;

/** The broker's calls on the children of parents. They need feature level 11. */
export interface ChildrenApi {
  /** Lists one holder for each unfinished place of a parent and of its waiting descendants, depth first. */
  listChildren(
    context: CallContext,
    queue: string,
    query: FlowPage & { readonly isDeadOnly: boolean; readonly limit: number },
    mayInspect?: MayInspect,
  ): Promise<ChildrenPage>;
  /** Redrives a bounded number of the dead letters that `listChildren` shows. Repeat it until the cursor is empty. */
  redriveChildren(
    context: CallContext,
    queue: string,
    page: FlowPage,
    mayRedrive?: MayRedrive,
  ): Promise<RedrivenChildren>;
  /** Counts the messages of a queue, or of a selection in it, that hold unfinished places of waiting parents. */
  countChildren(
    context: CallContext,
    queue: string,
    query: { readonly selection?: DeadLetterSelection | undefined },
    mayInspect?: MayInspect,
  ): Promise<CountedChildren>;
}
