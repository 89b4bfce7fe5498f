/**
 * The limits of the SQS API, in two profiles. `aws` has the limits of Amazon SQS, so that an application that works
 * here also works there. `relaxed` has the higher limits that the engine supports. Code that enforces a limit reads it
 * from here. Source: Amazon SQS Developer Guide, "Amazon SQS quotas".
 */

/** The name of a limits profile. */
export type SqsLimitsProfile = "aws" | "relaxed";

/** An inclusive range of integers. */
export interface SqsRange {
  readonly least: number;
  readonly most: number;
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
  receiveMessages: { least: 1, most: 10 },
  waitSeconds: { least: 0, most: 20 },
  visibilitySeconds: { least: 0, most: 43_200 },
  delaySeconds: { least: 0, most: 900 },
  retentionSeconds: { least: 60, most: 1_209_600 },
  messageBytes: { least: 1_024, most: 1_048_576 },
  inFlightMax: 120_000,
};

const RELAXED: SqsLimits = {
  ...AWS,
  batchEntriesMax: 1_000,
  batchBytesMax: 4_194_304,
  receiveMessages: { least: 1, most: 1_000 },
  // A delay of up to a year needs a longer retention, because retention counts from the send and also expires delayed
  // messages.
  delaySeconds: { least: 0, most: 31_536_000 },
  retentionSeconds: { least: 60, most: 63_072_000 },
  inFlightMax: undefined,
};

/** The limits of each profile. */
export const SQS_LIMITS: Readonly<Record<SqsLimitsProfile, SqsLimits>> = {
  aws: AWS,
  relaxed: RELAXED,
};

/** Whether `value` is in the range. */
export function isWithinRange({ least, most }: SqsRange, value: number): boolean {
  return value >= least && value <= most;
}
