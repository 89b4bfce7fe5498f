/**
 * Limits the bytes of the unanswered sends on one connection, so that an overload waits in the client and not in the
 * node. A node that is handed more work than fits into a timeout stores each send just after its sender has given up.
 *
 * - A *flow* is the requests for one queue, topic or partition. Requests start in the order of their arrival, with two
 *   exceptions for a flow that has no waiting request. Its small requests do not use the window at all, and a larger
 *   one may pass the others. Only every second start passes, because many quiet flows could starve a bulk load.
 * - A node *shares writes* if it has recently confirmed two requests together. A request that arrives during a write
 *   then waits for that write however small the window is, so the window tolerates longer responses. If the node
 *   confirms one request at a time instead, as it does behind a slow link, a larger window would gain nothing.
 * - A request is *stalled* if it takes much longer than recent ones did, as it does in a Raft group without a quorum.
 *   The bytes of a flow with a stalled request count only against such flows, and do not delay the others.
 * - The window is *congested* once requests have waited for several seconds, while the node kept confirming others. It
 *   is *overloaded* once a send has then timed out or been refused, and until requests no longer wait. A pause of the
 *   node therefore ends a congestion, but no overload. A burst that is stored in time never gets that far.
 */
import type { Timers } from "../api/transport.ts";

/** The last request that starts may exceed the window. */
const WINDOW_BYTES = { min: 2 ** 18, first: 4 * 2 ** 20, max: 64 * 2 ** 20 };
/** The limit on calls in flight bounds the bytes of the requests of up to this size. */
const SMALL_REQUEST_BYTES = 16 * 2 ** 10;
/** The window grows while responses take at most this much longer than they do without load, and otherwise shrinks. */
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
/** A request is stalled after twice the recent response time and this margin. */
const STALL_MARGIN_MS = 250;
const STALL_CHECK_MS = 100;
/** A node, too, treats a backlog as a burst for this long. */
const CONGESTED_AFTER_MS = 5_000;
/** A backlog has ended if nothing has waited for this long. A sender hands over only a few batches at a time. */
const BACKLOG_GAP_MS = 1_000;

/** What the window needs to know about a request. */
export interface WindowRequest {
  readonly flow: string;
  readonly bytes: number;
  onStalled(): void;
  /**
   * Called before the request is sent. It may drop the messages that nobody awaits, and refuse those that have less
   * than `neededMs` left, which is zero unless the window is overloaded. Returns the remaining bytes.
   */
  trim(neededMs: number): number;
}

/** The place of one request in a window. Only that window changes it. */
export interface WindowTicket {
  readonly window: SendWindow;
  readonly request: WindowRequest;
  readonly flow: Flow;
  readonly enteredMs: number;
  readonly start: () => void;
  state: "waiting" | "sent" | "stalled";
  /** The size that is counted in the window. If `trim` has left nothing to send, `start` must leave at once. */
  bytes: number;
  sentMs: number;
  stallsAtMs: number;
  /** Whether the flow had no other request when this one arrived. */
  readonly isQuiet: boolean;
  /** Whether the request was sent alone or through the smallest window, so that its own backlog did not delay it. */
  showsUnloadedTime: boolean;
}

interface Flow {
  waitingRequests: number;
  stalledRequests: number;
  sentBytes: number;
}

/** The window of one connection. It holds a timer only while requests wait. */
export class SendWindow {
  readonly #timers: Timers;
  readonly #hasUnsentBytes: () => boolean;
  /** The flows that have a ticket. The limit on calls in flight bounds their number. */
  readonly #flows = new Map<string, Flow>();
  /** The oldest ticket is first. */
  readonly #waiting = new Set<WindowTicket>();
  readonly #sent = new Set<WindowTicket>();
  #limitBytes = WINDOW_BYTES.first;
  #sentBytes = 0;
  /** The part of `#sentBytes` that belongs to flows with a stalled request. */
  #stalledBytes = 0;
  /** The recent response time. It rises at once and falls slowly. */
  #responseMs = 0;
  #unloadedResponseMs = Number.POSITIVE_INFINITY;
  #confirmedMs = Number.NEGATIVE_INFINITY;
  /** When two requests were last confirmed together. */
  #sharedWriteMs = Number.NEGATIVE_INFINITY;
  /** The first confirmation since which a flow without a stalled request has been waiting all the time. */
  #backlogSinceMs = Number.POSITIVE_INFINITY;
  /** When a request was last seen waiting. */
  #waitedMs = 0;
  #isOverloaded = false;
  #isAdmitting = false;
  #mayPass = true;
  #cancelCheck: (() => void) | undefined;

  constructor(timers: Timers, hasUnsentBytes: () => boolean) {
    this.#timers = timers;
    this.#hasUnsentBytes = hasUnsentBytes;
  }

  get isCongested(): boolean {
    if (this.#isOverloaded) return true;
    return this.#confirmedMs - this.#backlogSinceMs >= CONGESTED_AFTER_MS && !this.#isSilent;
  }

  /** Must be called for a send that cannot be stored in time. Returns whether an overload is the cause. */
  detectOverload(): boolean {
    this.#forgetEndedBacklog();
    this.#isOverloaded = this.isCongested;
    return this.#isOverloaded;
  }

  get #isSilent(): boolean {
    return this.#timers.nowMs() - this.#confirmedMs > this.#stallMs;
  }

  /** The response time above which the window is too large. */
  get #responseMsMax(): number {
    const unloadedMs = this.#unloadedResponseMs;
    const sharesWrites =
      this.#timers.nowMs() - this.#sharedWriteMs < SHARED_WRITE.memory * unloadedMs;
    return (
      unloadedMs + Math.max(QUEUEING_MS_MAX, sharesWrites ? SHARED_WRITE.queueing * unloadedMs : 0)
    );
  }

  get #stallMs(): number {
    return 2 * this.#responseMs + STALL_MARGIN_MS;
  }

  /**
   * Adds a request, or returns undefined if it needs no ticket. If the ticket is waiting, `start` is called later, when
   * the request may be sent.
   */
  enter(request: WindowRequest, start: () => void): WindowTicket | undefined {
    const { bytes } = request;
    const flow = this.#flows.get(request.flow) ?? newFlow();
    if (bytes <= SMALL_REQUEST_BYTES && flow.waitingRequests === 0) return undefined;
    this.#forgetEndedBacklog();
    this.#flows.set(request.flow, flow);
    const ticket: WindowTicket = {
      window: this,
      request,
      flow,
      enteredMs: this.#timers.nowMs(),
      start,
      state: "waiting",
      bytes,
      sentMs: 0,
      stallsAtMs: 0,
      isQuiet: flow.waitingRequests === 0 && flow.sentBytes === 0,
      showsUnloadedTime: false,
    };
    if (flow.waitingRequests === 0 && !this.#isAdmitting && this.#fits(flow)) {
      if (this.#isOverloaded) ticket.bytes = this.#trim(ticket);
      this.#send(ticket);
    } else {
      this.#waiting.add(ticket);
      flow.waitingRequests += 1;
      this.#cancelCheck ??= this.#timers.schedule(STALL_CHECK_MS, this.#checkStalls);
    }
    return ticket;
  }

  /** Records that the node has answered a request with its results. */
  confirm({ sentMs, stallsAtMs, showsUnloadedTime, bytes }: WindowTicket): void {
    const nowMs = this.#timers.nowMs();
    const tookMs = nowMs - sentMs;
    if (this.#isSilent) this.#backlogSinceMs = Number.POSITIVE_INFINITY;
    if (nowMs - this.#confirmedMs < SHARED_WRITE.gap * this.#unloadedResponseMs)
      this.#sharedWriteMs = nowMs;
    this.#confirmedMs = nowMs;
    // The length of an outage says nothing about the node's speed.
    this.#responseMs = Math.max(Math.min(tookMs, stallsAtMs - sentMs), this.#responseMs * 0.98);
    if (showsUnloadedTime || tookMs < this.#unloadedResponseMs) this.#unloadedResponseMs = tookMs;
    if (tookMs > this.#responseMsMax) {
      const usedBytes = Math.min(this.#limitBytes, this.#sentBytes);
      this.#limitBytes = Math.max(WINDOW_BYTES.min, usedBytes - bytes / 2);
    } else if (this.#waiting.size > 0) {
      // A congested window grows slowly, because each overshoot delays the calls of all other clients.
      const addedBytes = this.isCongested ? bytes / 4 : bytes;
      this.#limitBytes = Math.min(WINDOW_BYTES.max, this.#limitBytes + addedBytes);
    }
    if (this.#waiting.size > 0) this.#backlogSinceMs = Math.min(this.#backlogSinceMs, nowMs);
  }

  /** Records that the call of a request has timed out. */
  expire(ticket: WindowTicket): void {
    if (ticket.flow.stalledRequests > 0) return;
    // A timeout that is shorter than the response time would also have ended without a backlog.
    const hasWaited = this.#timers.nowMs() - ticket.enteredMs >= this.#responseMs;
    if (hasWaited) this.detectOverload();
    if (ticket.state === "waiting") this.#trim(ticket);
  }

  /** Removes a request, whether it is waiting or was sent. Every ticket must leave once. */
  leave(ticket: WindowTicket): void {
    const { flow } = ticket;
    if (this.#waiting.delete(ticket)) flow.waitingRequests -= 1;
    if (this.#sent.delete(ticket))
      this.#count(flow, -ticket.bytes, ticket.state === "stalled" ? -1 : 0);
    if (flow.waitingRequests === 0 && flow.sentBytes === 0) this.#flows.delete(ticket.request.flow);
    if (this.#cancelCheck !== undefined) this.#admit();
  }

  #forgetEndedBacklog(): void {
    if (this.#waiting.size > 0 || this.#timers.nowMs() - this.#waitedMs < BACKLOG_GAP_MS) return;
    this.#backlogSinceMs = Number.POSITIVE_INFINITY;
    this.#isOverloaded = false;
  }

  #fits({ stalledRequests }: Flow): boolean {
    return this.#sentBytes - (stalledRequests > 0 ? 0 : this.#stalledBytes) < this.#limitBytes;
  }

  #send(ticket: WindowTicket): void {
    ticket.state = "sent";
    ticket.sentMs = this.#timers.nowMs();
    ticket.stallsAtMs = ticket.sentMs + this.#stallMs;
    ticket.showsUnloadedTime = this.#sent.size === 0 || this.#limitBytes === WINDOW_BYTES.min;
    this.#sent.add(ticket);
    this.#count(ticket.flow, ticket.bytes, 0);
  }

  #count(flow: Flow, bytes: number, stalledRequests: number): void {
    if (flow.stalledRequests > 0) this.#stalledBytes -= flow.sentBytes;
    this.#sentBytes += bytes;
    flow.sentBytes += bytes;
    flow.stalledRequests += stalledRequests;
    if (flow.stalledRequests > 0) this.#stalledBytes += flow.sentBytes;
  }

  readonly #checkStalls = (): void => {
    const nowMs = this.#timers.nowMs();
    const stalledBytes = this.#stalledBytes;
    for (const ticket of this.#sent) {
      const stallsAtMs = Math.max(ticket.stallsAtMs, ticket.sentMs + this.#stallMs);
      if (ticket.state === "stalled" || nowMs < stallsAtMs) continue;
      ticket.state = "stalled";
      this.#count(ticket.flow, 0, 1);
      ticket.request.onStalled();
    }
    // If the node or the link was already behind, a full window for each further flow would bury it. Otherwise a Raft
    // group is probably unavailable, and its many flows must not each hold up the others in turn.
    if (this.#stalledBytes > stalledBytes) {
      const isBehind = this.#responseMs > this.#responseMsMax || this.#hasUnsentBytes();
      const doubledBytes = Math.min(WINDOW_BYTES.max, 2 * this.#limitBytes);
      this.#limitBytes = isBehind ? WINDOW_BYTES.min : doubledBytes;
    }
    this.#cancelCheck = this.#timers.schedule(STALL_CHECK_MS, this.#checkStalls);
    this.#admit();
  };

  #admit(): void {
    // A request that starts may leave at once, so loop instead of recursing.
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    this.#waitedMs = this.#timers.nowMs();
    try {
      for (let next = this.#next(); next !== undefined; next = this.#next()) this.#start(next);
    } finally {
      this.#isAdmitting = false;
    }
    if (this.#waiting.size === 0) {
      this.#cancelCheck?.();
      this.#cancelCheck = undefined;
    } else if (!this.#hasBacklog()) this.#backlogSinceMs = Number.POSITIVE_INFINITY;
  }

  #next(): WindowTicket | undefined {
    let oldest: WindowTicket | undefined;
    for (const ticket of this.#waiting) {
      if (!this.#fits(ticket.flow)) continue;
      oldest ??= ticket;
      if (this.#mayPass && !ticket.isQuiet) continue;
      this.#mayPass = ticket === oldest;
      return ticket;
    }
    return oldest;
  }

  #hasBacklog(): boolean {
    for (const { flow } of this.#waiting) if (flow.stalledRequests === 0) return true;
    return false;
  }

  #start(ticket: WindowTicket): void {
    this.#waiting.delete(ticket);
    ticket.flow.waitingRequests -= 1;
    ticket.bytes = this.#trim(ticket);
    this.#send(ticket);
    ticket.start();
  }

  #trim(ticket: WindowTicket): number {
    return ticket.request.trim(this.#isOverloaded ? 2 * this.#responseMs : 0);
  }
}

function newFlow(): Flow {
  return { waitingRequests: 0, stalledRequests: 0, sentBytes: 0 };
}
