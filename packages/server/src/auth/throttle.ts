/**
 * How much one access key may ask of this node: calls and bytes of messages a second. What was not used is kept for a
 * second, so a burst passes and a steady flood does not.
 */
import { KQueueyError } from "@kqueuey/contract";

/** Absent ones are no limits. */
export interface KeyLimits {
  readonly callsPerSecond?: number;
  readonly bytesPerSecond?: number;
  /** Open at once, on each node. */
  readonly connections?: number;
  /** In the cluster: it makes no more while there are as many that it may manage. */
  readonly queues?: number;
}

export const LIMIT_NAMES = ["callsPerSecond", "bytesPerSecond", "connections", "queues"] as const;

export const LIMIT_MAX = 1_000_000_000_000;

/** Throws INVALID_ARGUMENT unless all that are given are whole numbers from 1. */
export function checkLimits(limits: KeyLimits): void {
  for (const name of LIMIT_NAMES) {
    const { [name]: value = 1 } = limits;
    if (Number.isSafeInteger(value) && value >= 1 && value <= LIMIT_MAX) continue;
    const text = `${name} is ${value}; it must be a whole number from 1 to ${LIMIT_MAX}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
}

/** What is left of a second's worth. May go below nothing: one large message passes, and the next ones wait for it. */
class Bucket {
  #left: number;
  #atMs: number;

  constructor(perSecond: number, nowMs: number) {
    this.#left = perSecond;
    this.#atMs = nowMs;
  }

  /** How long until there is something again, ms; 0: now. */
  waitMs(perSecond: number, nowMs: number): number {
    this.#left = Math.min(perSecond, this.#left + ((nowMs - this.#atMs) * perSecond) / 1_000);
    this.#atMs = nowMs;
    return this.#left > 0 ? 0 : Math.ceil((-this.#left * 1_000) / perSecond) + 1;
  }

  take(amount: number): void {
    this.#left -= amount;
  }
}

/** Keys whose use is remembered: about those that call within a second. */
const REMEMBERED_MAX = 10_000;

export class Throttle {
  readonly #monotonicMs: () => number;
  readonly #uses = new Map<string, { readonly calls: Bucket; readonly bytes: Bucket }>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Takes one call with so many bytes; why it has to wait, if it has. */
  take(id: string, limits: KeyLimits, bytes: number): KQueueyError | undefined {
    const { callsPerSecond = Infinity, bytesPerSecond = Infinity } = limits;
    const nowMs = this.#monotonicMs();
    let use = this.#uses.get(id);
    if (use === undefined) {
      if (this.#uses.size >= REMEMBERED_MAX) this.#uses.clear();
      use = { calls: new Bucket(callsPerSecond, nowMs), bytes: new Bucket(bytesPerSecond, nowMs) };
      this.#uses.set(id, use);
    }
    const waits = [
      callsPerSecond === Infinity ? 0 : use.calls.waitMs(callsPerSecond, nowMs),
      bytesPerSecond === Infinity ? 0 : use.bytes.waitMs(bytesPerSecond, nowMs),
    ];
    const retryAfterMs = Math.max(...waits);
    if (retryAfterMs === 0) {
      // What has no limit now is owed to none that the key has later.
      if (callsPerSecond !== Infinity) use.calls.take(1);
      if (bytesPerSecond !== Infinity) use.bytes.take(bytes);
      return undefined;
    }
    const most = waits[0] === 0 ? `${bytesPerSecond} bytes` : `${callsPerSecond} calls`;
    const text = `the access key ${id} may have ${most} a second on each node: try again`;
    return new KQueueyError("THROTTLED", text, { details: { retryAfterMs } });
  }
}
