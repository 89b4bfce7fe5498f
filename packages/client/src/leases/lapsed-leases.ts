/**
 * Keeps trying to renew *lapsed* leases: those whose deadline has passed without an answer from the cluster.
 *
 * The worker has aborted their handlers, because it may be the one that is cut off. After an outage, however, the
 * cluster extends the leases of workers briefly. A renewal then keeps the job until its handler has ended, so that the
 * outage costs no attempt. If the cluster was healthy, the lease has expired, and no renewal revives it.
 */
import type { Timers } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import type { Leased } from "../consumer/lease-batch.ts";
import type { Receipts } from "../consumer/receipts.ts";

const RETRY_MS = 500;

interface LapsedLeasesDeps {
  readonly timers: Timers;
  readonly receipts: Pick<Receipts, "add">;
  /** Called when a lease is in force again. It is then no longer tracked here. */
  recovered(message: Leased, leaseMs: number): void;
}

/** The lapsed leases of one worker. */
export class LapsedLeases {
  readonly #deps: LapsedLeasesDeps;
  /** Each lease with the function that cancels its next renewal. */
  readonly #leases = new Map<Leased, () => void>();

  constructor(deps: LapsedLeasesDeps) {
    this.#deps = deps;
  }

  get size(): number {
    return this.#leases.size;
  }

  has(message: Leased): boolean {
    return this.#leases.has(message);
  }

  /** Renews a lease until that succeeds, a node reports its end, or it is deleted. */
  add(message: Leased, leaseMs: number): void {
    const { timers, receipts } = this.#deps;
    this.#leases.set(message, noop);
    receipts.add("extend", {
      receipt: message.receipt,
      ms: leaseMs,
      job: message,
      settle: ({ outcome }, sentMs) => {
        if (!this.#leases.delete(message) || outcome === "gone" || outcome === "stale") return;
        // A renewal that was retried for a long time proves only a deadline that is close or has passed.
        if (outcome === "effective" && timers.nowMs() - sentMs < leaseMs / 2) {
          message.deadlineMs = sentMs + leaseMs;
          this.#deps.recovered(message, leaseMs);
          return;
        }
        const retry = (): void => this.add(message, leaseMs);
        this.#leases.set(message, timers.schedule(outcome === "error" ? RETRY_MS : 0, retry));
      },
    });
  }

  delete(message: Leased): void {
    this.#leases.get(message)?.();
    this.#leases.delete(message);
  }

  clear(): void {
    for (const message of this.#leases.keys()) this.delete(message);
  }
}
