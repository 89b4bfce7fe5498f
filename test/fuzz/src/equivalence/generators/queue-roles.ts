/**
 * The queues of programs. The order of a standard queue is a freedom, but a limit or a partial receive turns that order
 * into a choice of messages, after which two correct deployments would have different states. The roles therefore let
 * only sequential calls, and moves without partitions, put messages into a queue whose order matters.
 */

/** What a program may do with a queue. */
export interface QueueRole {
  readonly name: string;
  /**
   * - `unordered`: a standard queue without limits. Programs always receive all its available messages.
   * - `grouped`: a standard queue with limits per message group.
   * - `bounded`: a standard queue that is never partitioned. It may have a maximum length and a queue-wide limit.
   * - `fifo`: a FIFO queue, which may have limits per message group.
   */
  readonly kind: "unordered" | "grouped" | "bounded" | "fifo";
  /** It is absent if the queue is itself a dead-letter queue. */
  readonly deadLetters?: QueueRole;
}

const DEAD: QueueRole = { name: "dead", kind: "unordered" };

/** The queue that every program has. */
export const JOBS: QueueRole = { name: "jobs", kind: "unordered", deadLetters: DEAD };

/** The queue of the messages that wait for their children. Only the generators of fan-in name it. */
export const PARENTS = {
  name: "parents",
  kind: "unordered",
  deadLetters: { name: "parents-dead", kind: "unordered" },
} as const satisfies QueueRole;

/** The queues from which a program picks some more. */
export const OTHER_QUEUES: readonly QueueRole[] = [
  { name: "mail", kind: "unordered", deadLetters: DEAD },
  { name: "hooks", kind: "grouped", deadLetters: { name: "hooks-dead", kind: "unordered" } },
  { name: "small", kind: "bounded", deadLetters: { name: "small-dead", kind: "bounded" } },
  { name: "orders.fifo", kind: "fifo", deadLetters: { name: "dead.fifo", kind: "fifo" } },
];
