/** The part of `Broker` with which a client moves messages to another system. jobs.proto documents the fields. */
import type { SendOrder } from "@kqueuey/queue";
import type { CallContext } from "./call-context.ts";
import type { NewMessage } from "./new-message.ts";

/** A stored message, in the form in which it is sent again. */
export interface ExportedMessage {
  readonly messageId: string;
  readonly handle: string;
  readonly obstacle: "in_flight" | "slot" | "expired" | "lost" | "parent" | "child" | undefined;
  readonly message: NewMessage;
  readonly deduplicationId: string | undefined;
  readonly failure: string | undefined;
  readonly order: SendOrder | undefined;
}

/** A message from another queue or system. */
export interface ImportedMessage {
  readonly importId: string;
  readonly message: NewMessage;
  readonly order?: SendOrder | undefined;
}

/** What a queue has done with an imported message. */
export interface ImportResult {
  readonly outcome: "stored" | "duplicate" | "superseded" | "conflict";
  readonly messageId?: string;
}

/** One page of the messages of a queue. */
export interface ExportedPage {
  readonly messages: readonly ExportedMessage[];
  readonly nextAfter: string | undefined;
  readonly isPaused: boolean;
}

/** Reads and removes messages without receiving them, and stores such messages. */
export interface ExportApi {
  /** `after` is empty for the first page. */
  exportMessages(
    context: CallContext,
    queue: string,
    query: { readonly after: string; readonly limit: number },
  ): Promise<ExportedPage>;
  removeMessages(context: CallContext, queue: string, handles: readonly string[]): Promise<void>;
  importMessages(
    context: CallContext,
    queue: string,
    messages: readonly ImportedMessage[],
  ): Promise<readonly ImportResult[]>;
  /** Resolves with the lock's token after the call. */
  lockExport(
    context: CallContext,
    queue: string,
    change: { readonly expected: string; readonly token: string },
  ): Promise<string>;
}
