import type { CallSignal } from "./call-signal.ts";

/** Who calls, and until when the caller waits. */
export interface CallContext {
  /** "anonymous" while authentication is off. */
  readonly principal: string;
  /** The address that the call came from, where it is known. */
  readonly from?: string | undefined;
  /** Whether it came by TLS, here or at a trusted proxy, where it is known. */
  readonly isEncrypted?: boolean | undefined;
  /**
   * Makes a mutating call retry-safe: equal keys (1 to 64 bytes) for equal (principal, action, queue, content) within
   * the window are one call. Absent: the broker draws one for its own forwarding retries.
   */
  readonly requestId?: string;
  /** The caller says that this is no retry: a call that had the same key before was another one. */
  readonly isFirstTry?: boolean;
  /** The caller hung up, or its time is over. A waiting receive is then granted nothing. */
  readonly signal: CallSignal;
}
