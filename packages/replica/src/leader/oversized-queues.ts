/**
 * Tracks the queues of one leader that hold more than their share of the disks, and the sources that keep filling such
 * queues. A queue can grow without sends of its own, through copies, follow-up messages and dead letters, which must
 * not be refused. Those bytes are *charged* to their source while the target is oversized, and the source's sends are
 * refused once its charge exceeds a small part of the target's share.
 */
import type { MonotonicMs } from "@kqueuey/base";
import type { DiskSpace } from "../health/disk-space.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";

const REVIEW_EVERY_MS = 100;
/** The part of the share that a source may be charged. It leaves most of the remaining room to the other queues. */
const CHARGE_MAX = 1 / 32;

/** What one source has added to one oversized queue. */
interface Charge {
  bytes: number;
  /** The source's count of dead letters when they were last charged. */
  deadLetters?: number;
}

/** The oversized queues and the charges of one period of leadership. */
export class OversizedQueues implements LeaderTask {
  readonly #space: DiskSpace;
  readonly #shareBytes: () => number;
  /** The share that each oversized queue has exceeded. */
  readonly #shares = new Map<number, number>();
  /** The charges by target, and then by source. */
  readonly #charges = new Map<number, Map<number, Charge>>();
  #nextReviewMs = 0;

  constructor(space: DiskSpace, shareBytes: () => number) {
    this.#space = space;
    this.#shareBytes = shareBytes;
    space.leaders.add(this.#shares);
  }

  /** Forgets the queues that are within their share again, together with the charges for them. */
  run(nowMs: MonotonicMs): void {
    if (this.#shares.size + this.#charges.size === 0 || nowMs < this.#nextReviewMs) return;
    this.#nextReviewMs = nowMs + REVIEW_EVERY_MS;
    for (const queue of this.#shares.keys()) this.review(queue);
    for (const target of this.#charges.keys())
      if (this.#space.exceededShareOf(target) === undefined) this.#charges.delete(target);
  }

  stop(): void {
    this.#space.leaders.delete(this.#shares);
  }

  /** Records and returns whether a queue of this leader is oversized. */
  review(queue: number, heldBytes: number = this.#space.bytesOf(queue)): boolean {
    const shareBytes = this.#shareBytes();
    const isOversized = heldBytes > shareBytes;
    if (isOversized) this.#shares.set(queue, Math.floor(shareBytes));
    else this.#shares.delete(queue);
    return isOversized;
  }

  /** Charges a source for bytes that it passes on, if the target is oversized. */
  charge(source: number, target: number, bytes: number): void {
    const charge = this.#chargeOf(source, target);
    if (charge !== undefined) charge.bytes += bytes;
  }

  /** Charges a source for the dead letters that it has counted since the previous call. */
  chargeDeadLetters(
    source: number,
    { target, count }: { readonly target: number; readonly count: number },
    bytesEach: number,
  ): void {
    const charge = this.#chargeOf(source, target);
    if (charge === undefined) return;
    charge.bytes += Math.max(0, count - (charge.deadLetters ?? count)) * bytesEach;
    charge.deadLetters = Math.max(count, charge.deadLetters ?? 0);
  }

  /** Whether a source has added too much to one of these queues since it became oversized. */
  isOvercharged(source: number, targets: Iterable<number> = this.#charges.keys()): boolean {
    for (const target of targets) {
      const bytes = this.#charges.get(target)?.get(source)?.bytes ?? 0;
      const shareBytes = bytes > 0 ? this.#space.exceededShareOf(target) : undefined;
      if (shareBytes !== undefined && bytes > CHARGE_MAX * shareBytes) return true;
    }
    return false;
  }

  #chargeOf(source: number, target: number): Charge | undefined {
    if (this.#space.exceededShareOf(target) === undefined) return undefined;
    const sources = this.#charges.get(target) ?? new Map<number, Charge>();
    const charge = sources.get(source) ?? { bytes: 0 };
    this.#charges.set(target, sources.set(source, charge));
    return charge;
  }
}
