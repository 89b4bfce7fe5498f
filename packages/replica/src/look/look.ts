/** What a leader is asked by who wants to see queues and messages, and takes none. */
import type {
  ExplainView,
  MessageView,
  PeekOrder,
  QueueId,
  QueueStats,
  Sequence,
} from "@kqueuey/queue";

export type LookQuestion =
  | {
      readonly kind: "peek";
      readonly queueId: QueueId;
      readonly order: PeekOrder;
      readonly after: number;
      readonly limit: number;
      /** How much of each body is wanted. */
      readonly bodyBytes: number;
    }
  | {
      readonly kind: "explain";
      readonly queueId: QueueId;
      /** The message's id, 16 bytes. */
      readonly id: Uint8Array;
    }
  | {
      readonly kind: "figures";
      /** Part of a name, whatever its case. */
      readonly search: string;
      /** Only these, by their whole names; none: all. */
      readonly names: readonly string[];
      readonly sort: FigureSort;
      readonly descending: boolean;
      readonly offset: number;
      readonly limit: number;
    };

export const FIGURE_SORTS = [
  "name",
  "available",
  "in_flight",
  "delayed",
  "oldest",
  "sent",
  "received",
  "deleted",
] as const;
export type FigureSort = (typeof FIGURE_SORTS)[number];

/** A message as the index has it, and its body record as far as it is wanted. */
export interface SeenMessage {
  readonly view: Omit<MessageView, "entry" | "offset">;
  /** Without the end of its body; undefined when no disk has it any more. */
  readonly record: Uint8Array | undefined;
  /** Of the whole body. */
  readonly bodyLength: number;
}

export type SeenQueue = Omit<QueueStats, "taken" | "granted" | "gone"> & {
  /** Cluster second in which the first message that is still there was sent; undefined when there is none. */
  readonly oldestSecond: number | undefined;
  /** Thousandths of a message a second. */
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
  /** Receives that wait. */
  readonly waiting: number;
};

export type LookAnswer =
  | { readonly kind: "no-queue" }
  | {
      readonly kind: "peeked";
      readonly messages: readonly SeenMessage[];
      readonly nextAfter: Sequence | undefined;
    }
  | {
      readonly kind: "explained";
      readonly why: Omit<ExplainView, "message" | "blocker">;
      /** Undefined: it is gone. No body comes with it. */
      readonly message: SeenMessage | undefined;
      readonly blocker: SeenMessage["view"] | undefined;
      /** Receives of the queue that wait. */
      readonly waiting: number;
      /** How long ago the last receive of the queue came to this leader; undefined when none did. */
      readonly askedAgoMs: number | undefined;
    }
  | {
      readonly kind: "figures";
      readonly queues: readonly SeenQueue[];
      readonly found: number;
      /** Of all queues; its id and name say nothing. */
      readonly total: Omit<SeenQueue, "id" | "name" | "deadLetterQueue">;
      readonly queueCount: number;
    };
