/**
 * Sizes a send window from the response times of its connection. The window grows while requests wait for it and
 * responses take little longer than they do without load. It shrinks when they take longer, because the requests then
 * wait in the node.
 *
 * A node *shares writes* if it has recently confirmed two requests together. A request that arrives during a write then
 * waits for that write however small the window is, so the window tolerates longer responses. If the node confirms one
 * request at a time instead, as it does behind a slow link, a larger window would gain nothing. A node that is
 * short of CPU time also confirms requests together, and a larger window only delays its other clients. The tolerance
 * therefore ends in an overload.
 */
import type { OverloadState } from "./overload-state.ts";

/** The last request that starts may exceed the window. */
const WINDOW_BYTES = { min: 2 ** 18, first: 4 * 2 ** 20, max: 64 * 2 ** 20 };
/** A response changes the window by these shares of the size of its request. */
const STEP_SHARE = {
  growth: 1,
  /** A congested window grows slowly, because each overshoot delays the calls of all other clients. */
  slowGrowth: 1 / 4,
  shrinkage: 1 / 2,
};
/** The factor by which the window grows when requests stall in a node that was not behind. */
const GROWTH_AFTER_STALL = 2;
/** The window is too large if responses take this much longer than they do without load. */
const QUEUEING_MS_MAX = 200;
/** These limits are multiples of the response time without load. */
const SHARED_WRITE = {
  /** Two requests were confirmed together if their responses are less than this far apart. */
  gap: 0.1,
  /** For this long after that, the node is known to share writes. */
  memory: 10,
  /** Meanwhile this replaces `QUEUEING_MS_MAX`, if it is longer. */
  queueing: 2,
};
/** This bounds that tolerance, because a pause of the node can inflate the response time without load. */
const SHARED_WRITE_QUEUEING_MS_MAX = 1_000;
/** Each response lowers the recent response time to no less than this share. */
const RESPONSE_TIME_DECAY = 0.98;
/** A response is overdue after this multiple of the recent response time, plus the margin. */
const OVERDUE = { responseTimes: 2, marginMs: 250 };

/** What the size depends on, of a request that has been sent. */
export interface SentRequest {
  readonly bytes: number;
  readonly sentMs: number;
  /** When the response is overdue, by the response time that was known at `sentMs`. */
  readonly overdueAtMs: number;
  /** Whether the request was sent alone or through the smallest window, so that its own backlog did not delay it. */
  readonly showsUnloadedTime: boolean;
}

/** How a window is used when a response arrives. */
export interface WindowUse {
  readonly state: OverloadState;
  /** The size of all unanswered requests, including the one that is being answered. */
  readonly sentBytes: number;
  readonly hasWaitingRequests: boolean;
}

/** The size of one window, and the response times from which it follows. */
export class WindowSize {
  #bytes = WINDOW_BYTES.first;
  #responseMs = 0;
  #unloadedResponseMs = Number.POSITIVE_INFINITY;
  #confirmedMs = Number.NEGATIVE_INFINITY;
  /** When two requests were last confirmed together. */
  #sharedWriteMs = Number.NEGATIVE_INFINITY;

  get bytes(): number {
    return this.#bytes;
  }

  get isSmallest(): boolean {
    return this.#bytes === WINDOW_BYTES.min;
  }

  /** The recent response time. It rises at once and falls slowly. */
  get responseMs(): number {
    return this.#responseMs;
  }

  get overdueAfterMs(): number {
    return OVERDUE.responseTimes * this.#responseMs + OVERDUE.marginMs;
  }

  /** Whether the node has confirmed nothing for so long that a response would be overdue. */
  isSilent(nowMs: number): boolean {
    return nowMs - this.#confirmedMs > this.overdueAfterMs;
  }

  /** Records that the node has confirmed a request. */
  recordResponse(request: SentRequest, nowMs: number, use: WindowUse): void {
    const { bytes, sentMs, overdueAtMs, showsUnloadedTime } = request;
    const tookMs = nowMs - sentMs;
    if (use.state.kind === "overloaded") this.#sharedWriteMs = Number.NEGATIVE_INFINITY;
    else if (nowMs - this.#confirmedMs < SHARED_WRITE.gap * this.#unloadedResponseMs)
      this.#sharedWriteMs = nowMs;
    this.#confirmedMs = nowMs;
    // The length of an outage says nothing about the node's speed.
    const cappedMs = Math.min(tookMs, overdueAtMs - sentMs);
    this.#responseMs = Math.max(cappedMs, this.#responseMs * RESPONSE_TIME_DECAY);
    if (showsUnloadedTime || tookMs < this.#unloadedResponseMs) this.#unloadedResponseMs = tookMs;
    if (tookMs > this.#responseMsMax(nowMs)) {
      this.#resize(Math.min(this.#bytes, use.sentBytes) - bytes * STEP_SHARE.shrinkage);
    } else if (use.hasWaitingRequests) {
      const share = use.state.kind === "open" ? STEP_SHARE.growth : STEP_SHARE.slowGrowth;
      this.#resize(this.#bytes + bytes * share);
    }
  }

  /**
   * Records that further flows have stalled. If the node or the link was already behind, a full window for each further
   * flow would bury it. Otherwise a Raft group is probably unavailable, and its many flows must not each hold up the
   * others in turn.
   */
  recordStall(nowMs: number, isLinkBehind: boolean): void {
    const isBehind = isLinkBehind || this.#responseMs > this.#responseMsMax(nowMs);
    this.#resize(isBehind ? WINDOW_BYTES.min : this.#bytes * GROWTH_AFTER_STALL);
  }

  /** Returns the response time above which the window is too large. */
  #responseMsMax(nowMs: number): number {
    const unloadedMs = this.#unloadedResponseMs;
    const sharesWrites = nowMs - this.#sharedWriteMs < SHARED_WRITE.memory * unloadedMs;
    const sharedWriteMs = sharesWrites ? SHARED_WRITE.queueing * unloadedMs : 0;
    const toleratedMs = Math.min(sharedWriteMs, SHARED_WRITE_QUEUEING_MS_MAX);
    return unloadedMs + Math.max(QUEUEING_MS_MAX, toleratedMs);
  }

  #resize(bytes: number): void {
    this.#bytes = Math.min(WINDOW_BYTES.max, Math.max(WINDOW_BYTES.min, bytes));
  }
}
