/** The description of a call, which its caller passes to `RpcClient`. */

import { KQueueyError, type Method, type PartitionKey, type WireWriter } from "@kqueuey/contract";
import type { SendWindow, WindowRequest } from "../connections/send-window.ts";
import type { NewFeature } from "../connections/supported-nodes.ts";

/** The part of a send or a publish that concerns the window of its connection. */
export interface WindowedSend extends WindowRequest {
  /** Whether the request bypasses the window, because its Raft group is known to be unavailable. */
  readonly isExempt: boolean;
  onEnter(window: SendWindow): void;
}

/** Describes one call: how to encode the request, decode the response and schedule it. */
export interface Call<A> {
  readonly method: Method;
  /** Selects the node to call. It is "" if the call does not concern a queue. */
  readonly queue: string;
  /** Selects the node to call if the queue is partitioned. `begin` may change it. */
  partitionKey?: PartitionKey;
  /** Whether executing the call twice would have an additional effect. Such a call carries a request id. */
  readonly mutates: boolean;
  /** Whether the call is a long poll. Long polls have their own permits, so they do not block other calls. */
  readonly isLongPoll: boolean;
  /** Set for a send or a publish. No other call waits for the window of its connection. */
  readonly send?: WindowedSend;
  /**
   * Whether the call can bear a slower failover, as most polls of workers can. It then waits while a large fleet
   * reconnects, and needs no fast detection of a silent node.
   */
  readonly mayDelayFailover?: boolean;
  /** If true, the pool takes a node that responds without a leader hint for the leader. `write` may change it. */
  seeksLeader?: boolean;
  /** Whether the caller already holds a permit for this call. */
  readonly hasPermit?: boolean;
  /** If true, an unavailable partition ends the call, and the caller decides how to retry. */
  readonly spansPartitions?: boolean;
  /** The minimum backoff after a refusal that states none. */
  readonly refusalPauseMs?: number;
  /** Whether THROTTLED ends the call, unless an earlier attempt may have taken effect. */
  readonly isOptional?: boolean;
  /** Names a feature of the call that an older node would ignore. The call fails at such a node. */
  readonly newFeature?: NewFeature | undefined;
  /** A timeout that starts when the call gets its permit. It applies unless the caller gave an overall timeout. */
  readonly permitTimeoutMs?: number | undefined;
  /** Set if an earlier call with the same request id may have taken effect, to the monotonic time of that call. */
  readonly uncertainSinceMs?: number | undefined;
  /**
   * While this returns true, the call outlasts its timeout until the cluster answers. Only a call that ends leases may
   * persist, because the fencing token makes its retry safe even after the cluster has forgotten the request id.
   */
  persists?(): boolean;
  /** Called when the call first gets a permit, and after it has yielded one. `write` then encodes a new request. */
  begin?(): void;
  /** Whether the call may be cancelled now and started again later, so that another call can use its permit. */
  mayYieldPermit?(): boolean;
  /** Encodes the request of one attempt. */
  write(writer: WireWriter): void;
  /** Decodes the response, whose payload is `bytes` from `start` on. */
  read(bytes: Uint8Array, start: number, timing: ResponseTiming): A;
  /** Called when an attempt has failed with an error that may be retried. */
  attemptFailed?(error: KQueueyError): void;
  /**
   * Called when the call gives up its request without a response. The returned function is called once, with the
   * response or error of the attempt that was in flight, or with undefined if none was.
   */
  abandoned?(): (late: A | KQueueyError | undefined) => void;
}

/** The worker that holds a lease. The calls that end the lease persist until the worker has ended. */
export interface LeaseHolder {
  readonly hasEnded: boolean;
}

/** Returns whether an operation belongs to a worker that is still waiting for it. */
export function hasActiveHolder(operation: { readonly holder?: LeaseHolder | undefined }): boolean {
  return operation.holder?.hasEnded === false;
}

/** Timing information about a response. */
export interface ResponseTiming {
  /** The monotonic time at which the first attempt was sent. The node cannot have acted before it. */
  readonly firstSentMs: number;
  /** An estimate of how long ago the node sent the response, in milliseconds. */
  readonly roundTripMs: number;
  /** Set if the call had abandoned this request. It may have begun another since. */
  readonly isLate?: true;
}

/** Creates the error for a call whose signal was aborted. */
export function cancelled(signal: AbortSignal): KQueueyError {
  return new KQueueyError("CANCELLED", "the call was cancelled by its abort signal", {
    cause: signal.reason,
  });
}
