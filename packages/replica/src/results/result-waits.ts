/**
 * The long polls for results at a leader. A result is state and not an event: a wait begins with a linearizable read,
 * and every reply comes from a new lookup. A message that ends before the call arrives is therefore not missed.
 */
import type { NodeId } from "@kqueuey/base";
import type { QueueMachine, ResultView } from "@kqueuey/queue";
import { failure, type ResultRequest, type ResultsRequest } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { DeliveryBarrier } from "../courier/delivery-barrier.ts";
import { ResultBatch } from "./result-batch.ts";

/** The maximum number of watched messages that one pass checks. Further ones have their turn in the next passes. */
const WATCHES_PER_PASS = 256;
/** The maximum number of lookups per tick. */
export const TICK_LOOKUPS_MAX = 256;
/** The waits are searched for due lookups at most this often, unless the last search left some undone. */
const SEARCH_EVERY_MS = 50;

/** The collaborators of {@link ResultWaits}. */
export interface ResultWaitsDeps {
  readonly barrier: Pick<DeliveryBarrier, "reply">;
  machine(): Pick<QueueMachine, "jobs">;
  /** Returns true if the node has as many waits for results as it allows. */
  isFull(): boolean;
  later(task: () => void): void;
}

interface Wait {
  readonly ticket: Ticket;
  readonly request: ResultRequest;
  readonly sequence: number;
  readonly untilMs: number;
  lookupAtMs: number;
}

/** The waits of one period of leadership. */
export class ResultWaits {
  readonly #deps: ResultWaitsDeps;
  readonly #byTicket = new Map<Ticket, Wait>();
  readonly #batches = new Map<Ticket, ResultBatch>();
  /** The waits by queue and sequence number. */
  readonly #byMessage = new Map<number, Map<number, Set<Wait>>>();
  /** The state machine does not report the end of a message that keeps no result, so its wait watches the message. */
  readonly #watches = new Map<Wait, () => boolean>();
  #watchCursor: Iterator<[Wait, () => boolean], undefined> | undefined;
  /** The number of watched messages that have not been checked since entries were last applied. */
  #unchecked = 0;
  #nextSearchMs = 0;
  /** No lookup is due before this time. */
  #firstLookupMs = 0;
  #nowMs = 0;

  constructor(deps: ResultWaitsDeps) {
    this.#deps = deps;
  }

  get size(): number {
    return this.#byTicket.size;
  }

  /** No wait needs a tick before this time. */
  get nextDeadlineMs(): number {
    if (this.#byTicket.size === 0) return Number.POSITIVE_INFINITY;
    return this.#unchecked > 0 ? 0 : Math.max(this.#nextSearchMs, this.#firstLookupMs);
  }

  /** Replies once the message has ended, or at `untilMs`. The caller must have confirmed the leadership. */
  submit(ticket: Ticket, request: ResultRequest, untilMs: number): void {
    if (ticket.cancelled) return;
    const result = this.#lookUp(request);
    if (!isPending(result) || request.waitMs === 0) {
      this.#reply(ticket, request, result);
      return;
    }
    if (this.#deps.isFull()) {
      ticket.reply(
        failure("THROTTLED", "too many calls are waiting: retry shortly, or raise waitingPollsMax"),
      );
      return;
    }
    const { sequence } = result;
    const wait: Wait = { ticket, request, sequence, untilMs, lookupAtMs: untilMs };
    const ofQueue = this.#byMessage.get(request.queueId) ?? new Map<number, Set<Wait>>();
    this.#byMessage.set(request.queueId, ofQueue);
    ofQueue.set(sequence, (ofQueue.get(sequence) ?? new Set<Wait>()).add(wait));
    this.#byTicket.set(ticket, wait);
    this.#continueWaiting(wait, result);
  }

  /** Like `submit`, for several messages. The reply has all those that end in the same run as the first one. */
  submitBatch(ticket: Ticket, { queueId, ids, waitMs }: ResultsRequest, untilMs: number): void {
    if (ticket.cancelled) return;
    const respond = (): void => {
      this.cancel(ticket);
      if (!ticket.cancelled) ticket.reply(batch.reply);
    };
    const batch = new ResultBatch(() => this.#deps.later(respond));
    this.#batches.set(ticket, batch);
    for (const id of ids)
      this.submit(batch.add(ticket), { kind: "result", queueId, id, waitMs }, untilMs);
  }

  /** Reports a message that may have ended. The sequence number 0 stands for all messages of the queue. */
  ended(queueId: number, sequence: number): void {
    const ofQueue = this.#byMessage.get(queueId);
    if (ofQueue === undefined) return;
    if (sequence !== 0) {
      for (const wait of [...(ofQueue.get(sequence) ?? [])]) this.#check(wait);
      return;
    }
    for (const waits of ofQueue.values()) for (const wait of waits) wait.lookupAtMs = 0;
    this.#nextSearchMs = 0;
    this.#firstLookupMs = 0;
  }

  /** Ends the waits whose watched messages have ended. Call it after applying entries. */
  checkWatches(): void {
    this.#unchecked = this.#watches.size;
    this.#checkNextWatches();
  }

  #checkNextWatches(): void {
    this.#unchecked = Math.max(0, this.#unchecked - WATCHES_PER_PASS);
    for (let left = Math.min(this.#watches.size, WATCHES_PER_PASS); left > 0; left--) {
      let next = this.#watchCursor?.next().value;
      if (next === undefined) {
        this.#watchCursor = this.#watches.entries();
        next = this.#watchCursor.next().value;
      }
      if (next === undefined) return;
      const [wait, isInQueue] = next;
      if (!isInQueue()) this.#check(wait);
    }
  }

  /** Makes the lookups that are due, and ends the waits that have expired. */
  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#checkNextWatches();
    if (this.size === 0 || nowMs < Math.max(this.#nextSearchMs, this.#firstLookupMs)) return;
    this.#firstLookupMs = Number.POSITIVE_INFINITY;
    const due: Wait[] = [];
    for (const wait of this.#byTicket.values()) {
      this.#firstLookupMs = Math.min(this.#firstLookupMs, wait.lookupAtMs);
      if (wait.lookupAtMs <= nowMs && due.push(wait) === TICK_LOOKUPS_MAX) break;
    }
    if (due.length < TICK_LOOKUPS_MAX) this.#nextSearchMs = nowMs + SEARCH_EVERY_MS;
    for (const wait of due) this.#check(wait);
  }

  /** Drops the wait of a caller that has gone. */
  cancel(ticket: Ticket): void {
    const wait = this.#byTicket.get(ticket);
    if (wait !== undefined) this.#remove(wait);
    for (const each of this.#batches.get(ticket)?.tickets ?? []) this.cancel(each);
    this.#batches.delete(ticket);
  }

  /** Ends every wait with the current status of its message. */
  endAll(): void {
    for (const wait of [...this.#byTicket.values()]) {
      if (this.#remove(wait))
        wait.ticket.reply({ kind: "result", result: this.#lookUp(wait.request) });
    }
  }

  /** Redirects all waits to the next leader after a step-down. */
  loseAll(leader: NodeId | 0): void {
    for (const wait of [...this.#byTicket.values()]) {
      if (this.#remove(wait)) wait.ticket.reply({ kind: "not-leader", leader });
    }
  }

  #check(wait: Wait): void {
    const result = this.#lookUp(wait.request);
    if (isPending(result) && this.#nowMs < wait.untilMs) this.#continueWaiting(wait, result);
    else if (this.#remove(wait)) this.#reply(wait.ticket, wait.request, result);
  }

  /** A caller that learns of a message's end must find its follow-up messages or its dead letter. */
  #reply(ticket: Ticket, { queueId }: ResultRequest, result: ResultView | undefined): void {
    const reply = { kind: "result", result } as const;
    if (isPending(result)) ticket.reply(reply);
    else this.#deps.barrier.reply(ticket, reply, queueId, "in-transit");
  }

  #lookUp({ queueId, id }: ResultRequest): ResultView | undefined {
    return this.#deps.machine().jobs.result(queueId, id);
  }

  #continueWaiting(wait: Wait, { keepsResult }: ResultView): void {
    const { queueId, id } = wait.request;
    wait.lookupAtMs = wait.untilMs;
    this.#firstLookupMs = Math.min(this.#firstLookupMs, wait.untilMs);
    if (keepsResult) this.#watches.delete(wait);
    else if (this.#byTicket.has(wait.ticket))
      this.#watches.set(wait, this.#deps.machine().jobs.watchMessage(queueId, id));
  }

  /** Returns false if the wait was already removed, which the reply to another wait can cause. */
  #remove(wait: Wait): boolean {
    if (!this.#byTicket.delete(wait.ticket)) return false;
    this.#watches.delete(wait);
    const { queueId } = wait.request;
    const ofQueue = this.#byMessage.get(queueId);
    const waits = ofQueue?.get(wait.sequence);
    waits?.delete(wait);
    if (waits?.size === 0) ofQueue?.delete(wait.sequence);
    if (ofQueue?.size === 0) this.#byMessage.delete(queueId);
    return true;
  }
}

/** Whether a message has yet to end. */
export function isPending(
  result: ResultView | undefined,
): result is ResultView & { readonly status: "waiting" | "running" } {
  return result?.status === "waiting" || result?.status === "running";
}
