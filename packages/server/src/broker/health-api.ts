/** The broker's verdict on the health of queues. Its types mirror inspect.proto, which describes the fields. */
import type { Finding } from "@kqueuey/contract";
import type { CallContext } from "./call-context.ts";
import type { QueueStats } from "./inspect-api.ts";

/** Selects the queues to judge. Empty texts select all of them. */
export interface QueueHealthQuery {
  readonly queue: string;
  readonly search: string;
  /** Asks for `queuesByKind`. */
  readonly listsKinds?: boolean;
}

/** What a restricted access key may learn. */
export interface QueueAccess {
  sees(queue: string): boolean;
  /** Whether the key may learn about the queue's workers and messages. */
  mayInspect(queue: string): boolean;
}

/** A finding about one queue. It has a cause and facts if it is the queue's diagnosis. */
export interface QueueFinding extends Finding {
  readonly cause?: string;
  readonly facts?: string;
  readonly isExpected?: true;
}

/** The lists of queues, each with its most urgent queue first. */
export type QueueRankings = Readonly<
  Record<
    "failures" | "deadLetters" | "oldest" | "withoutWorkers",
    { readonly queues: readonly QueueStats[]; readonly count: number }
  >
>;

/** The verdict on the selected queues. */
export interface QueueHealth extends QueueRankings {
  readonly findings: readonly QueueFinding[];
  readonly notes: readonly Finding[];
  readonly queueCount: number;
  readonly diagnosedCount: number;
  readonly attentionCount: number;
  readonly unknownCount: number;
  readonly countedMs: number | undefined;
  /** All queues to which each kind of finding applies, most urgent first. It leaves out expected waits. */
  readonly queuesByKind?: Readonly<Record<string, readonly string[]>>;
}

/** The broker's health checks. */
export interface HealthApi {
  /** No part of the result names or counts a queue that `access` hides. */
  getQueueHealth(
    context: CallContext,
    query: QueueHealthQuery,
    access?: QueueAccess,
  ): Promise<QueueHealth>;
}
