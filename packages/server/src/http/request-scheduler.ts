/**
 * Decides when a transport handles each request. Every kind of request has its own queue and about 5 ms of each
 * event-loop iteration. New work that has waited too long is refused before it is decoded, which keeps refusals cheap.
 *
 * An HTTP request also waits as long as each iteration brings more requests, so that they all go into one Raft log
 * entry. This separates socket I/O from request handling, so each runs with warm CPU caches.
 */
import { NEW_WORK_WAITS, type WaitLimits, WorkQueue } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { Host } from "../host/host-port.ts";
import type { RequestKind } from "./exchange.ts";

/** The error of a request that has waited too long. */
export const OVERLOADED: KQueueyError = new KQueueyError(
  "THROTTLED",
  "this node is overloaded and has not executed the call: retry later, send in batches, or add nodes",
  { details: { resource: "cpu" } },
);

/** The longest that a request waits for others, in event-loop iterations. An idle iteration takes 2.5 µs. */
const ITERATIONS_MAX = 8;
const BYTES_PER_ITERATION = 1_024 * 1_024;
/** These bytes hold about as many message ids as a leader looks up in one run. */
const RESULT_BYTES_PER_ITERATION = 8_192;
const MS_PER_ITERATION = 5;
/** Slower iterations reduce the budget of sends, because an admitted send needs several more of them to finish. */
const SLOW_ITERATION = { ms: 50, shareMin: 1 / 8 };
/** Limits the waiting frames of each kind. A small send counts as 4 KiB. HTTP bodies have a budget of their own. */
const WAITING_BYTES_MAX = 64 * BYTES_PER_ITERATION;
/**
 * Larger HTTP sends have their own queue and may wait longer. A few dozen of them can take a second without overloading
 * the node, and small sends must not expire behind them.
 */
const SMALL_SEND_BYTES_MAX = 65_536;

type QueueKind = RequestKind | "largeSend";

/** How long new work may wait. Other requests are never refused. */
const NEW_WORK: ReadonlyMap<QueueKind, WaitLimits> = new Map([
  ["send", NEW_WORK_WAITS],
  ["largeSend", fixedWait(20_000)],
  ["result", NEW_WORK_WAITS],
  ["other", NEW_WORK_WAITS],
]);
const NEVER_REFUSED = fixedWait(Number.POSITIVE_INFINITY);

/** The waiting requests of one transport. */
export class RequestScheduler {
  readonly #host: Pick<Host, "monotonicMs" | "yield">;
  readonly #requestsPerIteration: number;
  readonly #queues = new Map<QueueKind, WorkQueue>();
  #isScheduled = false;
  #scheduledMs = 0;
  #hasJoined = false;
  #iterations = 0;

  constructor(host: Pick<Host, "monotonicMs" | "yield">, requestsPerIteration: number) {
    this.#host = host;
    this.#requestsPerIteration = requestsPerIteration;
  }

  /** Resolves to true when an HTTP request should be handled, or to false if it must be refused. */
  join(kind: RequestKind, bytes: number): Promise<boolean> {
    this.#hasJoined = true;
    const queue = kind === "send" && bytes > SMALL_SEND_BYTES_MAX ? "largeSend" : kind;
    return new Promise((resolve) => this.#add(queue, this.#costOf(kind, bytes), resolve));
  }

  /** Calls `handle` at once if the budget allows it. Its time is charged, because small frames can be costly. */
  submit(kind: RequestKind, bytes: number, handle: (isAdmitted: boolean) => void): void {
    const queue = this.#queueOf(kind);
    const cost = this.#costOf(kind, bytes);
    const settle = (isAdmitted: boolean): void => {
      const beganMs = this.#host.monotonicMs();
      handle(isAdmitted);
      queue.charge(Math.max(0, (this.#host.monotonicMs() - beganMs) / MS_PER_ITERATION - cost));
      // Light traffic needs no callback in most iterations.
      if (queue.spent > 1 / 2) this.#schedule();
    };
    if (queue.tryStart(cost)) settle(true);
    else if (queue.waitingCost * bytesPerIteration(kind) >= WAITING_BYTES_MAX && NEW_WORK.has(kind))
      handle(false);
    else this.#add(kind, cost, settle);
  }

  #costOf(kind: RequestKind, bytes: number): number {
    return Math.max(1 / this.#requestsPerIteration, bytes / bytesPerIteration(kind));
  }

  #queueOf(kind: QueueKind): WorkQueue {
    const queue = this.#queues.get(kind) ?? new WorkQueue(NEW_WORK.get(kind) ?? NEVER_REFUSED);
    this.#queues.set(kind, queue);
    return queue;
  }

  #add(kind: QueueKind, cost: number, settle: (isAdmitted: boolean) => void): void {
    this.#queueOf(kind).add({ cost, arrivedMs: this.#host.monotonicMs(), settle });
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#scheduledMs = this.#host.monotonicMs();
    this.#host.yield(this.#endIteration);
  }

  readonly #endIteration = (): void => {
    this.#isScheduled = false;
    this.#iterations += 1;
    let waitingCost = 0;
    for (const queue of this.#queues.values()) waitingCost += queue.waitingCost;
    const expectsMore = this.#hasJoined && waitingCost < 1 && this.#iterations < ITERATIONS_MAX;
    this.#hasJoined = false;
    if (expectsMore) {
      this.#schedule();
      return;
    }
    this.#iterations = 0;
    const nowMs = this.#host.monotonicMs();
    const share = Math.min(1, SLOW_ITERATION.ms / (nowMs - this.#scheduledMs));
    for (const [kind, queue] of this.#queues) {
      const isSend = kind === "send" || kind === "largeSend";
      queue.run(nowMs, isSend ? Math.max(SLOW_ITERATION.shareMin, share) : 1);
      if (queue.isDue) this.#schedule();
    }
  };
}

function fixedWait(waitMs: number): WaitLimits {
  return { waitMs, burstMs: 0, overloadWaitMs: waitMs };
}

function bytesPerIteration(kind: RequestKind): number {
  return kind === "result" ? RESULT_BYTES_PER_ITERATION : BYTES_PER_ITERATION;
}
