/**
 * The limits of the SQS API, in two profiles. `aws` has the limits of Amazon SQS, so that an application that works
 * here also works there. `relaxed` has the higher limits that the engine supports. Code that enforces a limit reads it
 * from here. Source: Amazon SQS Developer Guide, "Amazon SQS quotas".
 */

/** The name of a limits profile. */
export type SqsLimitsProfile = "aws" | "relaxed";

/** An inclusive range of integers. */
export interface SqsRange {
  readonly min: number;
  readonly max: number;
}

/** The limits of one profile. */
export interface SqsLimits {
  /** The maximum number of entries in a batch. */
  readonly batchEntriesMax: number;
  /** The maximum total size of the bodies and attributes in a batch. */
  readonly batchBytesMax: number;
  /** MaxNumberOfMessages. */
  readonly receiveMessages: SqsRange;
  /** WaitTimeSeconds, and the queue's ReceiveMessageWaitTimeSeconds. */
  readonly waitSeconds: SqsRange;
  /** VisibilityTimeout of a receive, a visibility change and a queue. */
  readonly visibilitySeconds: SqsRange;
  /** DelaySeconds of a message and a queue. */
  readonly delaySeconds: SqsRange;
  /** MessageRetentionPeriod. */
  readonly retentionSeconds: SqsRange;
  /** MaximumMessageSize. */
  readonly messageBytes: SqsRange;
  /** The maximum number of in-flight messages in a standard queue, or undefined for no limit. */
  readonly inFlightMax: number | undefined;
}

const AWS: SqsLimits = {
  batchEntriesMax: 10,
  batchBytesMax: 1_048_576,
  receiveMessages: { min: 1, max: 10 },
  waitSeconds: { min: 0, max: 20 },
  visibilitySeconds: { min: 0, max: 43_200 },
  delaySeconds: { min: 0, max: 900 },
  retentionSeconds: { min: 60, max: 1_209_600 },
  messageBytes: { min: 1_024, max: 1_048_576 },
  inFlightMax: 120_000,
};

const RELAXED: SqsLimits = {
  ...AWS,
  batchEntriesMax: 1_000,
  batchBytesMax: 4_194_304,
  receiveMessages: { min: 1, max: 1_000 },
  // Allowing delays of up to a year requires a longer maximum retention: retention counts from the send, so a message
  // could otherwise expire while it is still delayed.
  delaySeconds: { min: 0, max: 31_536_000 },
  retentionSeconds: { min: 60, max: 63_072_000 },
  inFlightMax: undefined,
};

/** The limits of each profile. */
export const SQS_LIMITS: Readonly<Record<SqsLimitsProfile, SqsLimits>> = {
  aws: AWS,
  relaxed: RELAXED,
};

/** Whether `value` is in the range. */
export function isWithinRange({ min, max }: SqsRange, value: number): boolean {
  return value >= min && value <= max;
}
