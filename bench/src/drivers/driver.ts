/**
 * The minimal client interface that the workloads need from a queue system. Each driver is tuned as an experienced user
 * of that system would tune it, and its header says how.
 */

/** The messages that one receive returned. */
export interface Batch {
  readonly bodies: readonly Uint8Array[];
  /** Acknowledges the messages. Resolves when the system's client considers them acknowledged. */
  acknowledge(): Promise<void>;
}

/** A client of one queue system, bound to one queue. */
export interface Driver {
  /** Creates the queue with the configured replication and durability, and prepares to send and receive. */
  open(queue: string): Promise<void>;
  /** Resolves when the server has confirmed every message. */
  send(bodies: readonly Uint8Array[]): Promise<void>;
  /** Returns at most `max` messages, or an empty batch after about `waitMs`. */
  receive(max: number, waitMs: number): Promise<Batch>;
  close(): Promise<void>;
}

/** The result of a receive that timed out. */
export const NO_MESSAGES: Batch = { bodies: [], acknowledge: () => Promise.resolve() };
