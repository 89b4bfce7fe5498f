/** The types of the calls that list and redrive the children of a parent. */
import type { CallOptions } from "./call-options.ts";
import type { LeftMessages } from "./dead-letter-types.ts";
import type { ChildCounts, ParentRef } from "./new-message.ts";

/** Options of {@link QueueHandle.children}. `timeoutMs` applies to each page of up to 1,000 children. */
export interface ChildrenOptions extends CallOptions {
  /** Lists only the dead letters. */
  readonly deadOnly?: boolean | undefined;
}

/** The message that holds an unfinished place in a parent, or in one of that parent's descendants. */
export interface Child {
  /** The queue that stores the message. For a dead letter, it is the dead-letter queue. */
  readonly queue: string;
  /** For a dead letter, the queue in which it has failed, unless that is deleted or you may not inspect it. */
  readonly source?: string;
  readonly messageId: string;
  /** As in a peek of `queue`, or 0 for a follow-up message that is still on its way there. */
  readonly sequence: number;
  /** One of `available`, `delayed`, `in_flight`, `moving`, `dead`, and `waiting` for its own children. */
  readonly state: string;
  /** The place that the message holds. Absent if you may not inspect the queue of that parent. */
  readonly parent?: Pick<ParentRef, "queue" | "id" | "index">;
  /** Set if the message is itself a parent. */
  readonly children?: ChildCounts;
}

/** The result of {@link QueueHandle.redriveChildren}. */
export interface RedrivenChildren {
  /** The number of redriven dead letters. It can be too low if a request had to be repeated. */
  readonly redriven: number;
  /** The dead letters that were not redriven. Absent if there are none. */
  readonly left?: readonly LeftMessages[];
}
