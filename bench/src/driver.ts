/**
 * The minimal client interface that the workloads need from a queue system. Each driver is tuned as an experienced user
 * of that system would tune it, and its header says how.
 */
import type { DriverFeature } from "./load-protocol.ts";

/** The jobs per second of a limit that no system reaches. It is the highest that KQueuey accepts. */
export const UNREACHED_RATE = 100_000;

/** The messages that one receive returned. */
export interface Batch {
  readonly bodies: readonly Uint8Array[];
  /** Acknowledges the messages. Resolves when the system's client considers them acknowledged. */
  acknowledge(): Promise<void>;
}

/** A client of one queue system, bound to one queue. */
export interface Driver {
  /** Creates the queue with the configured replication and durability, and prepares to send and receive. */
  open(queue: string, feature?: DriverFeature): Promise<void>;
  /** Like `open`, but subscribes the queue to a topic, to which `send` then publishes. Only W9 uses it. */
  subscribe?(topic: string, queue: string): Promise<void>;
  /** Resolves when the server has confirmed every message. */
  send(bodies: readonly Uint8Array[]): Promise<void>;
  /** Returns at most `max` messages, or an empty batch after about `waitMs`. */
  receive(max: number, waitMs: number): Promise<Batch>;
  /** Starts running `handle` for each message, using the system's own worker if it has one. Only W8 uses it. */
  work?(concurrency: number, handle: (body: Uint8Array) => void): Promise<void>;
  /** Returns the number of waiting messages that the server reports. */
  depth(): Promise<number>;
  close(): Promise<void>;
}

/** The result of a receive that timed out. */
export const NO_MESSAGES: Batch = { bodies: [], acknowledge: () => Promise.resolve() };
