/**
 * The API limits. `RELAXED_LIMITS` apply to the native API. `STRICT_LIMITS` match Amazon SQS, for programs that must
 * behave the same on both. All ranges are inclusive.
 */

/** An inclusive range of integers. */
export interface Range {
  readonly min: number;
  readonly max: number;
}

/** The valid range of each request parameter. Times are in ms and sizes in bytes. */
export interface Limits {
  /**
   * Maximum and minimum number of messages in a send, or of receipt handles in an acknowledge, extend or release call.
   */
  readonly batchEntries: Range;
  /** Total size of the bodies and attributes in one send. */
  readonly batchBytes: Range;
  /** Messages in one receive. */
  readonly receiveMessages: Range;
  /** Total size of the bodies in one receive. The message that reaches the limit is the last one returned. */
  readonly receiveBytes: Range;
  readonly visibilityTimeoutMs: Range;
  /** A queue's default delay for new messages, and the delay of a released message. */
  readonly delayMs: Range;
  /** The delay of an individual message. */
  readonly messageDelayMs: Range;
  readonly retentionMs: Range;
  readonly receiveWaitMs: Range;
  readonly maximumMessageBytes: Range;
  readonly maximumReceives: Range;
  readonly attributesPerMessage: Range;
  readonly queueNameBytes: Range;
  readonly listLimit: Range;
  /** Number of messages that one peek returns. `peekBodyBytes` is how much of each body it returns. */
  readonly peekMessages: Range;
  readonly peekBodyBytes: Range;
  /** The rate of a move task. */
  readonly moveMessagesPerSecond: Range;
  /** Fair queues: the minimum number of in-flight messages at which a message group can count as noisy. */
  readonly fairInFlightMin: Range;
  /** Fair queues: the share of the queue's in-flight messages above which a message group counts as noisy. */
  readonly fairPercent: Range;
  /** Messages of one queue, or of one of its partitions, that may be leased at a time. */
  readonly inFlightPerQueue: Range;
  /** The number of partitions of a queue. */
  readonly partitions: Range;
}

/** The largest value of a 32-bit field: 49.7 days. */
export const LONG_MS = 4_294_967_295;

/** The native API's limits. */
export const RELAXED_LIMITS: Limits = {
  batchEntries: { min: 1, max: 1_000 },
  batchBytes: { min: 1, max: 4_194_304 },
  receiveMessages: { min: 1, max: 1_000 },
  receiveBytes: { min: 1, max: 4_194_304 },
  visibilityTimeoutMs: { min: 0, max: 43_200_000 },
  delayMs: { min: 0, max: 900_000 },
  // The maximum is 366 days, so that the same date of the next year is always within reach.
  messageDelayMs: { min: 0, max: 31_622_400_000 },
  retentionMs: { min: 60_000, max: LONG_MS },
  receiveWaitMs: { min: 0, max: 20_000 },
  maximumMessageBytes: { min: 1_024, max: 1_048_576 },
  maximumReceives: { min: 1, max: 1_000 },
  attributesPerMessage: { min: 0, max: 10 },
  queueNameBytes: { min: 1, max: 80 },
  listLimit: { min: 1, max: 1_000 },
  peekMessages: { min: 1, max: 100 },
  peekBodyBytes: { min: 0, max: 1_048_576 },
  moveMessagesPerSecond: { min: 1, max: 100_000 },
  fairInFlightMin: { min: 1, max: 1_000_000 },
  fairPercent: { min: 1, max: 100 },
  inFlightPerQueue: { min: 0, max: 4_294_967_295 },
  partitions: { min: 1, max: 64 },
};

/** Amazon SQS's limits for standard queues (developer guide, "Amazon SQS quotas"). */
export const STRICT_LIMITS: Limits = {
  ...RELAXED_LIMITS,
  batchEntries: { min: 1, max: 10 },
  batchBytes: { min: 1, max: 1_048_576 },
  receiveMessages: { min: 1, max: 10 },
  messageDelayMs: { min: 0, max: 900_000 },
  retentionMs: { min: 60_000, max: 1_209_600_000 },
  inFlightPerQueue: { min: 0, max: 120_000 },
  moveMessagesPerSecond: { min: 1, max: 500 },
};

/**
 * Minimum time in ms for which the cluster deduplicates a request id, unless its cap on stored ids is reached first.
 */
export const REQUEST_ID_WINDOW_MS = 60_000;

/** Length of a request id in bytes. */
export const REQUEST_ID_BYTES: Range = { min: 1, max: 64 };

/** Returns whether `value` is an integer within the range. */
export function isWithin(range: Range, value: number): boolean {
  return Number.isSafeInteger(value) && value >= range.min && value <= range.max;
}

/** Returns an error message that names the parameter and its range, or undefined if `value` is valid. */
export function describeOutOfRange(name: string, value: number, range: Range): string | undefined {
  if (isWithin(range, value)) return undefined;
  return `${name} is ${value}; it must be a whole number from ${range.min} to ${range.max}`;
}
