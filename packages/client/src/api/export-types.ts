/** Public types for moving messages to another system without receiving them. */
import type { CallOptions } from "./call-options.ts";
import type { BodyMessage, JobOptions } from "./new-message.ts";

/** Selects one page of exported messages. */
export interface ExportOptions extends CallOptions {
  /** The `nextAfter` of the previous page. */
  readonly after?: string | undefined;
  /** From 1 to 1,000. Default: 1,000. */
  readonly limit?: number | undefined;
}

/** A stored message with everything that is needed to send it again. */
export interface ExportedMessage {
  /** The message id. */
  readonly id: string;
  /** Identifies the message in `removeMessages`. */
  readonly handle: string;
  /**
   * Why the message must not be moved now: it is `in_flight`, it waits for the running message of its `slot`, it will
   * have `expired` when it is due, or its body is `lost`. A `parent` or a `child` can never be moved.
   */
  readonly obstacle: string | undefined;
  /** Valid input for `send`. `delayMs` and `ttlMs` are the times that remain. */
  readonly message: JobOptions & {
    readonly body: Uint8Array;
    readonly attributes: Readonly<
      Record<string, { readonly type: string; readonly value: string | Uint8Array }>
    >;
    readonly traceHeader: string | undefined;
    readonly groupId: string | undefined;
    readonly delayMs: number;
  };
  /** The deduplication key. */
  readonly key?: string | undefined;
  /** The last failure reason. */
  readonly failure?: string | undefined;
  /** Set for a message with a slot. */
  readonly order?: SendOrder | undefined;
}

/** Orders the messages of a slot across queues. Both numbers are below 2^48. */
export interface SendOrder {
  /** Identifies where the message was first stored. */
  readonly source: number;
  /** It is higher for a newer message of the same source. */
  readonly sequence: number;
}

/** A message from another queue or system. */
export interface ImportedMessage {
  /** Acts as the deduplication key of the import. */
  readonly importId: string;
  /** Its `key` only serves to find and cancel it. */
  readonly message: BodyMessage;
  /** Required for a message with a slot. */
  readonly order?: SendOrder | undefined;
}

/** What a queue has done with an imported message. */
export interface ImportResult {
  /** `stored`, `duplicate`, `superseded` (the slot has a newer message) or `conflict` (it has one of unknown age). */
  readonly outcome: string;
  /** The message id, for `stored` and `duplicate`. */
  readonly id: string | undefined;
}

/** One page of exported messages. */
export interface ExportedPage {
  /** In the order in which they were stored. An empty page is not necessarily the last one. */
  readonly messages: readonly ExportedMessage[];
  /** Undefined on the last page. */
  readonly nextAfter: string | undefined;
  /** True if the queue is paused, and no earlier receive can still get one of these messages. */
  readonly isPaused: boolean;
}
