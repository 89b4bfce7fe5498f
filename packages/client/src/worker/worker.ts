/**
 * A worker, which decides when each received message starts. The poller fills a bounded buffer of messages, handlers
 * take messages from it, and the leases of all these messages are renewed. Stopping cancels the polls, releases the
 * messages that no handler has started, and waits for the running handlers.
 *
 *     received -> waiting -> (claimed) -> running -> tombstoned (handler returned) or released (handler threw)
 *                     \-> released (waited too long, worker stopped, lease almost over)
 *
 * A handler that has ended frees its slot while the cluster stores its outputs. At most as many handlers do so as the
 * worker may prefetch, so a crash repeats no more finished jobs than one poll delivers, as with plain acknowledgements.
 * The lease of a finished job is renewed until the cluster has confirmed its end.
 *
 * With a batch handler, a message joins a batch instead of starting a handler, and each batch occupies one slot.
 */

import type { KQueueyError } from "@kqueuey/contract";
import type {
  Message,
  ReceiptOutcome,
  WorkerHandle,
  WorkerStats,
  WorkOptions,
} from "../api/types.ts";
import { whenAborted } from "../async/abort-listeners.ts";
import { CallerContext } from "../async/caller-context.ts";
import { noop } from "../async/noop.ts";
import { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Leased } from "../consumer/lease-batch.ts";
import type { Receipts } from "../consumer/receipts.ts";
import type { Pacing, Receiver } from "../consumer/receiver.ts";
import { LeaseManager, type LeaseManagerDeps } from "../leases/lease-manager.ts";
import { type SharedLeases, sharedLeasesOf } from "../leases/shared-leases.ts";
import { ActiveHandler, ActiveHandlers } from "./active-handlers.ts";
import { BatchCollector } from "./batches/batch-collector.ts";
import type { BatchDefinition } from "./batches/batch-handler.ts";
import type { InFlightLimitsDeps } from "./batches/in-flight-limits.ts";
import { Claims, type ClaimsDeps } from "./claims.ts";
import type { DeadLetters } from "./dead-letters.ts";
import { FailurePolicy } from "./failure-policy.ts";
import { GroupPrefetch } from "./group-prefetch.ts";
import { GroupSequencer } from "./group-sequencer.ts";
import { HandlerOutputs, type HandlerOutputsDeps } from "./handler-outputs.ts";
import type { WorkerHandler } from "./handler-runner.ts";
import { HandlerRunner } from "./handler-runner.ts";
import { Intake } from "./intake.ts";
import { JobStarter } from "./job-starter.ts";
import { OverdueHandlers } from "./overdue-handlers.ts";
import { type ClientLoad, Poller } from "./poller.ts";
import { PrefetchTuner } from "./prefetch.ts";
import { PrefetchBuffer } from "./prefetch-buffer.ts";
import { Releaser } from "./releaser.ts";
import { Settlements } from "./settlements.ts";
import { Shutdown, unconfirmedError } from "./shutdown.ts";
import { Starvation } from "./starvation.ts";
import { type LeaseOwner, StoppingLeases } from "./stopping-leases.ts";
import { settingsOf, type WorkerSettings } from "./worker-settings.ts";

/** The collaborators of a worker. */
export interface WorkerDeps
  extends LeaseManagerDeps,
    HandlerOutputsDeps,
    InFlightLimitsDeps,
    ClaimsDeps {
  readonly queue: string;
  readonly receipts: Receipts;
  readonly receiver: Pick<Receiver, "receive" | "drained">;
  readonly deadLetters: DeadLetters;
  /** The objects that the queue shuts down when the client closes. */
  readonly leaseOwners: Set<LeaseOwner>;
  /** On a FIFO queue, one response may have several messages of a group, which must run in sequence. */
  readonly isFifo: boolean;
  /** Returns a number in [0, 1). */
  random(): number;
  pacing(): Pacing;
  /** Whether the client has many calls or long polls in flight, on all its queues together. */
  readonly clientLoad: ClientLoad;
  /** Whether the client has been closed, after which every call fails. */
  isClosed(): boolean;
  /** Whether the cluster counts the interruptions of a job. */
  countsInterruptions(): boolean;
}

/** The implementation of `WorkerHandle`. */
export class QueueWorker implements WorkerHandle {
  readonly finished: Promise<void>;
  readonly #outputs: HandlerOutputs;
  readonly #settings: WorkerSettings;
  readonly #deps: WorkerDeps;
  readonly #leases: LeaseManager;
  readonly #poller: Poller;
  readonly #running = new ActiveHandlers();
  readonly #overdue: OverdueHandlers;
  readonly #stopping: StoppingLeases;
  readonly #claims: Claims;
  readonly #starvation: Starvation;
  readonly #intake: Intake;
  readonly #starter: JobStarter;
  readonly #context = new CallerContext();
  readonly #failurePolicy: FailurePolicy;
  readonly #settlements: Settlements;
  readonly #waiting: PrefetchBuffer;
  #isPruneScheduled = false;
  /** Set for FIFO queues only. */
  readonly #groups: GroupSequencer | undefined;
  readonly #groupPrefetch = new GroupPrefetch();
  readonly #releaser: Releaser;
  readonly #runner: HandlerRunner;
  /** Set for a batch handler only. */
  readonly #batches: BatchCollector | undefined;
  #lost = 0;
  readonly #prefetchTuner: PrefetchTuner;
  readonly #shutdown: Shutdown;
  #isPaused = false;
  #endSignal: () => void = noop;
  #finish: () => void = noop;

  constructor(
    handler: WorkerHandler,
    options: WorkOptions,
    deps: WorkerDeps,
    batch?: BatchDefinition,
  ) {
    this.#settings = settingsOf(deps.queue, options, deps.random);
    this.#deps = deps;
    this.#groups = deps.isFifo ? new GroupSequencer() : undefined;
    const { prefetch, concurrency } = this.#settings;
    this.#prefetchTuner = new PrefetchTuner(prefetch, concurrency, deps.timers.nowMs());
    const shared = batch && sharedLeasesOf(batch.handler);
    this.#leases = this.#createLeases(shared, batch?.maxMessages ?? 1);
    const report = (error: unknown, message: Message): void => this.#report(error, message);
    this.#outputs = new HandlerOutputs(deps, this.#leases, report);
    this.#overdue = new OverdueHandlers(concurrency, {
      timers: deps.timers,
      isFull: () => this.#occupiedSlots >= concurrency,
      abandoned: (running) => {
        this.#runner.abandon(running);
        this.#resumeUnlessStuck();
      },
    });
    this.#claims = new Claims(deps, this.#leases, report);
    this.#starvation = new Starvation(deps.timers);
    this.#failurePolicy = new FailurePolicy({ ...this.#settings, shared }, this.#context, report);
    this.#settlements = this.#createSettlements();
    this.#waiting = this.#createBuffer();
    this.#shutdown = this.#createShutdown();
    this.#releaser = new Releaser({
      timers: deps.timers,
      waiting: this.#waiting,
      groups: this.#groups,
      settlements: this.#settlements,
      held: (groupId) => this.#batches?.holdGroup(groupId),
    });
    this.#runner = this.#createRunner(handler);
    this.#stopping = new StoppingLeases(deps.receipts, this.#leases, report);
    this.#batches = batch && this.#createBatches(batch);
    this.#intake = this.#createIntake();
    this.#starter = this.#createStarter(batch);
    this.#poller = this.#createPoller();
    this.finished = new Promise((resolve) => {
      this.#finish = resolve;
    });
    const { signal } = this.#settings;
    if (signal?.aborted === true) {
      this.#beginStop();
      return;
    }
    this.#endSignal = whenAborted(signal, () => this.#beginStop());
    this.#poller.fill();
  }

  stats(): WorkerStats {
    const filling = this.#batches?.filling ?? 0;
    const { hasEnded } = this.#shutdown;
    const completions = hasEnded ? this.#runner.unconfirmedCompletions : 0;
    const acknowledgements = this.#settlements.unconfirmed + this.#stopping.unconfirmed;
    const unconfirmed = hasEnded ? completions + acknowledgements : 0;
    return {
      running: this.#running.size - this.#running.settling - filling,
      waiting:
        this.#waiting.length + (this.#groups?.blocked ?? 0) + filling + this.#starter.claiming.size,
      completed: this.#runner.completed + completions,
      failed: this.#runner.failed,
      lost: this.#lost,
      ...(unconfirmed > 0 && { unconfirmed }),
    };
  }

  /** Returns the messages of `queue` whose handlers are running. */
  runningJobs(queue: string): DeliveredMessage[] {
    return queue === this.#deps.queue ? this.#running.all.map(({ message }) => message) : [];
  }

  stop(): Promise<void> {
    this.#beginStop();
    return this.finished;
  }

  pause(): void {
    this.#isPaused = true;
    this.#poller.stopPrefetching();
    this.#releaseWaiting();
  }

  resume(): void {
    this.#isPaused = false;
    this.#poller.fill();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #createLeases(shared: SharedLeases | undefined, jobsPerSlot: number): LeaseManager {
    return new LeaseManager(this.#deps, (message, error) => this.#onLeaseLost(message, error), {
      worker: {
        handlerTimeoutMs: this.#settings.handlerTimeoutMs,
        shutdown: () => this.#shutdown,
        returned: (message) => {
          this.#starvation.recordLoss();
          this.#giveUpUnstarted(message);
        },
        readQueueTimeoutMs: async () =>
          (await this.#deps.describe()).attributes.visibilityTimeoutMs,
      },
      source: {
        concurrency: Math.ceil(this.#settings.concurrency) * Math.ceil(jobsPerSlot),
        load: (nowMs) => this.#overdue.loadOf(this.#running.all, nowMs),
      },
      blockedMaxMs: this.#settings.blockedMaxMs,
      shortensLeases: this.#settings.visibilityTimeoutMs === undefined,
      shared,
      usesRetryPolicy: !this.#settings.hasOwnRetryDelays,
      cancelled: (message) => this.#running.cancel(message),
    });
  }

  #createSettlements(): Settlements {
    return new Settlements({
      receipts: this.#deps.receipts,
      failed: (error, message) => this.#report(error, message),
      late: (error, message) => {
        this.#lost += 1;
        this.#report(error, message);
      },
      tombstoned: (message, outcome) => this.#onTombstoned(message, outcome),
      ended: (message) => {
        this.#leases.drop(message);
        if (this.#starter.isBehind) this.#resume();
        this.#shutdown.endIfIdle();
      },
    });
  }

  #createIntake(): Intake {
    return new Intake({
      ...this.#deps,
      settings: this.#settings,
      waiting: this.#waiting,
      running: this.#running,
      claiming: () => this.#starter.claiming,
      starvation: this.#starvation,
      overdue: this.#overdue,
      leases: this.#leases,
      releaser: this.#releaser,
      groups: this.#groups,
      groupPrefetch: this.#groupPrefetch,
      prefetchTuner: this.#prefetchTuner,
      batches: this.#batches,
    });
  }

  #createStarter(batch: BatchDefinition | undefined): JobStarter {
    const { concurrency } = this.#settings;
    const perSlot = batch?.maxMessages ?? 1;
    return new JobStarter({
      ...this.#deps,
      waiting: this.#waiting,
      leases: this.#leases,
      releaser: this.#releaser,
      claims: this.#claims,
      batches: this.#batches,
      applicationCrashes: this.#settings.applicationCrashes,
      hasFreeSlot: () => this.#occupiedSlots < concurrency,
      isBehind: (message) =>
        this.#settlements.tombstonesBeside(message) >=
        (concurrency + this.#prefetchTuner.count - this.#occupiedSlots) * perSlot,
      isActive: (message) => {
        const running = this.#running.of(message);
        return (
          this.#leases.mayHold(message) ||
          (running !== undefined && !this.#overdue.isAbandoned(running))
        );
      },
      startHandler: (message, nowMs) => this.#startHandler(message, nowMs),
      lost: () => {
        this.#lost += 1;
      },
      resume: () => this.#resume(),
    });
  }

  #createRunner(handler: WorkerHandler): HandlerRunner {
    return new HandlerRunner(handler, this.#settings, {
      timers: this.#deps.timers,
      receipts: this.#deps.receipts,
      deadLetters: this.#deps.deadLetters,
      context: this.#context,
      leases: this.#leases,
      outputs: this.#outputs,
      overdue: this.#overdue,
      failurePolicy: this.#failurePolicy,
      settlements: this.#settlements,
      releaser: this.#releaser,
      shutdown: this.#shutdown,
      isPaused: () => this.#isPaused,
      report: (error, message) => this.#report(error, message),
      reportDiscarded: (error, message) => this.#context.run(this.#callOnError, error, message),
      freeSlot: (running) => this.#freeSlot(running),
      occupySlot: (running) => this.#running.setSettling(running, false),
      ended: (running) => this.#handlerEnded(running),
    });
  }

  #createBatches(definition: BatchDefinition): BatchCollector {
    return new BatchCollector({
      ...this.#deps,
      definition,
      settings: this.#settings,
      context: this.#context,
      leases: this.#leases,
      outputs: this.#outputs,
      handlers: this.#running,
      groups: this.#groups,
      releaser: this.#releaser,
      runner: this.#runner,
      starvation: this.#starvation,
      claims: this.#claims,
      failurePolicy: this.#failurePolicy,
      isSuspended: () => this.#isSuspended,
      report: (error) => this.#report(error, undefined),
      reportDiscarded: (error) => this.#context.run(this.#callOnError, error, undefined),
      abandoned: (ended) => {
        void this.#overdue.countCall(ended).then(() => this.#resume());
        this.#resumeUnlessStuck();
      },
      ended: () => this.#resume(),
    });
  }

  #createPoller(): Poller {
    return new Poller(this.#settings, this.#deps, {
      prefetchTuner: this.#prefetchTuner,
      groups: this.#groups,
      groupPrefetch: this.#groupPrefetch,
      batches: this.#batches,
      running: () => this.#occupiedSlots,
      isSuspended: () => this.#isPaused || this.#overdue.isStuck,
      waiting: () => this.#waiting.length,
      hasLastAttempt: () => this.#intake.hasLastAttempt,
      pollKind: () => {
        if (!this.#claims.isAllowed) return "ordinary";
        return this.#starvation.isStarved ? "claiming" : "returnable";
      },
      firstLeaseMs: () => this.#leases.firstLeaseMs,
      deliver: (messages, requested) => this.#deliver(messages, requested),
      failed: (error) => this.#pollFailed(error),
    });
  }

  get #isSuspended(): boolean {
    return this.#shutdown.hasBegun || this.#isPaused || this.#overdue.isStuck;
  }

  get #occupiedSlots(): number {
    if (this.#batches !== undefined) return this.#batches.running;
    const occupied = this.#running.occupiedSlots(this.#prefetchTuner.count, this.#leases.lapsed);
    return occupied + this.#starter.claiming.size - this.#overdue.freedSlots;
  }

  #pollFailed(error: unknown): void {
    if (this.#shutdown.hasBegun) this.#shutdown.endIfIdle();
    else if (this.#deps.isClosed()) {
      this.#report(error, undefined);
      this.#beginStop();
    } else if (this.#poller.pauseAfter(error)) this.#report(error, undefined);
  }

  #deliver(messages: readonly DeliveredMessage[], requested: number): void {
    for (const message of messages) message.holder = this.#shutdown;
    const isTakenOver = messages[0]?.grant?.endPoll?.() === true;
    if (isTakenOver) this.#starvation.recordLoss();
    if (this.#isSuspended || isTakenOver) {
      for (const message of messages) this.#releaser.releaseUnprocessed(message);
      this.#shutdown.endIfIdle();
      return;
    }
    this.#intake.accept(
      messages,
      requested,
      Math.max(0, this.#settings.concurrency - this.#occupiedSlots),
    );
    this.#startHandlers();
  }

  #createBuffer(): PrefetchBuffer {
    return new PrefetchBuffer({
      timers: this.#deps.timers,
      blocked: () => this.#groups?.listBlocked() ?? [],
      release: (message) => this.#releaser.releaseUnprocessed(message),
      stalled: () => this.#poller.stopPrefetching(),
    });
  }

  #onLeaseLost(message: Leased, error: KQueueyError): void {
    this.#releaser.removeFromGroup(message);
    this.#pruneOnNextTick();
    // The outcome of a pending acknowledgement or release shows whether anything was lost.
    if (message.ending !== undefined) return;
    const running = this.#running.of(message);
    if (running?.abortCause === "lostLease") return;
    this.#lost += 1;
    if (running === undefined) {
      this.#giveUpUnstarted(message);
      return;
    }
    this.#overdue.lostLease(running);
    running.abort(error, "lostLease");
    this.#report(error, running.message);
  }

  /** A lease counts as lost before it expires, and an outage extends it, so a release may still save the attempt. */
  #giveUpUnstarted(message: Leased): void {
    if (message instanceof DeliveredMessage && !message.isStarted && !message.settled) {
      this.#starter.forget(message);
      this.#releaser.releaseUnprocessed(message);
    }
    this.#pruneOnNextTick();
  }

  #pruneOnNextTick(): void {
    if (this.#isPruneScheduled) return;
    this.#isPruneScheduled = true;
    // Leases of one batch are usually lost together, so filter the waiting messages once for all of them.
    process.nextTick(() => {
      this.#isPruneScheduled = false;
      this.#waiting.remove(({ batch }) => batch === undefined);
      if (!this.#shutdown.hasBegun) this.#resume();
    });
  }

  #onTombstoned(message: DeliveredMessage, outcome: ReceiptOutcome["outcome"]): void {
    if (this.#batches === undefined) this.#advanceGroup(message, outcome === "effective");
    // A batch handler may have deleted the message through another API. It no longer blocks its FIFO group either way.
    else message.done(outcome === "effective" || outcome === "gone");
  }

  /**
   * FIFO queues only. If the message was deleted, starts the next message of its group. Otherwise releases the later
   * messages of the group.
   */
  #advanceGroup(message: DeliveredMessage, isDeleted: boolean): void {
    if (this.#groups === undefined) return;
    const next = isDeleted ? this.#groups.advanceGroup(message) : undefined;
    if (next === undefined) this.#releaser.removeFromGroup(message);
    else {
      this.#waiting.push(next);
      this.#startHandlers();
    }
    this.#poller.fill();
  }

  #startHandlers(): void {
    if (!this.#starter.run()) return;
    if (this.#waiting.length === 0) this.#batches?.startOrWait();
    this.#overdue.reclaimSlots();
  }

  #resume(): void {
    this.#startHandlers();
    this.#poller.fill();
  }

  #releaseWaiting(): void {
    this.#starter.releaseClaiming();
    this.#releaser.releaseWaiting();
    this.#batches?.releaseWaiting();
  }

  #resumeUnlessStuck(): void {
    if (this.#overdue.isStuck) {
      this.#releaseWaiting();
      this.#report(this.#overdue.stuckError(), undefined);
    } else this.#resume();
  }

  #startHandler(message: DeliveredMessage, nowMs: number): void {
    const running = new ActiveHandler(message, this.#leases, this.#outputs, nowMs);
    this.#running.add(running);
    this.#starvation.recordStart();
    message.isStarted = true;
    if (this.#groups !== undefined) {
      message.whenSettled((isDeleted) => this.#advanceGroup(message, isDeleted));
    }
    this.#runner.run(running);
  }

  #freeSlot(running: ActiveHandler): void {
    if (running.abortCause === "lostLease") this.#pruneOnNextTick();
    // `OverdueHandlers` decides when an aborted handler frees its slot.
    if (this.#batches !== undefined || running.abortReason !== undefined) return;
    this.#running.setSettling(running, true);
    if (this.#shutdown.hasBegun) return;
    this.#recordDuration(running);
    this.#resume();
  }

  #handlerEnded(running: ActiveHandler): void {
    running.end();
    if (running.message.ending === undefined) this.#leases.drop(running.message);
    this.#running.delete(running);
    this.#overdue.delete(running);
    if (this.#shutdown.hasBegun) {
      this.#shutdown.endIfIdle();
      return;
    }
    // A batch frees its slot only when all its messages have ended.
    if (this.#batches !== undefined) return;
    this.#recordDuration(running);
    this.#resume();
  }

  #recordDuration(running: ActiveHandler): void {
    if (running.isMeasured) return;
    running.isMeasured = true;
    const nowMs = this.#deps.timers.nowMs();
    this.#prefetchTuner.recordHandler(running.startedMs, nowMs);
    if (this.#groups !== undefined) {
      this.#groupPrefetch.recordDuration(nowMs - running.startedMs);
      if (this.#groupPrefetch.isSlow) this.#releaser.releaseBlocked();
    }
  }

  #report(error: unknown, message: Message | undefined): void {
    if (this.#shutdown.hasEnded) return;
    this.#context.run(this.#callOnError, error, message);
  }

  readonly #callOnError = (error: unknown, message: Message | undefined): void => {
    const { tracing } = this.#deps;
    const { onError } = this.#settings;
    if (tracing === undefined || message === undefined) onError(error, message);
    else tracing.inTraceOf(message, () => onError(error, message));
  };

  #beginStop(): void {
    if (this.#shutdown.hasBegun) return;
    this.#endSignal();
    this.#poller.stop();
    const countsInterruptions = this.#deps.countsInterruptions();
    this.#shutdown.begin(this.#settings.stopTimeoutMs, countsInterruptions);
    this.#releaseWaiting();
    if (countsInterruptions) this.#stopping.flag(this.#running.all);
    this.#settlements.flush();
  }

  #createShutdown(): Shutdown {
    return new Shutdown({
      timers: this.#deps.timers,
      drained: () => this.#deps.receiver.drained(),
      isIdle: () => this.#running.size === 0 && this.#settlements.pending === 0,
      abortHandlers: (reason) => {
        for (const running of [...this.#running.all]) running.abort(reason, "stop");
        this.#leases.endGrowth();
      },
      postponeLastAttempts: () => this.#stopping.postponeLastAttempts(this.#running.all),
      ended: () => this.#end(),
    });
  }

  #end(): void {
    if (this.#settlements.pending > 0 || this.#running.size > 0) this.#deps.receipts.limitDrain();
    // The timers of handlers that are still running would keep the process alive.
    for (const running of this.#running.all) running.cancelTimeout?.();
    for (const running of this.#running.all) running.reservedTurn?.end();
    this.#stopping.end(this.#running.all);
    this.#running.clear();
    const { unconfirmed = 0 } = this.stats();
    if (unconfirmed > 0)
      this.#context.run(this.#callOnError, unconfirmedError(unconfirmed), undefined);
    this.#finish();
  }
}
