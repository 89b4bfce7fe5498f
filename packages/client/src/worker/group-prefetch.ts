/**
 * Decides how many messages each poll requests when a worker consumes a FIFO queue.
 *
 * Within a message group only the first message (the head) can run, and the others are blocked behind it. The cluster
 * withholds groups that already have messages in flight, so every response contains at least one head, but the other
 * messages may all belong to the same group. Each free handler needs a different group, so the worker runs several
 * polls concurrently. Each poll requests only as many messages per group (the depth) as are needed to hide the round
 * trip.
 */

/** The maximum number of concurrent polls while messages keep arriving. */
export const GROUP_POLLS_MAX = 10;
/** The most messages per group that are worth prefetching. Beyond this, few round trips are left to save. */
const DEPTH_MAX = 20;
/**
 * The maximum number of messages that may be blocked behind the first message of their group. The limit is generous
 * because no other worker could receive those messages anyway.
 */
const BLOCKED_MAX = 1_000;
/**
 * If handlers take longer than this on average, each poll requests one message. Another worker may be free to process
 * the group's next message.
 */
const SLOW_MS = 100;
/** The most work that is prefetched for one group, so that its last message starts before it becomes stale. */
const GROUP_WORK_MAX_MS = 250;
/** A poll requests at most this multiple of the largest response so far, so a new worker takes no whole backlog. */
const GROWTH_MAX = 16;
/** The weight of the newest sample in the moving average. */
const SMOOTHING = 1 / 8;

/** The current load of a worker. */
export interface WorkerLoad {
  readonly concurrency: number;
  /** The number of messages that may wait for a handler. */
  readonly prefetch: number;
  /** Whether the user set `prefetch`. If so, it also limits the messages that wait behind their group's head. */
  readonly isPrefetchFixed: boolean;
  /** The number of group heads, which are running or waiting for a handler. */
  readonly heads: number;
  /** The number of messages that wait behind their group's head. */
  readonly blocked: number;
  /** The number of polls in flight, and the total number of messages that they requested. */
  readonly polls: number;
  readonly requested: number;
}

/** Estimates group depth and handler duration, and derives the size of the next poll from them. */
export class GroupPrefetch {
  /** The estimated number of messages per group in a response. */
  #depth = 1;
  #meanMs = 0;
  #largestResponse = 0;

  /** Records the duration of one handler. */
  recordDuration(ms: number): void {
    this.#meanMs += (ms - this.#meanMs) * SMOOTHING;
  }

  /** Whether handlers are so slow that no message should wait behind its group's head. */
  get isSlow(): boolean {
    return this.#meanMs > SLOW_MS;
  }

  /** Records the numbers of messages and groups in the response to a poll that requested `requested` messages. */
  recordResponse(messages: number, groups: number, requested: number): void {
    if (groups === 0) return;
    this.#largestResponse = Math.max(this.#largestResponse, messages);
    // A full response from a single group suggests that the group has more messages.
    const isTruncated = groups === 1 && messages === requested;
    const depth = isTruncated ? Math.max(this.#depth, 2 * messages) : messages / groups;
    this.#depth = Math.min(DEPTH_MAX, depth, Math.max(1, GROUP_WORK_MAX_MS / this.#meanMs));
  }

  /** Returns how many messages the next poll should request, or 0 if no poll is needed now. */
  nextPollSize({
    concurrency,
    prefetch,
    isPrefetchFixed,
    heads,
    blocked,
    polls,
    requested,
  }: WorkerLoad): number {
    if (this.isSlow) return heads + polls < concurrency + prefetch ? 1 : 0;
    const freePolls = Math.max(1, GROUP_POLLS_MAX - polls);
    const expected = heads + Math.max(polls, requested / this.#depth);
    const hasFreeHandler = expected < concurrency;
    if (!hasFreeHandler && expected >= concurrency + prefetch / 2) return 0;
    const capacity = isPrefetchFixed
      ? prefetch
      : Math.max(prefetch, Math.min(DEPTH_MAX * concurrency, BLOCKED_MAX));
    const usedCapacity = blocked + requested - polls + Math.max(0, heads + polls - concurrency);
    // A free handler still gets a message when blocked messages use up the whole prefetch capacity.
    const freeCapacity = Math.max(0, capacity - usedCapacity);
    if (!hasFreeHandler && freeCapacity === 0) return 0;
    const groups = Math.max(1, (concurrency + prefetch - expected) / freePolls);
    const fits = Math.floor(freeCapacity / freePolls) + (hasFreeHandler ? 1 : 0);
    const sizeMax = Math.min(fits, GROWTH_MAX * Math.max(1, this.#largestResponse));
    return Math.max(1, Math.min(Math.ceil(groups * this.#depth), sizeMax));
  }
}
