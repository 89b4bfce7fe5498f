/**
 * Makes calls: waits for a turn and a connection, retries what may be retried, keeps the call's time.
 *
 * A retry repeats the same request id, so that a call whose answer was lost is recognised and not done
 * twice. The cluster recognises an id for a time only: past most of it a lost answer is reported as
 * OUTCOME_UNKNOWN and left to the caller.
 */

import {
  KQueueyError,
  METHOD,
  type Method,
  REQUEST_ID_WINDOW_MS,
  type WireWriter,
} from "@kqueuey/contract";
import { whenAborted } from "./abort-listeners.ts";
import type { AnswerSink, Connection } from "./connection.ts";
import { Limiter } from "./limiter.ts";
import { nothing } from "./nothing.ts";
import { type Poll, PollTurns } from "./poll-turns.ts";
import { type Pool, unreachableCluster } from "./pool.ts";
import { type StuckCall, StuckCalls } from "./stuck-calls.ts";
import type { Timers, Transport } from "./transport.ts";
import type { CallOptions } from "./types.ts";

/** Pauses between tries: drawn from 0 to a bound that doubles. */
const BACKOFF_FIRST_MS = 20;
const BACKOFF_MAX_MS = 2_000;
/** Tries that may follow a hint or a lost connection at once, before pauses begin. */
const QUICK_TRIES_MAX = 3;
/** A lost answer is asked for again within this time of the first try. */
const RETRY_WINDOW_MS = REQUEST_ID_WINDOW_MS * 0.75;

const RETRIED: ReadonlySet<string> = new Set([
  "THROTTLED",
  "UNAVAILABLE",
  "OUTCOME_UNKNOWN",
  "DEADLINE_EXCEEDED",
  "STORAGE_FULL",
]);

/** One call, as the caller sees it. */
export interface Call<A> {
  readonly method: Method;
  /** For the choice of the node; "" when the call is about no queue. */
  readonly queue: string;
  /** Whether a second execution would do something more. Such a call carries a request id. */
  readonly mutates: boolean;
  /** Whether the call may wait at the server: it then takes no turn of the others. */
  readonly waits: boolean;
  /** How long it may take from its turn on, unless its caller says how long it may take in all. */
  readonly turnTimeoutMs?: number | undefined;
  /** It has a turn: its first, or another after it left one to others. What is written from now on is a new request. */
  begin?(): void;
  /** Whether it may leave its turn to others now, and begin again later. */
  mayLeaveTurn?(): boolean;
  write(writer: WireWriter): void;
  /** `sinceMs` is a time before which the node had not begun to answer; `roundTripMs` how old the answer may be. */
  read(bytes: Uint8Array, start: number, facts: AnswerFacts): A;
  /** Nobody waits any more for the answer to what was sent: `late` follows. */
  abandoned?(): void;
  /** Takes the answer to such a request, or undefined when none comes. */
  late?(answer: A | undefined): void;
}

/** When an answer's call was made. */
export interface AnswerFacts {
  /** Monotonic ms: the first try was sent. */
  readonly firstSentMs: number;
  /** How old the answer may be, in ms. */
  readonly roundTripMs: number;
}

/** Makes calls. */
export class Caller {
  readonly #pool: Pool;
  readonly #transport: Transport;
  /** How long a call may take that does not say so. */
  readonly timeoutMs: number;
  readonly #turns: Limiter;
  readonly #pollTurns: PollTurns;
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
    this.#turns = new Limiter(limits.maxCallsInFlight);
    this.#pollTurns = new PollTurns(transport.timers);
  }

  get closed(): boolean {
    return this.#closed;
  }

  get timers(): Timers {
    return this.#transport.timers;
  }

  /** Throws what the table of errors says. `options.timeoutMs` takes the place of the client's. */
  call<A>(call: Call<A>, options: CallOptions): Promise<A> {
    return new Promise<A>((resolve, reject) => {
      if (this.#closed) throw new KQueueyError("CANCELLED", "the client is closed");
      if (options.signal?.aborted === true) throw cancelled(options.signal);
      const timeoutMs = options.timeoutMs ?? call.turnTimeoutMs ?? this.timeoutMs;
      if (!(timeoutMs > 0)) {
        throw new KQueueyError("INVALID_ARGUMENT", `timeoutMs is ${timeoutMs}; it must be above 0`);
      }
      const running = new RunningCall<A>(call, this.#pool, this.#transport, {
        timeoutMs,
        isTimedByTurn: options.timeoutMs === undefined && call.turnTimeoutMs !== undefined,
        signal: options.signal,
        turns: call.waits ? this.#pollTurns : this.#turns,
        stuck: this.#stuck,
        resolve,
        reject,
        onEnd: () => this.#running.delete(running),
      });
      this.#running.add(running);
      running.start();
    });
  }

  /** Fails every call under way, and those to come, with CANCELLED. */
  close(): void {
    this.#closed = true;
    for (const running of [...this.#running]) {
      running.fail(new KQueueyError("CANCELLED", "the client was closed"));
    }
  }
}

/** Where a call stands in line. */
interface Turns {
  acquire(run: () => void, call: Poll): () => void;
  release(call: Poll): void;
}

interface RunningOptions<A> {
  readonly timeoutMs: number;
  /** Whether that is the time of a turn, not of the whole call. */
  readonly isTimedByTurn: boolean;
  readonly signal: AbortSignal | undefined;
  readonly turns: Turns;
  readonly stuck: StuckCalls | undefined;
  readonly resolve: (answer: A) => void;
  readonly reject: (error: KQueueyError) => void;
  readonly onEnd: () => void;
}

/** What is left of a call that has ended. */
const NO_CALL: Call<never> = {
  method: METHOD.send,
  queue: "",
  mutates: false,
  waits: false,
  write: nothing,
  read: () => {
    throw new KQueueyError("INTERNAL", "the call has ended");
  },
};
const NO_OPTIONS: RunningOptions<unknown> = {
  timeoutMs: 0,
  isTimedByTurn: false,
  signal: undefined,
  turns: { acquire: () => nothing, release: nothing },
  stuck: undefined,
  resolve: nothing,
  reject: nothing,
  onEnd: nothing,
};

/** One call on its way through tries. */
class RunningCall<A> implements AnswerSink, StuckCall, Poll {
  #call: Call<A>;
  readonly #pool: Pool;
  readonly #transport: Transport;
  #options: RunningOptions<A>;
  #ended = false;
  #hasTurn = false;
  #tries = 0;
  #quickTries = 0;
  #firstSentMs: number | undefined;
  #mayHaveHappened = false;
  #lastError: KQueueyError | undefined;
  #connection: Connection | undefined;
  #id: number | undefined;
  /** Ends what the call waits for at the moment: a turn, a connection, a pause. */
  #cancelWait: () => void = nothing;
  #cancelDeadline: () => void = nothing;
  #endAbort: () => void = nothing;

  constructor(call: Call<A>, pool: Pool, transport: Transport, options: RunningOptions<A>) {
    this.#call = call;
    this.#pool = pool;
    this.#transport = transport;
    this.#options = options;
  }

  start(): void {
    const { signal, isTimedByTurn } = this.#options;
    if (!isTimedByTurn) this.#startTime();
    this.#endAbort = whenAborted(signal, this.#onAbort);
    this.#awaitTurn();
  }

  leaveTurn(): boolean {
    // A lost answer is asked for until it comes.
    if (this.#id === undefined || this.#mayHaveHappened) return false;
    if (this.#call.mayLeaveTurn?.() !== true) return false;
    this.#abandon();
    this.#firstSentMs = undefined;
    this.#tries = 0;
    this.#quickTries = 0;
    this.#lastError = undefined;
    if (this.#options.isTimedByTurn) this.#cancelDeadline();
    this.#hasTurn = false;
    this.#options.turns.release(this);
    this.#awaitTurn();
    return true;
  }

  #startTime(): void {
    const { timeoutMs } = this.#options;
    this.#cancelDeadline = this.#transport.timers.schedule(timeoutMs, () => this.#timeOver());
  }

  #awaitTurn(): void {
    const { isTimedByTurn, turns } = this.#options;
    try {
      const endWait = turns.acquire(() => {
        this.#hasTurn = true;
        if (isTimedByTurn) this.#startTime();
        this.#call.begin?.();
        this.#try(undefined);
      }, this);
      // With a turn at once the call waits for something else by now.
      if (!this.#hasTurn) this.#cancelWait = endWait;
    } catch (error) {
      this.fail(KQueueyError.from(error));
    }
  }

  why(): KQueueyError {
    return this.#lastError ?? unreachableCluster(this.#pool);
  }

  /** Ends the call: what was sent is cancelled. */
  fail(error: KQueueyError): void {
    if (this.#ended) return;
    this.#abandon();
    this.#end().reject(error);
  }

  response(bytes: Uint8Array, start: number, leaderUrl: string | undefined): void {
    const connection = this.#connection;
    this.#id = undefined;
    if (leaderUrl !== undefined) this.#pool.learnLeader(this.#call.queue, leaderUrl);
    let answer: A;
    try {
      answer = this.#call.read(bytes, start, this.#facts(connection));
    } catch (cause) {
      const message = "the node answered with bytes that are no answer to the call";
      this.fail(new KQueueyError("INTERNAL", message, { cause }));
      return;
    }
    this.#end().resolve(answer);
  }

  failed(error: KQueueyError, mayHaveHappened: boolean): void {
    const connection = this.#connection;
    this.#id = undefined;
    this.#mayHaveHappened ||= mayHaveHappened;
    if (!RETRIED.has(error.code)) {
      this.fail(error);
      return;
    }
    this.#lastError = error;
    this.#options.stuck?.add(this);
    const { leaderUrl, retryAfterMs } = error.details;
    const hinted = typeof leaderUrl === "string";
    if (hinted) this.#pool.learnLeader(this.#call.queue, leaderUrl);
    else if (connection !== undefined && error.code === "UNAVAILABLE") {
      this.#pool.forgetLeader(this.#call.queue, connection);
    }
    if (this.#tooLateToRetry()) {
      const message = "the answer was lost and a retry would come too late to be recognised";
      this.fail(new KQueueyError("OUTCOME_UNKNOWN", message, { cause: error }));
      return;
    }
    const quick = (hinted || connection?.closed === true) && this.#quickTries < QUICK_TRIES_MAX;
    if (quick) this.#quickTries += 1;
    const delayMs = quick ? 0 : this.#backoff(typeof retryAfterMs === "number" ? retryAfterMs : 0);
    const avoid = error.code === "UNAVAILABLE" && !hinted ? connection : undefined;
    this.#cancelWait = this.#transport.timers.schedule(delayMs, () => this.#try(avoid));
  }

  #try(avoid: Connection | undefined): void {
    if (this.#ended) return;
    if (this.#options.signal?.aborted === true) {
      // Another call of the same signal ended first, and left its turn to this one.
      this.#onAbort();
      return;
    }
    const { queue, method } = this.#call;
    const connection = this.#pool.pick(queue, avoid);
    if (connection === undefined) {
      const refusal = this.#pool.refusal();
      if (refusal !== undefined) {
        this.fail(refusal);
        return;
      }
      this.#options.stuck?.add(this);
      this.#cancelWait = this.#pool.whenUsable(() => this.#try(undefined));
      return;
    }
    this.#cancelWait = nothing;
    this.#connection = connection;
    let id: number | undefined;
    try {
      id = connection.request(method, (writer) => this.#call.write(writer), this);
    } catch (error) {
      this.fail(KQueueyError.from(error));
      return;
    }
    if (id === undefined) {
      const message = `${connection.url} has as many calls in flight as it takes`;
      this.failed(new KQueueyError("THROTTLED", message), false);
      return;
    }
    this.#id = id;
    this.#tries += 1;
    this.#firstSentMs ??= this.#transport.timers.nowMs();
    // What waits for a message now is as it should be.
    if (this.#call.waits) this.#options.stuck?.delete(this);
  }

  #backoff(atLeastMs: number): number {
    const bound = Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS * 2 ** Math.min(this.#tries, 16));
    // What the node asked for, and jitter on top, so that its callers do not come back together.
    return atLeastMs + bound * this.#transport.random();
  }

  #tooLateToRetry(): boolean {
    if (!this.#call.mutates || !this.#mayHaveHappened || this.#firstSentMs === undefined) {
      return false;
    }
    return this.#transport.timers.nowMs() - this.#firstSentMs > RETRY_WINDOW_MS;
  }

  #facts(connection: Connection | undefined): AnswerFacts {
    const nowMs = this.#transport.timers.nowMs();
    const firstSentMs = this.#firstSentMs ?? nowMs;
    // No answer is older than its call.
    const roundTripMs = Math.min(connection?.answerAgeMs ?? 0, nowMs - firstSentMs);
    return { firstSentMs, roundTripMs };
  }

  #timeOver(): void {
    const { timeoutMs } = this.#options;
    const last = this.#lastError;
    if (this.#id === undefined && !this.#mayHaveHappened && this.#hasTurn) {
      // Nothing is on its way: what stood in the way says more than that time is over.
      this.fail(last ?? unreachableCluster(this.#pool));
      return;
    }
    const message = this.#hasTurn
      ? `no answer within ${timeoutMs} ms`
      : `the call waited ${timeoutMs} ms for others of this client`;
    const details = { timeoutMs, mayHaveHappened: this.#firstSentMs !== undefined };
    const options = last === undefined ? { details } : { details, cause: last };
    this.fail(new KQueueyError("DEADLINE_EXCEEDED", message, options));
  }

  readonly #onAbort = (): void => {
    const { signal } = this.#options;
    if (signal !== undefined) this.fail(cancelled(signal));
  };

  /** Tells the node that nobody waits; its answer, should it cross, still goes to `late`. */
  #abandon(): void {
    const connection = this.#connection;
    if (this.#id === undefined || connection === undefined) return;
    const call = this.#call;
    const late =
      call.late === undefined
        ? undefined
        : (bytes: Uint8Array | undefined, start: number) =>
            call.late?.(bytes && call.read(bytes, start, this.#facts(connection)));
    call.abandoned?.();
    connection.cancel(this.#id, late);
    this.#id = undefined;
  }

  /** Gives who is to be told. */
  #end(): Pick<RunningOptions<A>, "resolve" | "reject"> {
    const options = this.#options;
    this.#ended = true;
    this.#cancelWait();
    this.#cancelDeadline();
    this.#endAbort();
    if (this.#hasTurn) {
      this.#hasTurn = false;
      options.turns.release(this);
    }
    options.stuck?.delete(this);
    options.onEnd();
    // Maps and sets that it was in keep it until a full collection: it must not keep its messages for as long.
    this.#call = NO_CALL;
    this.#options = NO_OPTIONS;
    return options;
  }
}

/** What a call fails with when its caller's signal ended it. */
export function cancelled(signal: AbortSignal): KQueueyError {
  return new KQueueyError("CANCELLED", "the caller's signal ended the call", {
    cause: signal.reason,
  });
}
