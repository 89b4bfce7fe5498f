/**
 * The messages of one send request, from its wait for a window to its response. A batch changes only until its first
 * attempt. A send that it refuses has therefore never left the client, and every retry has the same content.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { Sent } from "../api/types.ts";
import type { SendWindow } from "../connections/send-window.ts";
import type { WindowedSend } from "../rpc/call.ts";
import { MESSAGE_OVERHEAD_BYTES, type SenderLoad } from "../rpc/send-backlog.ts";
import type { OutgoingMessage } from "./outgoing-message.ts";

/** A send is late only if it has less than this share of its timeout left, however short that timeout is. */
const LATE_TIMEOUT_SHARE = 1 / 2;

/** A single send, with the callbacks of its caller. */
export interface SendEntry {
  readonly message: OutgoingMessage;
  readonly resolve: (sent: Sent) => void;
  readonly reject: (error: unknown) => void;
  /** The caller's deadline, in monotonic milliseconds. */
  readonly endsMs: number;
  readonly timeoutMs: number;
  /** Whether the caller set its own timeout, in which case it also has its own timer. */
  readonly hasOwnTimeout: boolean;
  /** Whether the caller has stopped waiting. If the batch has not been sent yet, it leaves the message out. */
  isAbandoned: boolean;
}

/** The collaborators of `SendBatch`. */
export interface SendBatchDeps {
  readonly timers: Timers;
  readonly load: SenderLoad;
  /** The name of the queue or topic. */
  readonly name: string;
}

/** A batch of single sends, or a chunk of `sendBatch`. A chunk has no entries, and is never trimmed. */
export class SendBatch implements WindowedSend {
  readonly #deps: SendBatchDeps;
  #isFixed: boolean;
  flow = "";
  messages: readonly OutgoingMessage[];
  entries: readonly SendEntry[];
  bytes: number;

  constructor(
    deps: SendBatchDeps,
    messages: readonly OutgoingMessage[],
    entries: readonly SendEntry[] = [],
  ) {
    this.#deps = deps;
    this.#isFixed = entries.length === 0;
    this.messages = messages;
    this.entries = entries;
    this.bytes = weightOf(messages);
  }

  get isExempt(): boolean {
    return this.#deps.load.hasFailed;
  }

  /** Ends all changes, because a node may have received these messages. */
  fix(): void {
    this.#isFixed = true;
  }

  onEnter(window: SendWindow): void {
    this.#deps.load.window = window;
  }

  onStalled(): void {
    this.#deps.load.recordStall();
  }

  trim(neededMs: number): number {
    if (this.#isFixed) return this.bytes;
    const nowMs = this.#deps.timers.nowMs();
    const kept: SendEntry[] = [];
    let refusal: KQueueyError | undefined;
    for (const entry of this.entries) {
      if (entry.isAbandoned) continue;
      const leftMsMin = Math.min(neededMs, entry.timeoutMs * LATE_TIMEOUT_SHARE);
      const isLate = neededMs > 0 && entry.endsMs - nowMs < leftMsMin;
      if (isLate) {
        refusal ??= overloadError(this.#deps.name);
        entry.reject(refusal);
      } else kept.push(entry);
    }
    if (kept.length === this.entries.length) return this.bytes;
    this.entries = kept;
    this.messages = kept.map(({ message }) => message);
    this.bytes = weightOf(this.messages);
    return this.bytes;
  }
}

/** Creates the error for a send that the client refuses under sustained overload. */
export function overloadError(name: string): KQueueyError {
  const text = `the message for ${name} was not sent, because this client sends faster than the cluster stores: await some sends, or retry later`;
  return new KQueueyError("THROTTLED", text);
}

/** Returns what messages count for in a window and in the backlog. */
export function weightOf(messages: readonly OutgoingMessage[]): number {
  let bytes = messages.length * MESSAGE_OVERHEAD_BYTES;
  for (const message of messages) bytes += message.bytes;
  return bytes;
}
