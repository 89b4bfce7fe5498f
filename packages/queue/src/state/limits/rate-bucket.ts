/**
 * Token buckets, each stored as the time at which it will be full again (the generic cell rate algorithm). That time is
 * in whole microseconds, so that the arithmetic is exact. The interval between two tokens is rounded up.
 *
 * A rate in costs can add several tokens in a microsecond, so it rounds the time of a whole charge instead. A charge
 * needs only one token. The tokens that the bucket lacks are a debt, which later deliveries wait for.
 */
import { DEBT_MS_MAX } from "../../format/limits.ts";
import type { Rate } from "../../format/queues/job-attributes.ts";

/** The state of a token bucket. A bucket that has never been used has 0 in both fields. */
export interface Bucket {
  /** In microseconds of cluster time. */
  fullAtUs: number;
  /** The cluster time at which the last token was taken. During a debt, it is the future time at which that is paid. */
  takenAt: number;
}

type Rounding = "up" | "down";

/** Returns the number of tokens that can be taken at `now`. It is negative during a debt. */
export function tokensIn(bucket: Bucket, rate: Rate, now: number): number {
  const missingUs = Math.max(0, fullAtUs(bucket, rate) - now * 1_000);
  if (rate.unit === undefined) return rate.burst - Math.ceil(missingUs / intervalUs(rate));
  return rate.burst - scale(missingUs, rate.count, rate.perMs * 1_000, "up");
}

/** Returns the cluster time from which the bucket has a token. */
export function nextTokenAt(bucket: Bucket, rate: Rate): number {
  return Math.ceil((fullAtUs(bucket, rate) - refillUs(rate, rate.burst - 1, "down")) / 1_000);
}

/** Takes tokens. The bucket must have all of them, or one if the rate is in costs. */
export function takeTokens(bucket: Bucket, rate: Rate, now: number, count: number): void {
  bucket.fullAtUs = Math.max(fullAtUs(bucket, rate), now * 1_000) + refillUs(rate, count, "up");
  bucket.takenAt = now;
  if (rate.unit === undefined) return;
  const latestUs = (now + DEBT_MS_MAX) * 1_000 + refillUs(rate, rate.burst - 1, "down");
  bucket.fullAtUs = Math.min(bucket.fullAtUs, latestUs);
  const paidAtUs = bucket.fullAtUs - refillUs(rate, rate.burst, "up");
  bucket.takenAt = Math.max(now, Math.ceil(paidAtUs / 1_000));
}

/** Leaves a bucket that is in debt empty, and any other bucket as it is. */
export function clearDebt(bucket: Bucket, now: number): void {
  bucket.takenAt = Math.min(bucket.takenAt, now);
}

/**
 * The rate may have been raised since the last token was taken. The bucket cannot have been emptier than empty then.
 */
function fullAtUs(bucket: Bucket, rate: Rate): number {
  return Math.min(bucket.fullAtUs, bucket.takenAt * 1_000 + refillUs(rate, rate.burst, "up"));
}

/** Returns the time in which a rate adds this many tokens. */
function refillUs(rate: Rate, tokens: number, rounding: Rounding): number {
  if (rate.unit === undefined) return tokens * intervalUs(rate);
  return scale(tokens, rate.perMs * 1_000, rate.count, rounding);
}

/** Returns `value * factor / divisor` as an integer. It is exact even if the product is not a safe integer. */
function scale(value: number, factor: number, divisor: number, rounding: Rounding): number {
  const extra = rounding === "up" ? divisor - 1 : 0;
  const dividend = value * factor + extra;
  if (Number.isSafeInteger(dividend)) return Math.floor(dividend / divisor);
  return Number((BigInt(value) * BigInt(factor) + BigInt(extra)) / BigInt(divisor));
}

function intervalUs({ count, perMs }: Rate): number {
  return Math.ceil((perMs * 1_000) / count);
}
