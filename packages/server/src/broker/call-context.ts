/** The per-call context that the APIs pass to every broker call. */
import type { CallSignal } from "./call-signal.ts";

/** Identifies the caller and signals when it stops waiting. */
export interface CallContext {
  /** "anonymous" while authentication is off. */
  readonly principal: string;
  /**
   * Returns the principal as of now, for calls that wait. Once the secret that the caller presented is no longer valid,
   * it returns a name that no access key has.
   */
  readonly currentPrincipal?: (() => string) | undefined;
  /** The caller's network address, if known. */
  readonly from?: string | undefined;
  /** Whether the call arrived over TLS, at this node or at a trusted proxy, if known. */
  readonly isEncrypted?: boolean | undefined;
  /**
   * An idempotency key of 1 to 64 bytes that makes a mutating call safe to retry. Within the deduplication window,
   * calls with the same request id, principal, action, queue and content are one call. If omitted, the broker generates
   * one to protect its own forwarding retries.
   */
  readonly requestId?: string;
  /**
   * True if the caller states that this call is not a retry. Any earlier call with the same request id is then treated
   * as a different call, unless it was marked with `isRetry`.
   */
  readonly isFirstTry?: boolean;
  /** True if a caller that marks its first attempts states that this call is a later attempt. */
  readonly isRetry?: boolean;
  /**
   * True if the caller states that a receive is not a retry. A partitioned queue then need not ask every partition for
   * an earlier attempt. Unlike `isFirstTry`, it does not change which calls count as the same.
   */
  readonly isFirstReceive?: boolean | undefined;
  /** Aborts when the caller disconnects or its deadline passes. A waiting receive then leases no messages. */
  readonly signal: CallSignal;
}
