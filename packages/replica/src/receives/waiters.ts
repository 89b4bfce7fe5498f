/**
 * The leader's wait queues for long polls. A waiting receive is not in the Raft log. It is proposed as a command only
 * when messages are available for it, so ten thousand idle workers cost nothing.
 *
 * A queue's *reserved* messages are those that proposed receives will take, and its *incoming* messages are those that
 * proposed commands will add or free from a limit. Waiters are dispatched in FIFO order, and only for unreserved
 * messages. A waiter that is proposed but gets no messages returns to the front of its wait queue.
 * Spare polls wait behind all others, and a primary poll reserves only its share (see `PollRole`).
 */
import type { MonotonicMs } from "@kqueuey/base";
import { assert, Heap } from "@kqueuey/base";
import type { QueueId } from "@kqueuey/queue";
import type { PollRole } from "../api/engine-request.ts";

/**
 * A primary poll takes its full batch until this time has passed since the queue served the last receive before it. Its
 * worker may not be idle, and shares would double the number of calls for a busy queue.
 */
export const SHARE_AFTER_MS = 500;

/** A receive that is waiting or has been proposed. */
export interface Waiter {
  readonly queue: QueueId;
  /** The number of messages requested, at least 1. */
  readonly maxMessages: number;
  readonly role?: PollRole | undefined;
  /** When the queue had last served a receive, as of this one's arrival. */
  readonly servedBeforeMs?: number;
  readonly deadlineMs: MonotonicMs;
  /** Identifies the receive. */
  readonly serial: number;
  state: "waiting" | "proposed" | "over";
  /** The number of messages reserved for it while it is proposed. */
  reserved: number;
}

/** The wait queue and the reservations of one message queue. */
export interface QueueWaiters {
  /** The spare polls, which are not in `line`. The set is created for the first one. */
  spares: Set<Waiter> | undefined;
  line: Waiter[];
  /** The waiters before this position have been dequeued. */
  head: number;
  reserved: number;
  /** The number of receives that hold the reservations. */
  proposed: number;
  incoming: number;
  /** The number of waiters at or after `head` that were cancelled or timed out. */
  cancelled: number;
}

/** The number of stale items that the deadline heap may hold, on top of one per waiter, before it is rebuilt. */
const HEAP_SLACK = 250;
/** How often the queues that have served no receive recently are forgotten. */
const FORGET_EVERY_MS = 60_000;

/** The wait queues and the reservations of all message queues. */
export class Waiters {
  readonly #limit: number;
  readonly #waitingElsewhere: () => number;
  readonly #queues = new Map<QueueId, QueueWaiters>();
  readonly #deadlines = new Heap<Waiter>((a, b) =>
    a.deadlineMs === b.deadlineMs ? a.serial < b.serial : a.deadlineMs < b.deadlineMs,
  );
  /** When a receive was last proposed, for the queues that have had one recently. */
  readonly #servedAtMs = new Map<QueueId, number>();
  #forgottenAtMs = 0;
  #waiting = 0;

  /**
   * `limit` is the maximum number of waiting receives across all queues, including those of the node's other groups.
   */
  constructor(limit: number, waitingElsewhere: () => number) {
    this.#waitingElsewhere = waitingElsewhere;
    this.#limit = limit;
  }

  /** The queues that have waiters or reservations, for the invariant checks. */
  get queues(): ReadonlyMap<QueueId, Readonly<QueueWaiters>> {
    return this.#queues;
  }

  /** The number of waiting receives. */
  get waiting(): number {
    return this.#waiting;
  }

  /** No waiting receive expires before this time. */
  get nextDeadlineMs(): number {
    return this.#deadlines.peek()?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** True if the limit on waiting receives is reached. */
  get full(): boolean {
    return this.#waiting + this.#waitingElsewhere() >= this.#limit;
  }

  /** Returns the number of the queue's messages that proposed receives will take at most. */
  reserved(queue: QueueId): number {
    return this.#queues.get(queue)?.reserved ?? 0;
  }

  /**
   * Returns true if the proposed receives may leave some of `stored` messages behind. A receive stops at its byte
   * limit, so it is certain to take only the first of the messages that it has reserved.
   */
  mayLeaveMessages(queue: QueueId, stored: number): boolean {
    return stored > (this.#queues.get(queue)?.proposed ?? 0);
  }

  /** Returns the number of messages that proposed commands will make receivable. */
  incoming(queue: QueueId): number {
    return this.#queues.get(queue)?.incoming ?? 0;
  }

  /** Returns true if any receive is waiting on the queue. */
  isAwaited(queue: QueueId): boolean {
    return this.waitingFor(queue) > 0;
  }

  /** Returns the number of receives that are waiting on the queue. */
  waitingFor(queue: QueueId): number {
    const waiters = this.#queues.get(queue);
    return waiters === undefined ? 0 : lineLength(waiters) + (waiters.spares?.size ?? 0);
  }

  /** Returns when a receive was last proposed for the queue, or minus infinity if that was long ago. */
  servedAtMs(queue: QueueId): number {
    return this.#servedAtMs.get(queue) ?? Number.NEGATIVE_INFINITY;
  }

  /** Records that a receive is being proposed. */
  recordServed(queue: QueueId, nowMs: number): void {
    this.#servedAtMs.set(queue, nowMs);
    if (nowMs - this.#forgottenAtMs < FORGET_EVERY_MS) return;
    this.#forgottenAtMs = nowMs;
    for (const [other, atMs] of this.#servedAtMs)
      if (nowMs - atMs >= SHARE_AFTER_MS) this.#servedAtMs.delete(other);
  }

  /** Records a proposed send of `count` messages. */
  expectSend(queue: QueueId, count: number): void {
    this.#of(queue).incoming += count;
  }

  /** Records that a proposed send was applied or lost. */
  sendFinished(queue: QueueId, count: number): void {
    const waiters = this.#of(queue);
    waiters.incoming -= count;
    assert(waiters.incoming >= 0, "more messages arrived than were expected");
    this.#dropIfIdle(queue, waiters);
  }

  /** Adds a receive to the end of its wait queue. */
  wait(waiter: Waiter): void {
    assert(waiter.state === "waiting", "only a waiting receive can be enqueued");
    const waiters = this.#of(waiter.queue);
    if (waiter.role === "spare") waiters.spares = (waiters.spares ?? new Set<Waiter>()).add(waiter);
    else waiters.line.push(waiter);
    this.#trackDeadline(waiter);
  }

  /** Dequeues the next waiter and reserves messages for it, if any of the `available` messages are unreserved. */
  dispatch(queue: QueueId, available: number, nowMs = 0): Waiter | undefined {
    const waiters = this.#queues.get(queue);
    if (waiters === undefined || available <= waiters.reserved) return undefined;
    const next = this.#shift(waiters);
    if (next === undefined) return undefined;
    const isIdle = nowMs - (next.servedBeforeMs ?? nowMs) >= SHARE_AFTER_MS;
    const shares = isIdle && next.role === "primary" ? lineLength(waiters) + 1 : 1;
    this.reserve(next, waiters.reserved + Math.ceil((available - waiters.reserved) / shares));
    return next;
  }

  /** Marks a receive as proposed and reserves its share of the `available` messages, at least one. */
  reserve(waiter: Waiter, available: number): void {
    const waiters = this.#of(waiter.queue);
    waiter.state = "proposed";
    waiter.reserved = Math.max(1, Math.min(waiter.maxMessages, available - waiters.reserved));
    waiters.reserved += waiter.reserved;
    waiters.proposed += 1;
  }

  /** Releases the reservation of a proposed receive that was applied or lost. */
  settle(waiter: Waiter): void {
    assert(waiter.state === "proposed", "only a proposed receive can be settled");
    const waiters = this.#of(waiter.queue);
    waiters.reserved -= waiter.reserved;
    waiters.proposed -= 1;
    waiter.reserved = 0;
    waiter.state = "over";
    this.#dropIfIdle(waiter.queue, waiters);
  }

  /** Returns a settled receive that got no messages and has time left to the front of its wait queue. */
  putBack(waiter: Waiter): void {
    assert(waiter.state === "over", "only a settled receive can be put back");
    waiter.state = "waiting";
    if (waiter.role === "spare") {
      this.wait(waiter);
      return;
    }
    const waiters = this.#of(waiter.queue);
    if (waiters.head === 0) {
      // Thousands may return at once, so add many free slots to avoid shifting the array for each of them.
      const padding = Array.from({ length: (waiters.line.length >> 1) + 1 }, () => waiter);
      waiters.line = padding.concat(waiters.line);
      waiters.head = padding.length;
    }
    waiters.head -= 1;
    waiters.line[waiters.head] = waiter;
    this.#trackDeadline(waiter);
  }

  /** Removes a waiter whose caller has gone. Returns false if it was not waiting. */
  cancel(waiter: Waiter): boolean {
    if (waiter.state !== "waiting") return false;
    this.#remove(waiter);
    return true;
  }

  /** Removes and returns the next waiter whose deadline has passed, if any. */
  takeExpired(nowMs: MonotonicMs): Waiter | undefined {
    for (;;) {
      const first = this.#deadlines.peek();
      if (first === undefined || (first.state === "waiting" && first.deadlineMs > nowMs)) {
        return undefined;
      }
      this.#deadlines.pop();
      if (first.state !== "waiting") continue; // Already removed, or a duplicate heap item.
      this.#remove(first);
      return first;
    }
  }

  /** Removes and returns all waiters in no particular order, for a step-down or a shutdown. */
  takeAll(): Waiter[] {
    const all = [...this.#queues.keys()].flatMap((queue) => this.takeAllOf(queue));
    this.#deadlines.clear();
    return all;
  }

  /** Removes and returns a queue's waiters in FIFO order. */
  takeAllOf(queue: QueueId): Waiter[] {
    const waiters = this.#queues.get(queue);
    if (waiters === undefined) return [];
    const all = allWaiting(waiters);
    for (const waiter of all) waiter.state = "over";
    this.#waiting -= all.length;
    waiters.spares = undefined;
    waiters.line.length = 0;
    waiters.head = 0;
    waiters.cancelled = 0;
    this.#dropIfIdle(queue, waiters);
    return all;
  }

  #of(queue: QueueId): QueueWaiters {
    let waiters = this.#queues.get(queue);
    if (waiters === undefined) {
      waiters = {
        spares: undefined,
        line: [],
        head: 0,
        reserved: 0,
        proposed: 0,
        incoming: 0,
        cancelled: 0,
      };
      this.#queues.set(queue, waiters);
    }
    return waiters;
  }

  /** Counts an enqueued waiter and adds it to the deadline heap. */
  #trackDeadline(waiter: Waiter): void {
    this.#waiting += 1;
    this.#deadlines.push(waiter);
    if (this.#deadlines.size <= this.#waiting * 2 + HEAP_SLACK) return;
    // Rebuild the heap, because served waiters pile up behind a long poll on an idle queue.
    this.#deadlines.clear();
    for (const waiters of this.#queues.values()) {
      for (const each of allWaiting(waiters)) this.#deadlines.push(each);
    }
  }

  #shift(waiters: QueueWaiters): Waiter | undefined {
    while (waiters.head < waiters.line.length) {
      const next = waiters.line[waiters.head];
      waiters.head += 1;
      if (waiters.head > 64 && waiters.head * 2 > waiters.line.length) {
        waiters.line.splice(0, waiters.head);
        waiters.head = 0;
      }
      if (next !== undefined && next.state === "waiting") {
        this.#waiting -= 1;
        return next;
      }
      waiters.cancelled -= 1;
    }
    const [spare] = waiters.spares ?? [];
    if (spare !== undefined && waiters.spares?.delete(spare) === true) this.#waiting -= 1;
    return spare;
  }

  /** Removes a waiter from the middle of its wait queue, and compacts the array if it is mostly gaps. */
  #remove(waiter: Waiter): void {
    waiter.state = "over";
    this.#waiting -= 1;
    const waiters = this.#of(waiter.queue);
    if (waiters.spares?.delete(waiter) === true) this.#dropIfIdle(waiter.queue, waiters);
    else waiters.cancelled += 1;
    if (waiters.cancelled * 2 <= waiters.line.length - waiters.head) return;
    waiters.line = waiters.line.slice(waiters.head).filter((other) => other.state === "waiting");
    waiters.head = 0;
    waiters.cancelled = 0;
    this.#dropIfIdle(waiter.queue, waiters);
  }

  #dropIfIdle(queue: QueueId, waiters: QueueWaiters): void {
    const hasProposals = waiters.reserved > 0 || waiters.incoming > 0;
    if (!hasProposals && !this.isAwaited(queue)) this.#queues.delete(queue);
  }
}

function lineLength({ line, head, cancelled }: QueueWaiters): number {
  return line.length - head - cancelled;
}

function allWaiting({ line, head, spares }: QueueWaiters): Waiter[] {
  return [...line.slice(head), ...(spares ?? [])].filter(({ state }) => state === "waiting");
}
