/** Adapts the numbers that every queue stores to the SQS API, which counts in seconds and has its own ranges. */
import { BASIC_SCALARS, type BasicScalar } from "@kqueuey/contract";
import type { SqsLimits, SqsRange } from "../limits.ts";

/** One numeric attribute of the SQS API. */
export interface NumberAttribute {
  readonly key: BasicScalar["name"];
  readonly range: (limits: SqsLimits) => SqsRange;
  /** Broker units per SQS unit: 1,000 for seconds, and otherwise 1. */
  readonly scale: number;
}

/** The ranges of the attributes that Amazon SQS has. Any other attribute has the range of the native API. */
const AMAZON_RANGES: Partial<Record<BasicScalar["name"], NumberAttribute["range"]>> = {
  visibilityTimeoutMs: (limits) => limits.visibilitySeconds,
  delayMs: (limits) => limits.delaySeconds,
  retentionMs: (limits) => limits.retentionSeconds,
  maximumMessageBytes: (limits) => limits.messageBytes,
  receiveWaitMs: (limits) => limits.waitSeconds,
};

/** The numeric attributes by their SQS names. */
export const NUMBERS: ReadonlyMap<string, NumberAttribute> = new Map(
  BASIC_SCALARS.map(({ name, type, range, sqs }) => {
    const scale = type === "duration" ? 1_000 : 1;
    const scaled = { min: Math.ceil(range.min / scale), max: Math.floor(range.max / scale) };
    return [sqs, { key: name, scale, range: AMAZON_RANGES[name] ?? (() => scaled) }];
  }),
);

/** The SQS names of the numeric attributes that Amazon SQS has, in alphabetical order. */
export const AMAZON_NUMBER_NAMES: readonly string[] = BASIC_SCALARS.filter(
  ({ name }) => name in AMAZON_RANGES,
)
  .map(({ sqs }) => sqs)
  .sort();
