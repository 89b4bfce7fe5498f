/** What the APIs ask of who wants to see queues and messages, and takes none: a part of `Broker`. */
import type { BodyAttribute } from "@kqueuey/queue";
import type { CallContext } from "./call-context.ts";

export type PeekedState = "next" | "ready" | "delayed" | "in_flight" | "all" | "dead_letters";

export interface PeekQuery {
  readonly state: PeekedState;
  /** Only messages after this sequence; 0: all. */
  readonly after: number;
  readonly limit: number;
  /** How much of each body is shown. */
  readonly bodyBytes: number;
}

export interface PeekedMessage {
  readonly messageId: string;
  readonly sequence: number;
  readonly state: "ready" | "delayed" | "in_flight" | "moving";
  /** What is shown of the body. */
  readonly body: Uint8Array;
  readonly bodyLength: number;
  readonly attributes: readonly BodyAttribute[];
  readonly traceHeader: string | undefined;
  readonly sender: string;
  /** Wall clock, ms. */
  readonly sentAtMs: number;
  readonly firstReceivedAtMs: number | undefined;
  readonly receiveCount: number;
  /** Of its delay or lease. */
  readonly remainingMs: number | undefined;
  readonly groupId: string | undefined;
  readonly deduplicationId: string | undefined;
  readonly deadLetterSource: string | undefined;
  /** No disk has its body any more. */
  readonly isLost: boolean;
  readonly lastFailure: string | undefined;
}

export interface PeekedPage {
  readonly messages: readonly PeekedMessage[];
  /** Undefined on the last page. */
  readonly nextAfter: number | undefined;
  /** Where the messages are. */
  readonly queue: string;
}

export type WhyNot =
  | "ready"
  | "behind"
  | "delayed"
  | "in_flight"
  | "blocked"
  | "paused"
  | "full"
  | "moving"
  | "dead_letter"
  | "gone";

/** Why a message isn't delivered now. */
export interface Explanation {
  /** One sentence. */
  readonly text: string;
  readonly reason: WhyNot;
  readonly sequence: number | undefined;
  readonly receiveCount: number;
  /** How long what holds it back lasts. */
  readonly remainingMs: number | undefined;
  /** The id of the message that its group waits for. */
  readonly blockedBy: string | undefined;
  readonly deadLetterQueue: string | undefined;
}

export interface FiguresQuery {
  readonly search: string;
  /** Only these; none: all. */
  readonly queues: readonly string[];
  readonly sort: string;
  readonly descending: boolean;
  readonly offset: number;
  readonly limit: number;
}

export interface QueueFigures {
  readonly queue: string;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
  readonly oldestMs: number;
  readonly sentPerSecond: number;
  readonly receivedPerSecond: number;
  readonly deletedPerSecond: number;
  readonly receivesWaiting: number;
  readonly isPaused: boolean;
  readonly deadLetterQueue?: string | undefined;
}

export interface FiguresPage {
  readonly queues: readonly QueueFigures[];
  readonly found: number;
  readonly total: QueueFigures;
  readonly queueCount: number;
}

export interface Looking {
  peekMessages(context: CallContext, queue: string, query: PeekQuery): Promise<PeekedPage>;
  explainMessage(context: CallContext, queue: string, messageId: string): Promise<Explanation>;
  listQueueFigures(context: CallContext, query: FiguresQuery): Promise<FiguresPage>;
}
