/**
 * Enforces the rate limits of access keys on this node, in calls and in message bytes per second. Each limit is a token
 * bucket that holds one second's worth of tokens, so a short burst passes and a sustained overload is throttled.
 */
import { KQueueyError } from "@kqueuey/contract";

/** The limits of an access key. An absent property means no limit. */
export interface KeyLimits {
  readonly callsPerSecond?: number;
  readonly bytesPerSecond?: number;
  /** The maximum number of open connections per node. */
  readonly connections?: number;
  /** The key cannot create a queue while the cluster has this many queues that it may manage. */
  readonly queues?: number;
}

/** The properties of `KeyLimits`. */
export const LIMIT_NAMES = ["callsPerSecond", "bytesPerSecond", "connections", "queues"] as const;

/** The largest value of any limit. */
export const LIMIT_MAX = 1_000_000_000_000;

/** Throws INVALID_ARGUMENT unless every given limit is an integer from 1 to `LIMIT_MAX`. */
export function checkLimits(limits: KeyLimits): void {
  for (const name of LIMIT_NAMES) {
    const { [name]: value = 1 } = limits;
    if (Number.isSafeInteger(value) && value >= 1 && value <= LIMIT_MAX) continue;
    const text = `${name} is ${value}; it must be an integer from 1 to ${LIMIT_MAX}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
}

/**
 * A token bucket whose balance may become negative. A message larger than the bucket therefore passes, and later calls
 * are throttled until the balance is positive again.
 */
class TokenBucket {
  #tokens: number;
  #atMs: number;

  constructor(perSecond: number, nowMs: number) {
    this.#tokens = perSecond;
    this.#atMs = nowMs;
  }

  /** Refills the bucket and returns the time until it has tokens again, or 0 if it has some now. */
  waitMs(perSecond: number, nowMs: number): number {
    this.#tokens = Math.min(perSecond, this.#tokens + ((nowMs - this.#atMs) * perSecond) / 1_000);
    this.#atMs = nowMs;
    return this.#tokens > 0 ? 0 : Math.ceil((-this.#tokens * 1_000) / perSecond) + 1;
  }

  take(amount: number): void {
    this.#tokens -= amount;
  }
}

/** The maximum number of tracked keys. Only keys that were active within about a second need tracking. */
const TRACKED_KEYS_MAX = 10_000;

/** Enforces the call and byte rates of each access key. */
export class RateLimiter {
  readonly #monotonicMs: () => number;
  readonly #buckets = new Map<
    string,
    { readonly calls: TokenBucket; readonly bytes: TokenBucket }
  >();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Charges one call and `bytes` to the key. Returns THROTTLED if a limit is exceeded. */
  take(id: string, limits: KeyLimits, bytes: number): KQueueyError | undefined {
    const { callsPerSecond = Infinity, bytesPerSecond = Infinity } = limits;
    const nowMs = this.#monotonicMs();
    let buckets = this.#buckets.get(id);
    if (buckets === undefined) {
      if (this.#buckets.size >= TRACKED_KEYS_MAX) this.#buckets.clear();
      buckets = {
        calls: new TokenBucket(callsPerSecond, nowMs),
        bytes: new TokenBucket(bytesPerSecond, nowMs),
      };
      this.#buckets.set(id, buckets);
    }
    const waits = [
      callsPerSecond === Infinity ? 0 : buckets.calls.waitMs(callsPerSecond, nowMs),
      bytesPerSecond === Infinity ? 0 : buckets.bytes.waitMs(bytesPerSecond, nowMs),
    ];
    const retryAfterMs = Math.max(...waits);
    if (retryAfterMs === 0) {
      // Charge only the buckets that have a limit, so that a limit that is added later does not start with a negative
      // balance.
      if (callsPerSecond !== Infinity) buckets.calls.take(1);
      if (bytesPerSecond !== Infinity) buckets.bytes.take(bytes);
      return undefined;
    }
    const limit = waits[0] === 0 ? `${bytesPerSecond} bytes` : `${callsPerSecond} calls`;
    const text = `the access key ${id} has exceeded its rate limit of ${limit} per second per node: retry later`;
    return new KQueueyError("THROTTLED", text, { details: { retryAfterMs } });
  }
}
