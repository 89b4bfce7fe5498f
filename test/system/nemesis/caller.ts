/**
 * The interface through which the load uses a client library. A failed call may or may not have taken effect. The load
 * does not retry it, because only the library can retry safely.
 */

/** A received message, independent of the library that received it. */
export interface Received {
  readonly body: string;
  readonly messageId: string;
  readonly receiptHandle: string;
  readonly receiveCount: number;
  /** Orders the grants of one message. */
  readonly fencingToken: number;
  /** The minimum duration of the lease, counted from the start of the call. */
  readonly leaseMs: number;
}

/** The outcome of a tombstone. It is "unknown" if the library cannot tell whether it took effect. */
export type Outcome = "effective" | "gone" | "stale" | "unknown";

/** Adapts one client library for the load. */
export interface Caller {
  readonly name: string;
  /** Sends the bodies and returns their message ids in the same order, with undefined for a failed entry. */
  send(bodies: readonly string[]): Promise<readonly (string | undefined)[]>;
  receive(count: number, waitMs: number): Promise<readonly Received[]>;
  tombstone(messages: readonly Received[]): Promise<readonly Outcome[]>;
  release(messages: readonly Received[]): Promise<void>;
  close(): Promise<void>;
}

/** The settings of a `Caller`. */
export interface CallerOptions {
  readonly name: string;
  readonly endpoints: readonly string[];
  readonly queue: string;
  /** The queue's visibility timeout. */
  readonly visibilityTimeoutMs: number;
}
