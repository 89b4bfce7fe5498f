/** The part of `Broker` with which a client moves messages to another system. jobs.proto documents the fields. */
import type { CallContext } from "./call-context.ts";
import type { NewMessage } from "./new-message.ts";

/** A stored message, in the form in which it is sent again. */
export interface ExportedMessage {
  readonly messageId: string;
  readonly handle: string;
  readonly obstacle: "in_flight" | "slot" | "expired" | "lost" | undefined;
  readonly message: NewMessage;
}

/** One page of the messages of a queue. */
export interface ExportedPage {
  readonly messages: readonly ExportedMessage[];
  readonly nextAfter: string | undefined;
  readonly isPaused: boolean;
}

/** Reads and removes messages without receiving them. */
export interface ExportApi {
  /** `after` is empty for the first page. */
  exportMessages(
    context: CallContext,
    queue: string,
    query: { readonly after: string; readonly limit: number },
  ): Promise<ExportedPage>;
  removeMessages(context: CallContext, queue: string, handles: readonly string[]): Promise<void>;
}
