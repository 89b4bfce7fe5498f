/**
 * Limits the bytes of the unanswered sends on one connection, so that an overload waits in the client and not in the
 * node. A node that is handed more work than fits into a timeout stores each send just after its sender has given up.
 *
 * - A *flow* is the requests for one queue, topic or partition. Requests start in the order of their arrival, with two
 *   exceptions for a flow that has no waiting request. Its small requests do not use the window at all, and a larger
 *   one may pass the others. Only every second start passes, because many quiet flows could starve a bulk load.
 * - A request is *stalled* if its response is overdue, as it is in a Raft group without a quorum. The bytes of a flow
 *   with a stalled request count only against such flows, and do not delay the others.
 *
 * This file orders the requests, and turns what happens to them into the events of the overload state. Read
 * `overload-state.ts` for the states and for the sends that they refuse, and `window-size.ts` for the size.
 */
import type { Timers } from "../api/transport.ts";
import { nextState, OPEN, type OverloadEvent, type OverloadState } from "./overload-state.ts";
import { type SentRequest, WindowSize } from "./window-size.ts";

/** The limit on calls in flight bounds the bytes of the requests of up to this size. */
const SMALL_REQUEST_BYTES = 16 * 2 ** 10;
const STALL_CHECK_MS = 100;
/** The window is idle if nothing has waited for this long. A sender hands over only a few batches at a time. */
const IDLE_AFTER_MS = 1_000;
/** In an overload, a send is late if it has less than this multiple of the recent response time left. */
const LATE_RESPONSE_TIMES = 2;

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
export interface WindowTicket extends SentRequest {
  readonly window: SendWindow;
  readonly request: WindowRequest;
  readonly flow: Flow;
  readonly enteredMs: number;
  readonly start: () => void;
  state: "waiting" | "sent" | "stalled";
  /** The size that is counted in the window. If `trim` has left nothing to send, `start` must leave at once. */
  bytes: number;
  sentMs: number;
  overdueAtMs: number;
  /** Whether the flow had no other request when this one arrived. */
  readonly isQuiet: boolean;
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
  readonly #size = new WindowSize();
  /** The state after the last event. Read `state` instead, which also accounts for the time since then. */
  #state = OPEN;
  #sentBytes = 0;
  /** The part of `#sentBytes` that belongs to flows with a stalled request. */
  #stalledBytes = 0;
  /** When a request was last seen waiting. */
  #waitedMs = 0;
  #isAdmitting = false;
  #mayPass = true;
  #cancelCheck: (() => void) | undefined;

  constructor(timers: Timers, hasUnsentBytes: () => boolean) {
    this.#timers = timers;
    this.#hasUnsentBytes = hasUnsentBytes;
  }

  /** The overload state. Two events are the mere passing of time, so they need no timer and are applied here. */
  get state(): OverloadState {
    const state = this.#state;
    if (state === OPEN) return state;
    const nowMs = this.#timers.nowMs();
    if (this.#waiting.size === 0 && nowMs - this.#waitedMs >= IDLE_AFTER_MS)
      return nextState(state, "idle", nowMs);
    return this.#size.isSilent(nowMs) ? nextState(state, "outage", nowMs) : state;
  }

  /** Applies an event to the overload state. */
  record(event: OverloadEvent): void {
    this.#state = nextState(this.state, event, this.#timers.nowMs());
  }

  /**
   * Adds a request, or returns undefined if it needs no ticket. If the ticket is waiting, `start` is called later, when
   * the request may be sent.
   */
  enter(request: WindowRequest, start: () => void): WindowTicket | undefined {
    const { bytes } = request;
    const flow = this.#flows.get(request.flow) ?? newFlow();
    if (bytes <= SMALL_REQUEST_BYTES && flow.waitingRequests === 0) return undefined;
    // This request may end an idle period, which must have its effect first.
    this.#state = this.state;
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
      overdueAtMs: 0,
      isQuiet: flow.waitingRequests === 0 && flow.sentBytes === 0,
      showsUnloadedTime: false,
    };
    if (flow.waitingRequests === 0 && !this.#isAdmitting && this.#fits(flow)) {
      if (this.#state.kind === "overloaded") ticket.bytes = this.#trim(ticket);
      this.#send(ticket);
    } else {
      this.#waiting.add(ticket);
      flow.waitingRequests += 1;
      this.#cancelCheck ??= this.#timers.schedule(STALL_CHECK_MS, this.#checkStalls);
    }
    return ticket;
  }

  /** Records that the node has answered a request with its results. */
  confirm(ticket: WindowTicket): void {
    // This response may end a silence, which must have its effect first.
    this.#state = this.state;
    const hasWaitingRequests = this.#waiting.size > 0;
    if (hasWaitingRequests) this.record("backlog");
    const use = { state: this.#state, sentBytes: this.#sentBytes, hasWaitingRequests };
    this.#size.recordResponse(ticket, this.#timers.nowMs(), use);
  }

  /** Records that the call of a request has timed out. */
  expire(ticket: WindowTicket): void {
    if (ticket.flow.stalledRequests > 0) return;
    // A timeout that is shorter than the response time would also have ended without a backlog.
    const hasWaited = this.#timers.nowMs() - ticket.enteredMs >= this.#size.responseMs;
    if (hasWaited) this.record("timeout");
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

  #fits({ stalledRequests }: Flow): boolean {
    return this.#sentBytes - (stalledRequests > 0 ? 0 : this.#stalledBytes) < this.#size.bytes;
  }

  #send(ticket: WindowTicket): void {
    ticket.state = "sent";
    ticket.sentMs = this.#timers.nowMs();
    ticket.overdueAtMs = ticket.sentMs + this.#size.overdueAfterMs;
    ticket.showsUnloadedTime = this.#sent.size === 0 || this.#size.isSmallest;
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
      const overdueAtMs = Math.max(ticket.overdueAtMs, ticket.sentMs + this.#size.overdueAfterMs);
      if (ticket.state === "stalled" || nowMs < overdueAtMs) continue;
      ticket.state = "stalled";
      this.#count(ticket.flow, 0, 1);
      ticket.request.onStalled();
    }
    if (this.#stalledBytes > stalledBytes) this.#size.recordStall(nowMs, this.#hasUnsentBytes());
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
    } else if (this.#onlyStalledFlowsWait()) this.record("outage");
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

  #onlyStalledFlowsWait(): boolean {
    for (const { flow } of this.#waiting) if (flow.stalledRequests === 0) return false;
    return true;
  }

  #start(ticket: WindowTicket): void {
    this.#waiting.delete(ticket);
    ticket.flow.waitingRequests -= 1;
    ticket.bytes = this.#trim(ticket);
    this.#send(ticket);
    ticket.start();
  }

  #trim(ticket: WindowTicket): number {
    const isOverloaded = this.state.kind === "overloaded";
    return ticket.request.trim(isOverloaded ? LATE_RESPONSE_TIMES * this.#size.responseMs : 0);
  }
}

function newFlow(): Flow {
  return { waitingRequests: 0, stalledRequests: 0, sentBytes: 0 };
}
