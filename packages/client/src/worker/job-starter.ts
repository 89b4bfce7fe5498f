/**
 * Starts a worker's waiting messages while it has free handlers. A message starts only if
 *
 * - enough of its lease is left, and the renewal thread has not returned it,
 * - the worker does not have too many finished jobs that the cluster has yet to confirm,
 * - it has its turn, if earlier crashes make it need one (see suspects.ts), and
 * - its claim, if it needs one, is confirmed. A claim occupies the handler's slot. A batch makes its own claims.
 */
import type { Timers } from "../api/transport.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Receipts } from "../consumer/receipts.ts";
import type { Pacing } from "../consumer/receiver.ts";
import type { LeaseManager } from "../leases/lease-manager.ts";
import type { BatchCollector } from "./batches/batch-collector.ts";
import type { Claims } from "./claims.ts";
import type { PrefetchBuffer } from "./prefetch-buffer.ts";
import type { Releaser } from "./releaser.ts";
import { type ApplicationCrashes, takeTurn } from "./suspects.ts";
import { TimeSlice } from "./time-slice.ts";

interface JobStarterDeps {
  readonly timers: Timers;
  readonly receipts: Pick<Receipts, "flush" | "flushOnNextTick">;
  readonly waiting: PrefetchBuffer;
  readonly leases: LeaseManager;
  readonly releaser: Releaser;
  readonly claims: Claims;
  /** Set for a batch handler only. */
  readonly batches: BatchCollector | undefined;
  readonly applicationCrashes: ApplicationCrashes | undefined;
  /** Returns a number in [0, 1). */
  random(): number;
  pacing(): Pacing;
  hasFreeSlot(): boolean;
  /** Whether the message must wait until the cluster has confirmed earlier jobs. */
  isBehind(message: DeliveredMessage): boolean;
  /** Whether the worker still runs the job or holds its lease. */
  isActive(message: DeliveredMessage): boolean;
  startHandler(message: DeliveredMessage, nowMs: number): void;
  /** Called for a message whose lease ran out while it waited. */
  lost(): void;
  /** Called when the worker may be able to start or receive more messages. */
  resume(): void;
}

/** Takes messages from one worker's prefetch buffer, and starts them. */
export class JobStarter {
  /** Whether the first waiting message is waiting for confirmations. */
  isBehind = false;
  readonly #deps: JobStarterDeps;
  readonly #timeSlice: TimeSlice;
  readonly #claiming = new Set<DeliveredMessage>();
  #isStarting = false;

  constructor(deps: JobStarterDeps) {
    this.#deps = deps;
    this.#timeSlice = new TimeSlice(deps.timers, deps.resume);
  }

  /** The messages whose claims are in flight. */
  get claiming(): ReadonlySet<DeliveredMessage> {
    return this.#claiming;
  }

  /**
   * Starts what can start. This loops and does not recurse, because synchronous handlers would otherwise overflow the
   * stack. A nested call does nothing, and returns false.
   */
  run(): boolean {
    if (this.#isStarting) return false;
    this.#isStarting = true;
    this.isBehind = false;
    const deps = this.#deps;
    while (deps.waiting.length > 0 && !this.isBehind && deps.hasFreeSlot()) {
      const nowMs = deps.timers.nowMs();
      if (!this.#timeSlice.hasTimeLeft(nowMs)) {
        // The next handler may block for longer than the leases of the finished messages last.
        deps.receipts.flush();
        break;
      }
      const message = deps.waiting.take(nowMs);
      if (message !== undefined && !message.settled) this.#start(message, nowMs);
    }
    this.#isStarting = false;
    return true;
  }

  /** Frees the slot of a message that the worker has released while its claim was in flight. */
  forget(message: DeliveredMessage): void {
    this.#claiming.delete(message);
  }

  /** Returns the messages whose claims are in flight to the queue. */
  releaseClaiming(): void {
    for (const message of this.#claiming) this.#deps.releaser.releaseUnprocessed(message);
    this.#claiming.clear();
  }

  #start(message: DeliveredMessage, nowMs: number): void {
    const deps = this.#deps;
    const { leases, releaser, batches } = deps;
    if (!leases.isSafe(message, nowMs)) {
      if (message.settled) return;
      if (leases.drop(message)) deps.lost();
      if (message.deadlineMs > nowMs) releaser.releaseUnprocessed(message);
      else releaser.removeFromGroup(message);
      return;
    }
    if (deps.isBehind(message)) {
      this.isBehind = true;
      deps.waiting.putBack(message);
      deps.receipts.flushOnNextTick();
      return;
    }
    const delayMs = this.#takeTurn(message);
    if (delayMs > 0) releaser.release(message, { postpone: true, ms: delayMs });
    else if (batches !== undefined) {
      if (!batches.add(message, nowMs)) deps.waiting.putBack(message);
    } else if (message.needsClaim) this.#claim(message);
    else if (leases.mayStart(message)) deps.startHandler(message, nowMs);
    else if (!message.settled) releaser.releaseUnprocessed(message);
  }

  /** Returns 0 if the job may start, and otherwise how long it must be postponed. */
  #takeTurn(message: DeliveredMessage): number {
    const deps = this.#deps;
    const isSuspect = message.turn === "exclusive";
    const turn = isSuspect
      ? message.turn
      : (deps.applicationCrashes?.turnOf(message) ?? message.turn);
    return turn === undefined ? 0 : takeTurn(message, turn, deps);
  }

  #claim(message: DeliveredMessage): void {
    const { claims, releaser, waiting, resume } = this.#deps;
    this.#claiming.add(message);
    claims.claim(message, () => {
      if (!this.#claiming.delete(message)) return;
      if (message.needsClaim) releaser.releaseUnprocessed(message);
      else waiting.putClaimed(message);
      resume();
    });
  }
}
