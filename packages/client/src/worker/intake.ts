/**
 * Decides which messages of a response a worker keeps. It puts those into the prefetch buffer and starts renewing their
 * leases, and it returns the others without counting the receive.
 */
import type { Timers } from "../api/transport.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Pacing } from "../consumer/receiver.ts";
import type { LeaseManager } from "../leases/lease-manager.ts";
import type { ActiveHandlers } from "./active-handlers.ts";
import type { BatchCollector } from "./batches/batch-collector.ts";
import type { DeadLetters } from "./dead-letters.ts";
import type { GroupPrefetch } from "./group-prefetch.ts";
import type { GroupSequencer } from "./group-sequencer.ts";
import type { OverdueHandlers } from "./overdue-handlers.ts";
import type { PrefetchTuner } from "./prefetch.ts";
import { hasExpired, type PrefetchBuffer } from "./prefetch-buffer.ts";
import type { Releaser } from "./releaser.ts";
import type { Starvation } from "./starvation.ts";
import type { WorkerSettings } from "./worker-settings.ts";

interface IntakeDeps {
  readonly timers: Timers;
  readonly settings: WorkerSettings;
  readonly waiting: PrefetchBuffer;
  readonly running: ActiveHandlers;
  readonly overdue: OverdueHandlers;
  readonly leases: LeaseManager;
  readonly releaser: Releaser;
  readonly starvation: Starvation;
  readonly deadLetters: DeadLetters;
  /** Set for FIFO queues only. */
  readonly groups: GroupSequencer | undefined;
  readonly groupPrefetch: GroupPrefetch;
  readonly prefetchTuner: PrefetchTuner;
  /** Set for a batch handler only. */
  readonly batches: BatchCollector | undefined;
  pacing(): Pacing;
  /** Returns the messages whose claims are in flight. */
  claiming(): Iterable<DeliveredMessage>;
}

/** Accepts the responses to one worker's polls. */
export class Intake {
  readonly #deps: IntakeDeps;
  /** Whether the latest messages included a last attempt that is not provisional. A crash would dead-letter it. */
  #hasFinalLease = false;

  constructor(deps: IntakeDeps) {
    this.#deps = deps;
  }

  /** Whether the worker must not prefetch because of a last attempt. This scans every held message. */
  get hasLastAttempt(): boolean {
    return this.#hasFinalLease || this.#countUntilLastAttempt() !== undefined;
  }

  /** Takes the response to a poll for `requested` messages, while `free` handlers are idle. */
  accept(messages: readonly DeliveredMessage[], requested: number, free: number): void {
    const { waiting, leases, releaser, groups, groupPrefetch, prefetchTuner, batches } = this.#deps;
    const nowMs = this.#deps.timers.nowMs();
    // An aborted handler may still be running when its message is redelivered. A second handler must not start for the
    // same message.
    const overdue = this.#deps.overdue.messageIds();
    // Append all messages to their groups first, so that releasing a message also releases the later messages of its
    // group.
    const heads = groups && new Set(messages.filter((message) => groups.append(message)));
    if (heads !== undefined) groupPrefetch.recordResponse(messages.length, heads.size, requested);
    for (const message of messages) {
      if (message.settled) continue;
      const isOverdue = overdue.size > 0 && overdue.has(message.id);
      const isHead = heads === undefined || heads.has(message);
      if (hasExpired(message, nowMs)) releaser.releaseUnprocessed(message);
      else if (isHead && isOverdue) releaser.releaseLater(message);
      else if (isHead) waiting.push(message);
      else if (isOverdue || this.#isLastAttempt(message)) releaser.releaseUnprocessed(message);
    }
    if (messages.length > 0 && batches === undefined)
      this.#hasFinalLease =
        messages[0]?.grant?.requiresClaims !== true &&
        messages.some((message) => this.#isLastAttempt(message));
    // The poll may have been sent before the handlers became slow.
    const isSlow = free === 0 && batches === undefined && !prefetchTuner.isActive;
    const untilLast = isSlow || this.#hasFinalLease ? 0 : this.#countUntilLastAttempt();
    if (untilLast !== undefined) {
      // Releasing the last attempt itself would resume prefetching, which would receive it again at once.
      waiting.releaseBeyond(Math.max(free, untilLast));
      releaser.releaseBlocked();
    } else if (groupPrefetch.isSlow) releaser.releaseBlocked();
    const kept = messages.filter(({ settled }) => !settled);
    // Only a blocked event loop can delay messages that all have a free handler. A release would waste their tokens.
    const keepsTokens =
      batches === undefined &&
      this.#deps.pacing() === "limited" &&
      waiting.length <= free &&
      (groups?.blocked ?? 0) === 0;
    const isReturnable = !keepsTokens && !this.#deps.starvation.isStarved;
    leases.track(kept, this.#deps.settings.visibilityTimeoutMs, isReturnable);
    if (!keepsTokens) waiting.limitWait(kept, nowMs);
  }

  /**
   * Counts the waiting messages up to the first that is on its last attempt: 0 if it runs, and undefined if there is
   * none. Prefetching stops there, so if it crashes the process, few other messages use up an attempt with it.
   */
  #countUntilLastAttempt(): number | undefined {
    for (const message of this.#deps.claiming()) if (this.#isLastAttempt(message)) return 0;
    for (const running of this.#deps.running.all)
      if (!this.#deps.overdue.isAbandoned(running) && this.#isLastAttempt(running.message))
        return 0;
    return this.#deps.waiting.countThrough((message) => this.#isLastAttempt(message));
  }

  /** A provisional first attempt does not count, because it has never crashed a process and is safe to prefetch. */
  #isLastAttempt(message: DeliveredMessage): boolean {
    const { batches, deadLetters } = this.#deps;
    if (batches !== undefined) return batches.runsAlone(message);
    if (message.grant?.requiresClaims === true)
      return message.attempt > 1 && message.isLastAttempt === true;
    return message.isLastAttempt === true || deadLetters.isLastAttempt(message);
  }
}
