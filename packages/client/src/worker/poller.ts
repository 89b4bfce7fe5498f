/**
 * The polling side of a worker: decides when to poll and how many messages to request.
 *
 * Under load, one poll at a time requests as many messages as the worker has capacity for. While messages arrive one at
 * a time, a few polls run concurrently, so that a poll is always waiting at the leader. The leader can then store and
 * lease a new message in a single write. A client that is busy with many queues counts as under load, because
 * concurrent polls would give each message a receive of its own, and take the permits that other queues need. Once
 * the client is saturated, a worker that has emptied its queue also pauses briefly, so that the next messages share a
 * receive and an acknowledgement.
 *
 * The worker does not prefetch from a queue that is near a limit, because handlers would then start later than the
 * limit planned, and in bursts.
 */

import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import { reusableAbortController } from "../async/abort-listeners.ts";
import { ArrivalRate } from "../async/arrival-rate.ts";
import { noop } from "../async/noop.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Receipts } from "../consumer/receipts.ts";
import type { Pacing, PollKind, Receiver } from "../consumer/receiver.ts";
import type { LeaseManagerDeps } from "../leases/lease-manager.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import type { BatchCollector } from "./batches/batch-collector.ts";
import { GROUP_POLLS_MAX, type GroupPrefetch } from "./group-prefetch.ts";
import type { GroupSequencer } from "./group-sequencer.ts";
import { PollBackoff, pauseAfterEmpty } from "./poll-backoff.ts";
import type { PrefetchTuner } from "./prefetch.ts";
import type { WorkerSettings } from "./worker-settings.ts";

/** The maximum number of concurrent polls while messages arrive one at a time. */
const POLLS_MAX = 3;
/** A worker whose capacity is below this uses a single poll. */
const CONCURRENT_POLLS_MIN_CAPACITY = 10;
/** If a worker waits longer than this for a message, the next one is unlikely to arrive between two of its polls. */
const CONCURRENT_POLLS_MAX_GAP_MS = 100;
/** How long a worker uses a single poll after a node has refused one of its extra polls. */
const SINGLE_POLL_MS = 30_000;
/** How long the worker of a saturated client pauses after a poll that got fewer than `SMALL_BATCH` messages. */
const SATURATED_PAUSE_MS = 50;
const SMALL_BATCH = 8;
const SMALL_BODY_BYTES = 64 * 1024;
/** After a full response, the queue is assumed to have a backlog for this long. */
const BACKLOG_MS = 1_000;

/** How many calls the worker's client has in flight for all its queues. */
export type ClientLoad = Pick<RpcClient, "isBusy" | "isSaturated">;

interface PollerDeps extends Pick<LeaseManagerDeps, "timers" | "renewalThread"> {
  readonly queue: string;
  readonly receiver: Pick<Receiver, "receive">;
  readonly receipts: Pick<Receipts, "roundTrip">;
  pacing(): Pacing;
  readonly clientLoad: ClientLoad;
}

/** The worker as the poller sees it: its current load, and the callbacks for poll results. */
interface PollTarget {
  readonly prefetchTuner: PrefetchTuner;
  /** Set for FIFO queues only. */
  readonly groups: GroupSequencer | undefined;
  readonly groupPrefetch: GroupPrefetch;
  /** Set for a batch handler only. */
  readonly batches: BatchCollector | undefined;
  /** Returns the number of concurrency slots that handlers occupy. */
  running(): number;
  /** Whether the worker is paused, or every slot is occupied by a handler that ignored its timeout. */
  isSuspended(): boolean;
  waiting(): number;
  hasLastAttempt(): boolean;
  pollKind(): PollKind;
  firstLeaseMs(): number | undefined;
  deliver(messages: readonly DeliveredMessage[], requested: number): void;
  failed(error: unknown): void;
}

/** Keeps one worker supplied with messages, up to its concurrency plus its prefetch count. */
export class Poller {
  readonly #settings: WorkerSettings;
  readonly #deps: PollerDeps;
  readonly #worker: PollTarget;
  #abort = reusableAbortController();
  readonly #arrivals = new ArrivalRate();
  readonly #backoff = new PollBackoff();
  /** The number of polls in flight, and the total number of messages that they requested. */
  #polls = 0;
  #requested = 0;
  #hasPrimaryPoll = false;
  #isTrafficSparse = false;
  #lastPollMs = 0;
  #fullAtMs = Number.NEGATIVE_INFINITY;
  #refusedAtMs = Number.NEGATIVE_INFINITY;
  /** True during the pause after a poll that failed or returned empty immediately. */
  #isPausing = false;
  #cancelPause: () => void = noop;
  #isStopped = false;

  constructor(settings: WorkerSettings, deps: PollerDeps, worker: PollTarget) {
    this.#settings = settings;
    this.#deps = deps;
    this.#worker = worker;
  }

  /** Starts polls for the worker's free capacity. */
  fill(): void {
    const pollsMax = this.#pollsMax;
    while (this.#polls < pollsMax && this.#pollOnce(pollsMax - this.#polls)) {}
    if (this.#hasOnlySparePolls) this.#pollOnce(1);
  }

  /** Spare polls wait behind the polls of all other workers, so a worker that has no primary poll would get nothing. */
  get #hasOnlySparePolls(): boolean {
    if (this.#hasPrimaryPoll || this.#polls === 0 || this.#worker.groups !== undefined)
      return false;
    return this.#deps.timers.nowMs() - this.#refusedAtMs >= SINGLE_POLL_MS;
  }

  /** Backs off after a failed poll. Returns true if the error should be reported. */
  pauseAfter(error: unknown): boolean {
    // A concurrent poll has already reported the same problem.
    if (this.#isPausing) return false;
    this.#isTrafficSparse = false;
    const { pauseMs, shouldReport } = this.#backoff.after(error, this.#deps.timers.nowMs());
    this.#pause(pauseMs);
    return shouldReport;
  }

  /** Stops prefetching, and cancels the polls in flight, which have requested more than the worker can start. */
  stopPrefetching(): void {
    this.#worker.prefetchTuner.reset();
    this.#abort.abort();
    this.#abort = reusableAbortController();
  }

  /** Cancels the polls in flight and starts no more. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelPause();
    this.#abort.abort();
  }

  /** The number of messages that the worker may hold beyond its concurrency. */
  get #prefetch(): number {
    return this.#worker.prefetchTuner.allowance(this.#deps.pacing());
  }

  /** The number of polls that may run concurrently right now. */
  get #pollsMax(): number {
    if (!this.#isTrafficSparse || this.#worker.batches !== undefined) return 1;
    const { groups } = this.#worker;
    if (groups !== undefined) return GROUP_POLLS_MAX;
    if (this.#deps.pacing() === "limited" || this.#deps.clientLoad.isBusy) return 1;
    return this.#settings.concurrency + this.#prefetch >= CONCURRENT_POLLS_MIN_CAPACITY
      ? POLLS_MAX
      : 1;
  }

  /** Returns one poll's share of the free capacity, split among `freePolls` polls, or 0 if no poll is needed now. */
  #pollSize(freePolls: number): number {
    const { concurrency } = this.#settings;
    const worker = this.#worker;
    const waiting = worker.waiting();
    if (worker.batches !== undefined) return this.#batchPollSize(worker.batches);
    if (worker.groups !== undefined) return this.#fifoPollSize(worker.groups);
    const capacity = concurrency + this.#prefetch;
    const held = worker.running() + waiting + this.#requested;
    // A small poll costs as much as a large poll, so wait until half of the prefetched messages are used up.
    const hasEnoughWaiting = waiting > (capacity - concurrency) / 2;
    if (held >= capacity || hasEnoughWaiting) return 0;
    // `hasLastAttempt` scans every held message, so it is checked last.
    const avoidsPrefetch = worker.hasLastAttempt();
    if (avoidsPrefetch && (held >= concurrency || waiting > 0)) return 0;
    return Math.ceil(((avoidsPrefetch ? concurrency : capacity) - held) / freePolls);
  }

  /** Like `#pollSize`, for a batch handler. */
  #batchPollSize({ pollMessages, freeSlots }: BatchCollector): number {
    if (pollMessages === 0 || this.#worker.waiting() > 0) return 0;
    return this.#worker.hasLastAttempt() ? freeSlots : pollMessages;
  }

  /** Like `#pollSize`, for a FIFO queue. */
  #fifoPollSize({ blocked }: GroupSequencer): number {
    const { concurrency, prefetch } = this.#settings;
    const worker = this.#worker;
    const heads = worker.running() + worker.waiting();
    const polls = { polls: this.#polls, requested: this.#requested };
    const limits = {
      prefetch: this.#prefetch,
      isPrefetchFixed: prefetch !== undefined || this.#prefetch === 0,
    };
    const wanted = worker.groupPrefetch.nextPollSize({
      concurrency,
      heads,
      blocked,
      ...limits,
      ...polls,
    });
    if (wanted === 0 || !worker.hasLastAttempt()) return wanted;
    return heads + this.#polls < concurrency ? 1 : 0;
  }

  /** Starts one poll. Returns false if none is needed now. */
  #pollOnce(freePolls: number): boolean {
    if (this.#isStopped || this.#isPausing || this.#worker.isSuspended()) return false;
    const worker = this.#worker;
    const wanted = this.#pollSize(freePolls);
    if (wanted === 0) return false;
    this.#pause(this.#deps.renewalThread?.headStartMs(this.#deps.queue) ?? 0);
    // The thread's reports may also have made the application stop the worker.
    if (this.#isPausing || this.#isStopped) return false;
    const { waitMs } = this.#settings;
    const visibilityTimeoutMs = this.#settings.visibilityTimeoutMs ?? worker.firstLeaseMs();
    const maxMessages = Math.min(wanted, RELAXED_LIMITS.receiveMessages.max);
    const maxBytes = worker.batches?.pollBytes;
    const options = {
      maxMessages,
      maxBytes,
      visibilityTimeoutMs,
      waitMs,
      signal: this.#abort.signal,
    };
    const { timers, receiver } = this.#deps;
    const startedMs = timers.nowMs();
    const role = this.#hasPrimaryPoll ? "spare" : "primary";
    this.#hasPrimaryPoll = true;
    this.#lastPollMs = startedMs;
    const isExtra = this.#polls > 0;
    const messages = receiver.receive(options, {
      isUnshared: isExtra,
      kind: worker.pollKind(),
      role: worker.batches === undefined ? role : undefined,
    });
    this.#polls += 1;
    this.#requested += maxMessages;
    const ended = (): void => {
      if (role === "primary") this.#hasPrimaryPoll = false;
      this.#polls -= 1;
      this.#requested -= maxMessages;
    };
    messages.then(
      (received) => {
        ended();
        this.#backoff.reset();
        this.#isTrafficSparse = this.#isSparse(received.length, maxMessages);
        const nowMs = timers.nowMs();
        worker.prefetchTuner.update(received.length, nowMs, this.#deps.receipts.roundTrip.ms);
        if (received.length === 0) this.#afterEmptyPoll(pauseAfterEmpty(startedMs, nowMs));
        else if (this.#mayAccumulate(received, maxMessages, nowMs)) this.#pause(SATURATED_PAUSE_MS);
        worker.deliver(received, maxMessages);
        this.fill();
      },
      (error: unknown) => {
        ended();
        const isRefused = isExtra && KQueueyError.is(error) && error.code === "THROTTLED";
        if (isRefused) {
          this.#refusedAtMs = timers.nowMs();
          this.#isTrafficSparse = false;
        }
        if ((isRefused || options.signal.aborted) && !this.#isStopped) this.fill();
        else worker.failed(error);
      },
    );
    return true;
  }

  /** Returns true if the client is saturated, and the response shows that the queue is empty. */
  #mayAccumulate(received: readonly DeliveredMessage[], requested: number, nowMs: number): boolean {
    if (!this.#deps.clientLoad.isSaturated) return false;
    // The response of a queue with a backlog is short if it comes from an almost empty partition, or has large bodies.
    if (received.length >= requested) this.#fullAtMs = nowMs;
    if (received.length >= SMALL_BATCH || nowMs - this.#fullAtMs < BACKLOG_MS) return false;
    if (received.some(({ originalBody }) => originalBody.length > SMALL_BODY_BYTES)) return false;
    // With FIFO groups and limits, the end of one job frees the next, so a pause would lower the throughput.
    const { groups, batches } = this.#worker;
    return groups === undefined && batches === undefined && this.#deps.pacing() === "free";
  }

  #isSparse(received: number, requested: number): boolean {
    const nowMs = this.#deps.timers.nowMs();
    if (nowMs - this.#refusedAtMs < SINGLE_POLL_MS) return false;
    if (this.#worker.groups !== undefined) return received > 0;
    if (received > 0) this.#arrivals.record(received, nowMs);
    // A gap that is longer than the poll's wait comes from a stall, and says nothing about the traffic.
    const gapMs = nowMs - this.#lastPollMs;
    if (gapMs > CONCURRENT_POLLS_MAX_GAP_MS && gapMs <= this.#settings.waitMs) return false;
    return received === 1 && requested > 1 && this.#arrivals.isSparse;
  }

  #pause(pauseMs: number): void {
    if (pauseMs <= 0 || this.#isPausing || this.#isStopped) return;
    this.#isPausing = true;
    this.#cancelPause = this.#deps.timers.schedule(pauseMs, this.#resume);
  }

  #afterEmptyPoll(pauseMs: number): void {
    if (pauseMs > 0) this.#pause(pauseMs);
    else this.#isPausing ||= this.#deps.timers.postpone?.(this.#resume) === true;
  }

  readonly #resume = (): void => {
    this.#isPausing = false;
    this.fill();
  };
}
