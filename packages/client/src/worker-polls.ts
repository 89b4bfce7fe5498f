/**
 * The polls of a worker: when it asks, and for how many messages.
 *
 * One poll at a time brings as much as there is. While messages come singly a few wait side by side: the next message
 * then finds one at the leader, and is delivered by the very write that stores it.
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

/** Polls that wait side by side while messages come singly. */
const POLLS_MAX = 3;
/** Workers that hold fewer messages than this have one poll. */
const SIDE_BY_SIDE_MIN = 10;

interface PollParts extends Pick<KeeperParts, "timers"> {
  readonly receiver: Pick<Receiver, "receive">;
}

/** The messages that a worker holds, which polls fill up. */
interface Hand {
  readonly ahead: FetchAhead;
  /** Of a FIFO queue. */
  readonly turns: GroupTurns | undefined;
  readonly groupPolls: GroupPolls;
  running(): number;
  waiting(): number;
  /** Handlers that have ended, well or not. */
  done(): number;
  hasLastTry(): boolean;
  firstLeaseMs(): number | undefined;
  deliver(messages: readonly DeliveredMessage[], asked: number): void;
  failed(error: unknown): void;
}

export class WorkerPolls {
  readonly #settings: Settings;
  readonly #parts: PollParts;
  readonly #hand: Hand;
  readonly #ends = new AbortController();
  readonly #spacing = new Spacing();
  readonly #pauses = new PollPauses();
  /** Polls under way, and the messages that they may bring. */
  #polls = 0;
  #asked = 0;
  #comeSingly = false;
  /** While polls fail, or bring nothing at once, there is a pause. */
  #isPausing = false;
  #cancelPause: () => void = nothing;
  #isStopped = false;

  constructor(settings: Settings, parts: PollParts, hand: Hand) {
    this.#settings = settings;
    this.#parts = parts;
    this.#hand = hand;
    // Polls come and go; with a listener that stays, theirs cost nothing.
    whenAborted(this.#ends.signal, nothing);
  }

  /** Asks for what the hand has room for. */
  fill(): void {
    const most = this.#pollsMax;
    while (this.#polls < most && this.#pollOnce(most - this.#polls)) {}
  }

  /** A poll failed: the next one waits. True when that is news. */
  pauseAfter(error: unknown): boolean {
    // One side by side with it told the same trouble.
    if (this.#isPausing) return false;
    this.#comeSingly = false;
    const { pauseMs, isNews } = this.#pauses.after(error, this.#parts.timers.nowMs());
    this.#pause(pauseMs);
    return isNews;
  }

  /** Ends those under way, and begins none. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelPause();
    this.#ends.abort();
  }

  /** Polls that may wait side by side. */
  get #pollsMax(): number {
    if (!this.#comeSingly) return 1;
    const { turns, ahead } = this.#hand;
    if (turns !== undefined) return GROUP_POLLS_MAX;
    return this.#settings.concurrency + ahead.count >= SIDE_BY_SIDE_MIN ? POLLS_MAX : 1;
  }

  /** One of `parts` polls' part of the room in the hand; 0: it has none, or none is needed yet. */
  #wanted(parts: number): number {
    const { concurrency } = this.#settings;
    const hand = this.#hand;
    const waiting = hand.waiting();
    const capacity = concurrency + hand.ahead.count;
    const held = hand.running() + waiting + this.#asked;
    // Small polls cost as much as large ones: wait until half of what is fetched ahead is used up.
    const plenty = waiting > (capacity - concurrency) / 2;
    if (held >= capacity || plenty) return 0;
    // Looks at every message that is held, so it is asked last.
    const isCareful = hand.hasLastTry();
    if (isCareful && (held >= concurrency || waiting > 0)) return 0;
    return Math.ceil(((isCareful ? concurrency : capacity) - held) / parts);
  }

  /** The same of a FIFO queue. */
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

  /** False: nothing is asked for now. */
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
