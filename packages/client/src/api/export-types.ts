/** Public types for moving messages to another system without receiving them. */
import type { CallOptions } from "./call-options.ts";
import type { JobOptions } from "./new-message.ts";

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
   * have `expired` when it is due, or its body is `lost`.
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
