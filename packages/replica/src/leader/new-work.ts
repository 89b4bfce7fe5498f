/**
 * Paces the sends and the lookups of results that reach a leader. Each transport paces its own requests, but all nodes
 * and edges together can still forward more than one leader can serve. The number of sends in flight is limited too,
 * because a renewal that follows them in the log is applied only after them.
 */
import { NEW_WORK_WAITS, WorkQueue } from "@kqueuey/base";
import {
  type EngineReply,
  failure,
  type ResultRequest,
  type ResultsRequest,
} from "../api/engine-request.ts";
import type { PacingLimits } from "../api/node-config.ts";
import type { Ticket } from "../api/ticket.ts";

const DEFAULT_LIMITS: PacingLimits = {
  callsPerRun: 256,
  runsInFlight: 8,
  waits: NEW_WORK_WAITS,
};
/** This many messages cost about as much as one call. */
const MESSAGES_PER_CALL = 16;
const OVERLOADED = failure(
  "THROTTLED",
  "the queue's leader is overloaded and has not executed the call: retry later, or send in batches",
  "overloaded",
);

/** A call that has to wait. */
interface WaitingCall {
  readonly ticket: Ticket;
  readonly weight: number;
  readonly bytes: number;
  readonly nowMs: number;
  start(): void;
}

/** Returns the number of calls that a send of so many messages counts for. */
export function weightOf(messages: number): number {
  return Math.max(1, messages / MESSAGES_PER_CALL);
}

/** Like `weightOf`, for a lookup of results. It counts for more, because all those in flight may be served in one run. */
export function weightOfLookup(request: ResultRequest | ResultsRequest): number {
  return 2 + (request.kind === "result" ? 1 : request.ids.length);
}

/** The calls of one kind that wait at a leader. */
export class NewWork {
  readonly #limits: PacingLimits;
  readonly #queue: WorkQueue;
  #bytes = 0;
  #refusal: EngineReply = OVERLOADED;

  /** `inFlight` returns the total weight of the calls that have started and are waiting for Raft. */
  constructor(inFlight: () => number, limits: PacingLimits = DEFAULT_LIMITS) {
    this.#limits = limits;
    this.#queue = new WorkQueue(
      limits.waits,
      () => inFlight() < limits.callsPerRun * limits.runsInFlight,
    );
  }

  /** The number of waiting calls. */
  get size(): number {
    return this.#queue.size;
  }

  /** The size of the waiting commands. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether calls are waiting only for the next run. */
  get isDue(): boolean {
    return this.#queue.isDue;
  }

  /** Returns true if a call may start at once. Otherwise the caller adds it. */
  tryStart(weight: number): boolean {
    return this.#queue.tryStart(weight / this.#limits.callsPerRun);
  }

  add({ ticket, weight, bytes, nowMs, start }: WaitingCall): void {
    this.#bytes += bytes;
    this.#queue.add({
      cost: weight / this.#limits.callsPerRun,
      arrivedMs: nowMs,
      settle: (isAdmitted) => {
        this.#bytes -= bytes;
        if (ticket.cancelled) return;
        if (isAdmitted) start();
        else ticket.reply(this.#refusal);
      },
    });
  }

  run(nowMs: number): void {
    this.#queue.run(nowMs);
  }

  /** Gives all waiting calls this reply, after a step-down. */
  stop(reply: EngineReply): void {
    this.#refusal = reply;
    this.#queue.refuseAll();
  }
}
