/**
 * Enforces the rate limits of access keys on this node, in calls and in message bytes per second. Each limit is a token
 * bucket that holds one second's worth of tokens, so a short burst passes and a sustained overload is throttled.
 *
 * The calls that end or renew leases first use a separate bucket, the *lease allowance*, which sends and receives
 * cannot empty. It is refilled for each lease on which a call has taken effect. It therefore grows with the leases that
 * the key holds, whichever node has granted them and however long ago.
 */
import { type CallClass, KQueueyError } from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";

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
  readonly #capacity: number | undefined;
  /** The balance is infinite while there is no limit, so a limit that is added later starts with a full bucket. */
  #tokens = Infinity;
  #atMs = 0;
  #perSecond = Infinity;

  /** By default, the bucket holds one second's worth of tokens. */
  constructor(capacity?: number) {
    this.#capacity = capacity;
  }

  get tokens(): number {
    return this.#tokens;
  }

  /** Refills the bucket and returns the time until it has tokens again, or 0 if it has some now. */
  waitMs(perSecond: number, nowMs: number): number {
    const refill = perSecond === Infinity ? Infinity : ((nowMs - this.#atMs) * perSecond) / 1_000;
    this.#tokens = Math.min(this.#capacity ?? perSecond, this.#tokens + refill);
    this.#atMs = nowMs;
    this.#perSecond = perSecond;
    return this.#tokens > 0 ? 0 : Math.ceil((-this.#tokens * 1_000) / perSecond) + 1;
  }

  /** Whether the bucket has refilled completely, so that a new one would behave the same. */
  isFull(nowMs: number): boolean {
    this.waitMs(this.#perSecond, nowMs);
    return this.#tokens >= (this.#capacity ?? this.#perSecond);
  }

  take(amount: number): void {
    this.#tokens -= amount;
  }
}

/** Idle keys are forgotten only when at least this many keys are tracked. */
const SWEPT_KEYS_MIN = 10_000;

/** The capacity of a key's lease allowance, in calls. */
const ALLOWANCE_MAX = 1_000;
/** The allowance also refills at this rate, so that it recovers after an outage in which every call has failed. */
const ALLOWANCE_PER_SECOND = 10;
/** What a lease adds to the allowance, at most once a second. It covers a claim, an acknowledgement and a retry. */
const CALLS_PER_LEASE = 3;
/** Progress and failure texts of this size count as one call. The texts of one lease are smaller. */
const TEXT_BYTES_PER_CALL = 2_560;
/** The maximum number of leases that are credited to one key in a second. */
const CREDITED_LEASES_MAX = 100_000;

const CALL_CLASSES: Partial<Record<keyof Broker, CallClass>> = {
  tombstone: "receipt",
  tombstoneRuns: "receipt",
  extend: "receipt",
  release: "receipt",
  complete: "completion",
  completeBatch: "completion",
};

interface KeyBuckets {
  readonly calls: TokenBucket;
  readonly bytes: TokenBucket;
  /** The part of `bytes` that results and follow-up messages have used. Only this part can throttle a completion. */
  readonly outputBytes: TokenBucket;
  readonly allowance: TokenBucket;
  /** The leases that have been credited in the second that ends at `creditedUntilMs`. */
  readonly credited: Set<string>;
  creditedUntilMs: number;
}

/** Enforces the call and byte rates of each access key. */
export class RateLimiter {
  readonly #monotonicMs: () => number;
  readonly #buckets = new Map<string, KeyBuckets>();
  #sweepAtSize = SWEPT_KEYS_MIN;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Charges one call and `bytes` to the key. Returns THROTTLED if a limit is exceeded. */
  take(
    id: string,
    limits: KeyLimits,
    bytes: number,
    call?: keyof Broker,
  ): KQueueyError | undefined {
    const { callsPerSecond = Infinity, bytesPerSecond = Infinity } = limits;
    const nowMs = this.#monotonicMs();
    const buckets = this.#bucketsOf(id);
    const callClass = (call && CALL_CLASSES[call]) ?? "ordinary";
    const callsWaitMs = buckets.calls.waitMs(callsPerSecond, nowMs);
    const bytesWaitMs = buckets.bytes.waitMs(bytesPerSecond, nowMs);
    const leaseWaitMs = Math.max(
      callClass === "ordinary" ? Infinity : buckets.allowance.waitMs(ALLOWANCE_PER_SECOND, nowMs),
      callClass === "completion" ? buckets.outputBytes.waitMs(bytesPerSecond, nowMs) : 0,
    );
    const retryAfterMs = Math.min(leaseWaitMs, Math.max(callsWaitMs, bytesWaitMs));
    if (retryAfterMs > 0) {
      const limit = bytesWaitMs > 0 ? `${bytesPerSecond} bytes` : `${callsPerSecond} calls`;
      const text = `the access key ${id} has exceeded its rate limit of ${limit} per second per node: retry later`;
      return new KQueueyError("THROTTLED", text, { details: { retryAfterMs } });
    }
    // Texts that exceed the byte limit are paid from the allowance. Hours of progress would otherwise pile up a debt.
    const isExcessText = callClass === "receipt" && bytesWaitMs > 0;
    if (leaseWaitMs > 0) buckets.calls.take(1);
    else buckets.allowance.take(isExcessText ? Math.max(1, bytes / TEXT_BYTES_PER_CALL) : 1);
    if (!isExcessText) buckets.bytes.take(bytes);
    if (callClass === "completion") buckets.outputBytes.take(bytes);
    return undefined;
  }

  /** Refills the key's lease allowance for the leases on which a call has taken effect. */
  credit(id: string, leases: Iterable<string>): void {
    const nowMs = this.#monotonicMs();
    const buckets = this.#bucketsOf(id);
    const { allowance, credited } = buckets;
    if (nowMs >= buckets.creditedUntilMs) {
      credited.clear();
      buckets.creditedUntilMs = nowMs + 1_000;
    }
    for (const lease of leases) {
      if (allowance.tokens >= ALLOWANCE_MAX || credited.size >= CREDITED_LEASES_MAX) return;
      if (!credited.has(lease)) allowance.take(-CALLS_PER_LEASE);
      credited.add(lease);
    }
  }

  #forgetIdleKeys(): void {
    const nowMs = this.#monotonicMs();
    for (const [id, { calls, bytes, outputBytes, allowance }] of this.#buckets) {
      if ([calls, bytes, outputBytes, allowance].every((bucket) => bucket.isFull(nowMs)))
        this.#buckets.delete(id);
    }
    this.#sweepAtSize = Math.max(SWEPT_KEYS_MIN, 2 * this.#buckets.size);
  }

  #bucketsOf(id: string): KeyBuckets {
    let buckets = this.#buckets.get(id);
    if (buckets !== undefined) return buckets;
    if (this.#buckets.size >= this.#sweepAtSize) this.#forgetIdleKeys();
    buckets = {
      calls: new TokenBucket(),
      bytes: new TokenBucket(),
      outputBytes: new TokenBucket(),
      allowance: new TokenBucket(ALLOWANCE_MAX),
      credited: new Set(),
      creditedUntilMs: 0,
    };
    this.#buckets.set(id, buckets);
    return buckets;
  }
}
