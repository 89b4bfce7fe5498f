/** The options of every call. This file imports nothing, so that code for the browser can use it. */

/** Options that every call accepts. */
export interface CallOptions {
  /** Aborting the signal rejects the call with `CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
  /** The time limit of the call in milliseconds, including retries. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
}
