/** Public types for move tasks, which move messages from one queue to others. */
import type { LeftMessages } from "./dead-letter-types.ts";
import type { CallOptions } from "./types.ts";

/** Options of {@link ClusterClient.redrive}. */
export interface RedriveOptions extends CallOptions {
  /** The queue to move the dead letters to. By default each returns to the queue that it came from. */
  readonly destination?: string;
  /** The maximum number of messages to move per second. By default the server chooses the rate. */
  readonly messagesPerSecond?: number;
}

/** A background task that moves the messages of a queue, for example to redrive dead letters. */
export interface MoveTask {
  /** The task id, a UUID. */
  readonly taskId: string;
  readonly status: MoveTaskStatus;
  /**
   * Why the task failed, or `undefined` if it did not: `"no-source"` (a message has no source queue to return to),
   * `"queue-gone"` (a queue was deleted) or `"too-long"` (the task ran for 36 hours).
   */
  readonly failure: string | undefined;
  /**
   * The destination queue. It is `undefined` if each message returns to its source queue, or if the destination was
   * deleted.
   */
  readonly destination: string | undefined;
  /** The rate limit that the task was started with, if any. */
  readonly messagesPerSecond: number | undefined;
  /** The number of messages moved so far. */
  readonly moved: number;
  /** How many messages, if any, stayed in the source because their slots in the destination were occupied. */
  readonly skipped?: number;
  /** The messages that the task has passed without moving them, including `skipped`. Absent if there are none. */
  readonly left?: readonly LeftMessages[];
  /** The number of messages that were available when the task started. */
  readonly toMove: number;
  /** When the task started, as a Unix timestamp in milliseconds. */
  readonly startedAtMs: number;
}

/** The state of a {@link MoveTask}. */
export type MoveTaskStatus = "running" | "completed" | "cancelled" | "failed";
