/**
 * Limits the bytes of the unanswered sends on one connection, so that an overload waits in the client and not in the
 * node. A node that is handed more work than fits into a timeout stores each send just after its sender has given up.
 *
 * - A *flow* is the requests for one queue, topic or partition. Requests start in the order of their arrival, but
 *   a quiet flow may pass a busy one. Passing is limited, because many quiet flows would make a bulk load time out.
 * - A request is *stalled* if it takes much longer than recent ones did, as it does in a Raft group without a quorum.
 *   The bytes of a flow with a stalled request count only against such flows, and do not delay the others.
 * - The window is *congested* once requests have waited for several seconds, while the node kept confirming others. It
 *   is *overloaded* once a request has then timed out. A burst that is stored in time never gets that far.
 */
import type { Timers } from "../api/transport.ts";

/** The window grows and shrinks between these sizes. */
const WINDOW_BYTES_MIN = 4 * 2 ** 20;
const WINDOW_BYTES_MAX = 64 * 2 ** 20;
/** A request of up to this size may use twice the window, so that it rarely waits for large ones. */
const SMALL_REQUEST_BYTES = 16 * 2 ** 10;
/** Quiet flows may pass busy ones with one window, and then with this many bytes for each byte that starts in order. */
const PASSING_RATIO = 1 / 4;
/** The window grows while responses take at most this much longer than they do without load. */
const QUEUEING_MS_MAX = 200;
/** A request is stalled after twice the recent response time and this margin. */
const STALL_MARGIN_MS = 250;
const STALL_CHECK_MS = 100;
/** A node, too, treats a backlog as a burst for this long. */
const CONGESTED_AFTER_MS = 5_000;

/** What the window needs to know about a request. */
export interface WindowRequest {
  readonly flow: string;
  readonly bytes: number;
  onStalled(): void;
  /**
   * Called when the request's wait ends. It may drop the messages that nobody awaits, and refuse those that have less
   * than `neededMs` left, which is zero unless the window is overloaded. Returns the remaining bytes.
   */
  trim(neededMs: number): number;
}

/** The place of one request in a window. Only that window changes it. */
export interface WindowTicket {
  readonly window: SendWindow;
  readonly request: WindowRequest;
  readonly flow: Flow;
  /** Later tickets have higher numbers. */
  readonly number: number;
  readonly enteredMs: number;
  readonly start: () => void;
  state: "waiting" | "sent" | "stalled";
  /** The size that is counted in the window. If `trim` has left nothing to send, `start` must leave at once. */
  bytes: number;
  sentMs: number;
  stallsAtMs: number;
  /** Whether no other request was unanswered when this one was sent. */
  wasAlone: boolean;
}

interface Flow {
  readonly waiting: WindowTicket[];
  waitingBytes: number;
  sentBytes: number;
  stalledRequests: number;
}

/** The window of one connection. It holds a timer only while requests wait. */
export class SendWindow {
  readonly #timers: Timers;
  /** The flows that have a ticket. The limit on calls in flight bounds their number. */
  readonly #flows = new Map<string, Flow>();
  readonly #sent = new Set<WindowTicket>();
  #waitingCount = 0;
  #limitBytes = WINDOW_BYTES_MIN;
  #sentBytes = 0;
  /** The part of `#sentBytes` that belongs to flows with a stalled request. */
  #stalledBytes = 0;
  #passingBytes = 0;
  #tickets = 0;
  /** The recent response time. It rises at once and falls slowly. */
  #responseMs = 0;
  #unloadedResponseMs = Number.POSITIVE_INFINITY;
  #confirmedMs = Number.NEGATIVE_INFINITY;
  /** The first confirmation since which a flow without a stalled request has been waiting all the time. */
  #backlogSinceMs = Number.POSITIVE_INFINITY;
  #hasTimedOut = false;
  #isAdmitting = false;
  #cancelCheck: (() => void) | undefined;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  get isCongested(): boolean {
    return this.#confirmedMs - this.#backlogSinceMs >= CONGESTED_AFTER_MS && !this.#isSilent;
  }

  get #isSilent(): boolean {
    return this.#timers.nowMs() - this.#confirmedMs > this.#stallMs;
  }

  get #stallMs(): number {
    return 2 * this.#responseMs + STALL_MARGIN_MS;
  }

  /** Adds a request. If the ticket is waiting, `start` is called later, when the request may be sent. */
  enter(request: WindowRequest, start: () => void): WindowTicket {
    let flow = this.#flows.get(request.flow);
    if (flow === undefined) {
      flow = { waiting: [], waitingBytes: 0, sentBytes: 0, stalledRequests: 0 };
      this.#flows.set(request.flow, flow);
    }
    const ticket: WindowTicket = {
      window: this,
      request,
      flow,
      number: this.#tickets++,
      enteredMs: this.#timers.nowMs(),
      start,
      state: "waiting",
      bytes: request.bytes,
      sentMs: 0,
      stallsAtMs: 0,
      wasAlone: false,
    };
    if (flow.waiting.length === 0 && !this.#isAdmitting && this.#fits(ticket)) this.#send(ticket);
    else {
      flow.waiting.push(ticket);
      flow.waitingBytes += ticket.bytes;
      this.#waitingCount += 1;
      this.#cancelCheck ??= this.#timers.schedule(STALL_CHECK_MS, this.#checkStalls);
    }
    return ticket;
  }

  /** Records that the node has answered a request with its results. */
  confirm(ticket: WindowTicket): void {
    const nowMs = this.#timers.nowMs();
    const tookMs = nowMs - ticket.sentMs;
    if (this.#isSilent) this.#endBacklog();
    this.#confirmedMs = nowMs;
    // The length of an outage says nothing about the node's speed.
    const sampleMs = Math.min(tookMs, ticket.stallsAtMs - ticket.sentMs);
    this.#responseMs = Math.max(sampleMs, this.#responseMs * 0.9);
    if (ticket.wasAlone || tookMs < this.#unloadedResponseMs) this.#unloadedResponseMs = tookMs;
    if (tookMs > this.#unloadedResponseMs + QUEUEING_MS_MAX)
      this.#limitBytes = Math.max(WINDOW_BYTES_MIN, this.#limitBytes - ticket.bytes / 2);
    else if (this.#waitingCount > 0)
      this.#limitBytes = Math.min(WINDOW_BYTES_MAX, this.#limitBytes + ticket.bytes);
    if (this.#waitingCount > 0) this.#backlogSinceMs = Math.min(this.#backlogSinceMs, nowMs);
  }

  /** Records that the call of a request has timed out. */
  expire(ticket: WindowTicket): void {
    // A timeout that is shorter than the response time would also have ended without a backlog.
    const hasWaited = this.#timers.nowMs() - ticket.enteredMs >= this.#responseMs;
    if (ticket.flow.stalledRequests > 0) return;
    this.#hasTimedOut ||= hasWaited && this.isCongested;
    if (ticket.state === "waiting") this.#trim(ticket);
  }

  /** Removes a request, whether it is waiting or was sent. Every ticket must leave once. */
  leave(ticket: WindowTicket): void {
    const { flow } = ticket;
    if (ticket.state === "waiting") this.#endWait(ticket);
    else {
      this.#sent.delete(ticket);
      this.#count(flow, -ticket.bytes, ticket.state === "stalled" ? -1 : 0);
    }
    if (flow.waiting.length === 0 && flow.sentBytes === 0) this.#flows.delete(ticket.request.flow);
    if (this.#cancelCheck !== undefined) this.#admit();
  }

  #endWait(ticket: WindowTicket): void {
    const { flow } = ticket;
    flow.waiting.splice(flow.waiting.indexOf(ticket), 1);
    flow.waitingBytes -= ticket.bytes;
    this.#waitingCount -= 1;
  }

  #fits({ flow, bytes }: WindowTicket): boolean {
    const usedBytes = this.#sentBytes - (flow.stalledRequests > 0 ? 0 : this.#stalledBytes);
    return usedBytes < this.#limitBytes * (bytes <= SMALL_REQUEST_BYTES ? 2 : 1);
  }

  #send(ticket: WindowTicket): void {
    ticket.state = "sent";
    ticket.sentMs = this.#timers.nowMs();
    ticket.stallsAtMs = ticket.sentMs + this.#stallMs;
    ticket.wasAlone = this.#sent.size === 0;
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
    for (const ticket of this.#sent) {
      const stallsAtMs = Math.max(ticket.stallsAtMs, ticket.sentMs + this.#stallMs);
      if (ticket.state === "stalled" || nowMs < stallsAtMs) continue;
      ticket.state = "stalled";
      this.#count(ticket.flow, 0, 1);
      ticket.request.onStalled();
    }
    this.#cancelCheck = this.#timers.schedule(STALL_CHECK_MS, this.#checkStalls);
    this.#admit();
  };

  #admit(): void {
    // A request that starts may leave at once, so loop instead of recursing.
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    try {
      for (let ticket = this.#next(); ticket !== undefined; ticket = this.#next()) {
        this.#endWait(ticket);
        ticket.bytes = this.#trim(ticket);
        this.#send(ticket);
        ticket.start();
      }
    } finally {
      this.#isAdmitting = false;
    }
    if (!this.#hasBacklog()) this.#endBacklog();
    if (this.#waitingCount > 0) return;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  /** Chooses among the requests that are first in their flow and fit. */
  #next(): WindowTicket | undefined {
    let oldest: WindowTicket | undefined;
    let quietest: WindowTicket | undefined;
    for (const flow of this.#flows.values()) {
      const first = flow.waiting[0];
      if (first === undefined || !this.#fits(first)) continue;
      if (oldest === undefined || first.number < oldest.number) oldest = first;
      if (quietest === undefined || loadOf(flow) < loadOf(quietest.flow)) quietest = first;
    }
    if (oldest === undefined || quietest === undefined) return undefined;
    if (this.#passingBytes < WINDOW_BYTES_MIN && 2 * loadOf(quietest.flow) < loadOf(oldest.flow)) {
      this.#passingBytes += quietest.bytes;
      return quietest;
    }
    this.#passingBytes = Math.max(0, this.#passingBytes - oldest.bytes * PASSING_RATIO);
    return oldest;
  }

  #trim(ticket: WindowTicket): number {
    const isOverloaded = this.#hasTimedOut && this.isCongested;
    return ticket.request.trim(isOverloaded ? 2 * this.#responseMs : 0);
  }

  #hasBacklog(): boolean {
    for (const { waiting, stalledRequests } of this.#flows.values())
      if (waiting.length > 0 && stalledRequests === 0) return true;
    return false;
  }

  #endBacklog(): void {
    this.#backlogSinceMs = Number.POSITIVE_INFINITY;
    this.#hasTimedOut = false;
  }
}

function loadOf({ waitingBytes, sentBytes }: Flow): number {
  return waitingBytes + sentBytes;
}
