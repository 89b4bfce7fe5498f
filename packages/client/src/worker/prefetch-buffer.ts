/**
 * Holds the messages that a consumer has received but not started, each for at most a second.
 *
 * To the cluster a prefetched message is in flight, so it cannot expire, be cancelled, be overtaken or go to an idle
 * worker. The buffer therefore releases a message that has not started in time, without counting the receive. The
 * cluster then applies every rule for waiting messages to it, and the client needs to know none of those rules.
 */
import type { Timers } from "../api/transport.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";

/** A message that has waited this long is stale, and never starts. */
const WAIT_MAX_MS = 750;
/** Leases shorter than this cannot be renewed reliably. */
const LEASE_MIN_MS = 1_000;
/** The interval at which stale messages are released. An empty buffer sets no further timer. */
const SWEEP_MS = 250;

interface PrefetchBufferDeps {
  readonly timers: Timers;
  /** Returns the FIFO messages that wait outside the buffer, behind the head of their group. */
  blocked?(): readonly DeliveredMessage[];
  /** Releases a message without counting the receive, and marks it as settled. */
  release(message: DeliveredMessage): void;
  /** Called when messages have waited too long for a handler. The consumer must not receive them again at once. */
  stalled(): void;
}

/** The messages of one consumer that can start as soon as a handler is free, in order. */
export class PrefetchBuffer {
  readonly #deps: PrefetchBufferDeps;
  #messages: DeliveredMessage[] = [];
  #cancelSweep: (() => void) | undefined;

  constructor(deps: PrefetchBufferDeps) {
    this.#deps = deps;
  }

  get length(): number {
    return this.#messages.length;
  }

  push(message: DeliveredMessage): void {
    this.#messages.push(message);
  }

  /** Starts the time limit of messages that have just arrived. */
  limitWait(messages: readonly DeliveredMessage[], nowMs: number): void {
    const staleAtMs = Math.ceil(nowMs) + WAIT_MAX_MS;
    for (const message of messages) message.staleAtMs = staleAtMs;
    if (messages.length > 0) this.#scheduleSweep();
  }

  /** Removes the first message that may still start. A blocked event loop may have kept the timer from running. */
  take(nowMs: number): DeliveredMessage | undefined {
    const first = this.#messages[0];
    if (first !== undefined && isStale(first, nowMs)) this.#releaseStale(nowMs);
    return this.#messages.shift();
  }

  /** Undoes `take`. */
  putBack(message: DeliveredMessage): void {
    this.#messages.unshift(message);
  }

  /** Lets a message whose claim is confirmed start before the unclaimed ones. The claim does not count as waiting. */
  putClaimed(message: DeliveredMessage): void {
    const at = this.#messages.findIndex(
      (other) => other.isLastAttempt !== true || other.needsClaim,
    );
    this.#messages.splice(at < 0 ? this.length : at, 0, message);
    if (message.staleAtMs !== undefined) this.limitWait([message], this.#deps.timers.nowMs());
  }

  /** Counts the messages up to and including the first match. Returns undefined if none matches. */
  countThrough(matches: (message: DeliveredMessage) => boolean): number | undefined {
    const index = this.#messages.findIndex(matches);
    return index < 0 ? undefined : index + 1;
  }

  /** Removes and returns the matching messages. */
  remove(matches: (message: DeliveredMessage) => boolean): DeliveredMessage[] {
    const removed = this.#messages.filter(matches);
    if (removed.length > 0) this.#messages = this.#messages.filter((each) => !matches(each));
    return removed;
  }

  /** Keeps the first `count` messages, and releases the others. */
  releaseBeyond(count: number): void {
    for (const message of this.#messages.splice(count)) this.#deps.release(message);
  }

  /** Removes and returns all messages, and cancels the timer. */
  clear(): DeliveredMessage[] {
    this.#cancelSweep?.();
    this.#cancelSweep = undefined;
    return this.#messages.splice(0);
  }

  #scheduleSweep(): void {
    this.#cancelSweep ??= this.#deps.timers.schedule(SWEEP_MS, this.#sweep);
  }

  readonly #sweep = (): void => {
    this.#cancelSweep = undefined;
    const nowMs = this.#deps.timers.nowMs();
    this.#releaseStale(nowMs);
    const blocked = this.#deps.blocked?.() ?? [];
    for (const message of blocked) {
      // The release of a FIFO message also releases the later messages of its group.
      if (!message.settled && isStale(message, nowMs)) this.#deps.release(message);
    }
    if (this.#messages.length + blocked.length > 0) this.#scheduleSweep();
  };

  #releaseStale(nowMs: number): void {
    const stale = this.remove((message) => isStale(message, nowMs));
    if (stale.length > 0) this.#deps.stalled();
    for (const message of stale) this.#deps.release(message);
  }
}

function isStale({ staleAtMs }: DeliveredMessage, nowMs: number): boolean {
  return staleAtMs !== undefined && staleAtMs <= nowMs;
}

/**
 * Whether the lease expired while this process was stalled, so that another worker may hold the message. Leases that
 * are too short to renew are exempt.
 */
export function hasExpired({ leaseMs, deadlineMs }: DeliveredMessage, nowMs: number): boolean {
  return leaseMs >= LEASE_MIN_MS && deadlineMs <= nowMs;
}
