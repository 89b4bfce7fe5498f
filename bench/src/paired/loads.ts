/** Defines the loads that a paired sample can apply, and the messages that a subject sends to its load process. */
import type { Target } from "../load-protocol.ts";

/** The size of every message body in a sample. */
export const BODY_BYTES = 128;

/** Senders and as many receivers that use the native client. One operation is one acknowledged message. */
export interface NativeLoadSpec {
  readonly kind: "native";
  readonly senders: number;
  readonly batch: number;
  /** Senders stay at most this many messages ahead of the acknowledgements. */
  readonly window: number;
}

/** Callers of the SQS API that each send, receive and delete in turn. One operation is one successful call. */
export interface SqsLoadSpec {
  readonly kind: "sqs";
  readonly callers: number;
  /** Whether a cycle moves ten messages with the four actions of W7, instead of one message with three. */
  readonly isBatched: boolean;
  /** Whether the callers are spread over all nodes, as behind a load balancer. Otherwise they call the leader. */
  readonly isSpread: boolean;
}

/** The load of one sample. */
export type Load =
  | NativeLoadSpec
  | SqsLoadSpec
  | { readonly kind: "latency"; readonly rate: number };

/** The load of W1. */
export const BATCHES: NativeLoadSpec = { kind: "native", senders: 8, batch: 1_000, window: 20_000 };

/** The load of W3. It starts a worker that keeps prefetching, so it must be the last load of a subject. */
export const SINGLE_MESSAGES: NativeLoadSpec = {
  kind: "native",
  senders: 32,
  batch: 1,
  window: 5_000,
};

/** SQS calls with one message each, at all nodes. */
export const SQS_CALLS: SqsLoadSpec = {
  kind: "sqs",
  callers: 64,
  isBatched: false,
  isSpread: true,
};

/** The servers and the queue that a load process uses. */
export interface LoadTarget {
  readonly target: Target;
  readonly queue: string;
}

/** Tells a load process to start operations for `ms` milliseconds, and then to complete those in progress. */
export interface LoadCommand {
  readonly load: Load;
  readonly ms: number;
}
