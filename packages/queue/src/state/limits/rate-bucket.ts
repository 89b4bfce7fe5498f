/**
 * Token buckets, each stored as the time at which it will be full again (the generic cell rate algorithm). That time is
 * in whole microseconds, so that the arithmetic is exact. The interval between two tokens is rounded up.
 */
import type { Rate } from "../../format/queues/job-attributes.ts";

/** The state of a token bucket. A bucket that has never been used has 0 in both fields. */
export interface Bucket {
  /** In microseconds of cluster time. */
  fullAtUs: number;
  /** The cluster time at which the last token was taken. */
  takenAt: number;
}

/** Returns the number of tokens that can be taken at `now`. */
export function tokensIn(bucket: Bucket, rate: Rate, now: number): number {
  const missingUs = Math.max(0, fullAtUs(bucket, rate) - now * 1_000);
  return rate.burst - Math.ceil(missingUs / intervalUs(rate));
}

/** Returns the cluster time from which the bucket has a token. */
export function nextTokenAt(bucket: Bucket, rate: Rate): number {
  return Math.ceil((fullAtUs(bucket, rate) - (rate.burst - 1) * intervalUs(rate)) / 1_000);
}

/** Takes tokens, which the bucket must have. */
export function takeTokens(bucket: Bucket, rate: Rate, now: number, count: number): void {
  bucket.fullAtUs = Math.max(fullAtUs(bucket, rate), now * 1_000) + count * intervalUs(rate);
  bucket.takenAt = now;
}

/**
 * The rate may have been raised since the last token was taken. The bucket cannot have been emptier than empty then.
 */
function fullAtUs(bucket: Bucket, rate: Rate): number {
  return Math.min(bucket.fullAtUs, bucket.takenAt * 1_000 + rate.burst * intervalUs(rate));
}

function intervalUs({ count, perMs }: Rate): number {
  return Math.ceil((perMs * 1_000) / count);
}
