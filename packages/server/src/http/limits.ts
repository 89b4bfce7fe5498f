/** The limits of the HTTP listener. With `ConnectionLimit`, they bound what an unauthenticated client can consume. */
export interface HttpLimits {
  /** The maximum size of one request body. 8 MiB holds a 1 MiB message with every character escaped. */
  readonly bodyBytesMax: number;
  /** The maximum total size of the bodies being read or handled. Beyond it, new bodies are rejected as "busy". */
  readonly bodyBytesInFlightMax: number;
  /**
   * The maximum total size of large bodies (over 64 KiB), counted until their response. Further large bodies wait.
   */
  readonly largeBodyBytesMax: number;
  /** How long a large body waits before it is rejected as "busy". */
  readonly largeBodyWaitMs: number;
  /** The maximum size of one request's headers. */
  readonly headerBytesMax: number;
  /** The time from connecting, or from a request's first byte, until its headers must be complete. */
  readonly headersTimeoutMs: number;
  /** The time from a request's first byte until its body must be complete. */
  readonly requestTimeoutMs: number;
  /** How long a client may leave a pending response unread. */
  readonly writeTimeoutMs: number;
  /** How long an idle connection stays open. It is longer than the SDKs' idle timeouts, so that they close first. */
  readonly keepAliveMs: number;
  /** The maximum number of concurrent requests on one HTTP/2 connection. */
  readonly streamsPerConnectionMax: number;
}

/** The default limits. */
export const HTTP_LIMITS: HttpLimits = {
  bodyBytesMax: 8 * 1_048_576,
  bodyBytesInFlightMax: 256 * 1_048_576,
  largeBodyBytesMax: 24 * 1_048_576,
  largeBodyWaitMs: 20_000,
  headerBytesMax: 16_384,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 60_000,
  writeTimeoutMs: 30_000,
  keepAliveMs: 75_000,
  streamsPerConnectionMax: 256,
};
