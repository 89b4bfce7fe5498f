/**
 * Returns a worker's messages to the queue. A release also returns the messages that must not start without it:
 * the later messages of its FIFO group, and the prefetched messages of a group on hold.
 */

import type { Timers } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Leased } from "../consumer/lease-batch.ts";
import type { GroupSequencer } from "./group-sequencer.ts";
import type { PrefetchBuffer } from "./prefetch-buffer.ts";
import type { Retry, Settlements } from "./settlements.ts";

/**
 * How long a redelivered message is kept before it is released, if an earlier handler for the same message is still
 * running. After an immediate release, this worker would receive the message again at once.
 */
const DEFERRAL_MS = 1_000;
interface ReleaserDeps {
  readonly timers: Timers;
  readonly waiting: PrefetchBuffer;
  /** Set for FIFO queues only. */
  readonly groups: GroupSequencer | undefined;
  readonly settlements: Settlements;
  /** Called when a handler puts a message group on hold. */
  held(groupId: string | undefined): void;
}

/** Releases the messages of one worker. */
export class Releaser {
  readonly #deps: ReleaserDeps;
  /** The redelivered messages whose release is deferred, each with the function that cancels its timer. */
  readonly #deferred = new Map<DeliveredMessage, () => void>();

  constructor(deps: ReleaserDeps) {
    this.#deps = deps;
  }

  /** Calls `done` at once, or when a hold is in force, because an earlier poll could get a message of its group. */
  release(message: DeliveredMessage, retry: Retry, done: () => void = noop): void {
    this.removeFromGroup(message);
    if (retry.holdGroupMs === undefined) {
      this.#deps.settlements.release(message, retry);
      done();
      return;
    }
    // The group's prefetched messages must not start either. Releasing them before the hold would redeliver them.
    this.#deps.held(message.groupId);
    const held = this.#deps.waiting.remove(({ groupId }) => groupId === message.groupId);
    this.#deps.settlements.release(message, {
      onSettled: () => {
        for (const other of held) this.releaseUnprocessed(other);
        done();
      },
      ...retry,
    });
  }

  /** Releases a message that no handler started, or whose handler was interrupted, without counting the receive. */
  releaseUnprocessed(message: DeliveredMessage): void {
    if (message.ending !== undefined) return;
    this.removeFromGroup(message);
    this.#deps.settlements.releaseUnprocessed(message);
  }

  /**
   * Releases a message after a short delay, so that another worker can take it. No handler starts for the message, so
   * the receive is not counted.
   */
  releaseLater(message: DeliveredMessage): void {
    const ms = Math.min(DEFERRAL_MS, message.remainingMs() / 2);
    const end = this.#deps.timers.schedule(ms, () => {
      this.#deferred.delete(message);
      this.releaseUnprocessed(message);
    });
    this.#deferred.set(message, end);
  }

  /** Releases every message that no handler has started. */
  releaseWaiting(): void {
    const waiting = this.#deps.waiting.clear();
    for (const end of this.#deferred.values()) end();
    for (const message of [...waiting, ...this.#deferred.keys()]) this.releaseUnprocessed(message);
    this.releaseBlocked();
    this.#deferred.clear();
  }

  /** Releases the FIFO messages that wait behind the head of their group. */
  releaseBlocked(): void {
    for (const message of this.#deps.groups?.removeBlocked() ?? [])
      this.releaseUnprocessed(message);
  }

  /** Removes a message from its FIFO group, and releases the later messages of that group. */
  removeFromGroup(message: Leased): void {
    for (const blocked of this.#deps.groups?.remove(message) ?? [])
      this.releaseUnprocessed(blocked);
  }
}
