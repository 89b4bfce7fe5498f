/** Starts the calls of a client, owns the permits that limit them, and fails them when the client closes. */

import { type CallClass, callClassOf, KQueueyError } from "@kqueuey/contract";
import type { Timers, Transport } from "../api/transport.ts";
import type { CallOptions } from "../api/types.ts";
import { noop } from "../async/noop.ts";
import { Semaphore } from "../async/semaphore.ts";
import { Turns } from "../async/turns.ts";
import type { Pool } from "../connections/pool.ts";
import { checkNodeGlobals } from "../validation/node-globals.ts";
import type { Call } from "./call.ts";
import { cancelled } from "./call.ts";
import { LongPollScheduler } from "./long-poll-scheduler.ts";
import { ResultPollScheduler } from "./result-poll-scheduler.ts";
import type { PermitSource } from "./running-call.ts";
import { RunningCall } from "./running-call.ts";
import { SendBacklog } from "./send-backlog.ts";
import { StuckCalls } from "./stuck-calls.ts";

/** A client with this many calls in flight, apart from long polls, is busy. */
const BUSY_CALLS_MIN = 16;
/** With this many it is saturated. That usually takes dozens of queues, because the calls of one are batched. */
const SATURATED_CALLS_MIN = 128;
/** New work is rejected beyond this many unfinished calls. The permits do not limit the calls that are in backoff. */
const UNFINISHED_CALLS_MAX = 131_072;

const UNLIMITED: PermitSource = {
  acquire: (run) => {
    run();
    return noop;
  },
  release: noop,
};

/** Executes the calls of one client over its connection pool. */
export class RpcClient {
  readonly #pool: Pool;
  readonly #transport: Transport;
  /** The default timeout of a call. */
  readonly timeoutMs: number;
  readonly resultPolls: ResultPollScheduler;
  readonly sendBacklog: SendBacklog;
  /** Limits the entries of batches that are repeated alone, so that some permits remain for other completions. */
  readonly repeats: Semaphore;
  /** Orders the completions of all queues by the slots and FIFO groups of their follow-up messages. */
  readonly completionTurns: Turns = new Turns();
  readonly #permits: Readonly<Record<CallClass, Semaphore>>;
  readonly #longPolls: LongPollScheduler;
  readonly #running = new Set<{ fail(error: KQueueyError): void }>();
  readonly #stuck: StuckCalls | undefined;
  #closed = false;

  constructor(
    pool: Pool,
    transport: Transport,
    limits: { readonly timeoutMs: number; readonly maxCallsInFlight: number },
    onWaiting?: (why: KQueueyError) => void,
  ) {
    if (onWaiting !== undefined || transport.stuckCalls !== undefined) {
      this.#stuck = new StuckCalls(transport, onWaiting);
    }
    this.#pool = pool;
    this.#transport = transport;
    this.timeoutMs = limits.timeoutMs;
    this.repeats = new Semaphore(Math.max(1, Math.floor(limits.maxCallsInFlight * 0.75)));
    this.#permits = {
      ordinary: new Semaphore(limits.maxCallsInFlight),
      completion: new Semaphore(limits.maxCallsInFlight),
      receipt: new Semaphore(limits.maxCallsInFlight),
    };
    this.resultPolls = new ResultPollScheduler(transport.timers);
    this.sendBacklog = new SendBacklog(transport.timers);
    this.#longPolls = new LongPollScheduler(transport.timers);
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Whether so many calls or long polls are in flight that further polls would cost more time than they save. */
  get isBusy(): boolean {
    return this.#callsInFlight >= BUSY_CALLS_MIN || this.#longPolls.isHalfFull;
  }

  /** Whether so many calls are in flight that they mostly wait for each other. */
  get isSaturated(): boolean {
    return this.#callsInFlight >= SATURATED_CALLS_MIN;
  }

  get #callsInFlight(): number {
    const { ordinary, completion, receipt } = this.#permits;
    return ordinary.taken + completion.taken + receipt.taken;
  }

  get timers(): Timers {
    return this.#transport.timers;
  }

  get knowsSeveralNodes(): boolean {
    return this.#pool.knowsSeveralNodes;
  }

  /** Returns the reason why no node can be reached, or undefined while one is connected. */
  outageError(): KQueueyError | undefined {
    return this.#pool.isConnected ? undefined : this.#pool.unreachableError();
  }

  /** Returns the queue's number of partitions, which is 1 until a response has stated it. */
  partitionCountOf(queue: string): number {
    return this.#pool.partitionCountOf(queue);
  }

  /** Records the number of partitions that a description of the queue has stated. */
  learnPartitionCount(queue: string, count: number): void {
    this.#pool.learnPartitionCount(queue, count);
  }

  /** Executes a call. Rejects with a `KQueueyError`. `options.timeoutMs` overrides the default timeout. */
  call<A>(call: Call<A>, options: CallOptions): Promise<A> {
    return new Promise<A>((resolve, reject) => {
      if (this.#closed) throw new KQueueyError("CANCELLED", "the client is closed");
      checkNodeGlobals();
      if (options.signal?.aborted === true) throw cancelled(options.signal);
      const timeoutMs = options.timeoutMs ?? call.permitTimeoutMs ?? this.timeoutMs;
      if (!(timeoutMs > 0)) {
        throw new KQueueyError("INVALID_ARGUMENT", `timeoutMs is ${timeoutMs}; it must be above 0`);
      }
      const callClass = callClassOf(call.method);
      if (callClass === "ordinary" && this.#running.size >= UNFINISHED_CALLS_MAX) {
        const text = `${UNFINISHED_CALLS_MAX} calls of this client are unfinished; await some before making more`;
        throw new KQueueyError("THROTTLED", text);
      }
      const permits = call.isLongPoll ? this.#longPolls : this.#permits[callClass];
      const running = new RunningCall<A>(call, this.#pool, this.#transport, {
        timeoutMs,
        isTimedPerPermit: options.timeoutMs === undefined && call.permitTimeoutMs !== undefined,
        signal: options.signal,
        permits: call.hasPermit === true ? UNLIMITED : permits,
        stuck: this.#stuck,
        resolve,
        reject,
        onEnd: () => this.#running.delete(running),
      });
      this.#running.add(running);
      running.start();
    });
  }

  /** Rejects all current and future calls with CANCELLED. */
  close(): void {
    this.#closed = true;
    for (const running of [...this.#running]) {
      running.fail(new KQueueyError("CANCELLED", "the client was closed"));
    }
  }
}
