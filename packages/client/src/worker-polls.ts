/**
 * The polling side of a worker: decides when to poll and how many messages to request.
 *
 * Under load, one poll at a time fetches everything that fits. While messages arrive one at a time, a few polls run
 * concurrently. The next message then finds a poll waiting at the leader and is delivered by the same write that stores
 * it.
 */

import { RELAXED_LIMITS } from "@kqueuey/contract";
import { whenAborted } from "./abort-listeners.ts";
import type { FetchAhead } from "./fetch-ahead.ts";
import { GROUP_POLLS_MAX, type GroupPolls } from "./group-polls.ts";
import type { GroupTurns } from "./group-turns.ts";
import type { KeeperParts } from "./leases.ts";
import type { DeliveredMessage } from "./message.ts";
import { nothing } from "./nothing.ts";
import { PollPauses, pauseAfterEmpty } from "./poll-pauses.ts";
import type { Receiver } from "./receiver.ts";
import { Spacing } from "./spacing.ts";
import type { Settings } from "./worker-settings.ts";

/** The maximum number of concurrent polls while messages arrive one at a time. */
const POLLS_MAX = 3;
/** A worker whose capacity is below this uses a single poll. */
const SIDE_BY_SIDE_MIN = 10;

interface PollParts extends Pick<KeeperParts, "timers"> {
  readonly receiver: Pick<Receiver, "receive">;
}

/** The worker as the poller sees it: its current load, and the callbacks for poll results. */
interface Hand {
  readonly ahead: FetchAhead;
  /** Set for FIFO queues only. */
  readonly turns: GroupTurns | undefined;
  readonly groupPolls: GroupPolls;
  running(): number;
  waiting(): number;
  /** Returns the total number of handlers that have finished, successfully or not. */
  done(): number;
  hasLastTry(): boolean;
  firstLeaseMs(): number | undefined;
  deliver(messages: readonly DeliveredMessage[], asked: number): void;
  failed(error: unknown): void;
}

/** Keeps one worker supplied with messages, up to its concurrency plus its prefetch count. */
export class WorkerPolls {
  readonly #settings: Settings;
  readonly #parts: PollParts;
  readonly #hand: Hand;
  readonly #ends = new AbortController();
  readonly #spacing = new Spacing();
  readonly #pauses = new PollPauses();
  /** The number of polls in flight, and the total number of messages that they requested. */
  #polls = 0;
  #asked = 0;
  #comeSingly = false;
  /** True during the pause after a poll that failed or returned empty immediately. */
  #isPausing = false;
  #cancelPause: () => void = nothing;
  #isStopped = false;

  constructor(settings: Settings, parts: PollParts, hand: Hand) {
    this.#settings = settings;
    this.#parts = parts;
    this.#hand = hand;
    // A permanent subscriber keeps the shared abort listener installed, so that polls do not add and remove it each
    // time.
    whenAborted(this.#ends.signal, nothing);
  }

  /** Starts polls for the worker's free capacity. */
  fill(): void {
    const most = this.#pollsMax;
    while (this.#polls < most && this.#pollOnce(most - this.#polls)) {}
  }

  /** Backs off after a failed poll. Returns true if the error should be reported. */
  pauseAfter(error: unknown): boolean {
    // A concurrent poll has already reported the same problem.
    if (this.#isPausing) return false;
    this.#comeSingly = false;
    const { pauseMs, isNews } = this.#pauses.after(error, this.#parts.timers.nowMs());
    this.#pause(pauseMs);
    return isNews;
  }

  /** Cancels the polls in flight and starts no more. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelPause();
    this.#ends.abort();
  }

  /** The number of polls that may run concurrently right now. */
  get #pollsMax(): number {
    if (!this.#comeSingly) return 1;
    const { turns, ahead } = this.#hand;
    if (turns !== undefined) return GROUP_POLLS_MAX;
    return this.#settings.concurrency + ahead.count >= SIDE_BY_SIDE_MIN ? POLLS_MAX : 1;
  }

  /** Returns one poll's share of the free capacity, split among `freePolls` polls, or 0 if no poll is needed now. */
  #wanted(parts: number): number {
    const { concurrency } = this.#settings;
    const hand = this.#hand;
    const waiting = hand.waiting();
    const capacity = concurrency + hand.ahead.count;
    const held = hand.running() + waiting + this.#asked;
    // A small poll costs as much as a large one, so wait until half of the prefetched messages are used up.
    const plenty = waiting > (capacity - concurrency) / 2;
    if (held >= capacity || plenty) return 0;
    // This scans every held message, so it is checked last.
    const isCareful = hand.hasLastTry();
    if (isCareful && (held >= concurrency || waiting > 0)) return 0;
    return Math.ceil(((isCareful ? concurrency : capacity) - held) / parts);
  }

  /** Like `#pollSize`, for a FIFO queue. */
  #wantedOfGroups({ behind }: GroupTurns): number {
    const { concurrency, prefetch } = this.#settings;
    const hand = this.#hand;
    const first = hand.running() + hand.waiting();
    const polls = { polls: this.#polls, asked: this.#asked };
    const ahead = { ahead: hand.ahead.count, isTold: prefetch !== undefined };
    const wanted = hand.groupPolls.wanted({ concurrency, first, behind, ...ahead, ...polls });
    if (wanted === 0 || !hand.hasLastTry()) return wanted;
    return first + this.#polls < concurrency ? 1 : 0;
  }

  /** Starts one poll. Returns false if none is needed now. */
  #pollOnce(parts: number): boolean {
    if (this.#isStopped || this.#isPausing) return false;
    const hand = this.#hand;
    const { turns } = hand;
    const wanted = turns === undefined ? this.#wanted(parts) : this.#wantedOfGroups(turns);
    if (wanted === 0) return false;
    const { waitMs } = this.#settings;
    const visibilityTimeoutMs = this.#settings.visibilityTimeoutMs ?? hand.firstLeaseMs();
    const maxMessages = Math.min(wanted, RELAXED_LIMITS.receiveMessages.max);
    const options = { maxMessages, visibilityTimeoutMs, waitMs, signal: this.#ends.signal };
    const { timers, receiver } = this.#parts;
    const begunMs = timers.nowMs();
    const messages = receiver.receive(options, this.#polls > 0);
    this.#polls += 1;
    this.#asked += maxMessages;
    const ended = (): void => {
      this.#polls -= 1;
      this.#asked -= maxMessages;
    };
    messages.then(
      (brought) => {
        ended();
        this.#pauses.reset();
        this.#comeSingly = this.#areSingle(brought.length, maxMessages);
        const nowMs = timers.nowMs();
        hand.ahead.look(hand.done(), nowMs);
        if (brought.length === 0) this.#pause(pauseAfterEmpty(begunMs, nowMs));
        hand.deliver(brought, maxMessages);
        this.fill();
      },
      (error: unknown) => {
        ended();
        hand.failed(error);
      },
    );
    return true;
  }

  #areSingle(brought: number, asked: number): boolean {
    if (this.#hand.turns !== undefined) return brought > 0;
    if (brought > 0) this.#spacing.note(brought, this.#parts.timers.nowMs());
    return brought === 1 && asked > 1 && this.#spacing.isWide;
  }

  #pause(pauseMs: number): void {
    if (pauseMs <= 0 || this.#isPausing || this.#isStopped) return;
    this.#isPausing = true;
    this.#cancelPause = this.#parts.timers.schedule(pauseMs, () => {
      this.#isPausing = false;
      this.fill();
    });
  }
}
