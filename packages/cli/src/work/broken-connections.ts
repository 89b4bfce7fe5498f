/**
 * Treats the broken connections of `kqueuey work --post` as crashes of the application.
 *
 * The worker cannot see why a connection broke. It may have been stale, the application may have been restarted, or any
 * of the running jobs may have crashed it. A job's first break therefore uses no attempt. The job returns to the queue,
 * so that its repeat is a new delivery, which obeys the queue's limits, holds and pause. Each repeat gets a new
 * connection to an application that has just passed a probe. If that connection breaks too, the attempt is a crash,
 * with one exception: the second break uses no attempt if other repeats ran beside the job, because any of them may
 * have caused it.
 *
 * Until the application responds to it, such a job needs one of the worker's turns, as if it had crashed twice. After
 * two breaks its turn is staggered, which separates short jobs from the one that crashes the application. On its last
 * attempt it is a suspect, which runs beside no other job that needs a turn. See the client's suspects.ts.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Message, Postpone } from "@kqueuey/client";
import { Unavailable } from "./application.ts";
import {
  BrokenConnection,
  type HttpEndpoint,
  type Post,
  type PostResponse,
} from "./http-endpoint.ts";
import type { WorkLog } from "./work-log.ts";

/** The key of the internal worker option that takes a `BrokenConnections`. */
export const APPLICATION_CRASHES: unique symbol = Symbol.for("@kqueuey/client/applicationCrashes");
/** Beyond this number, the oldest job is forgotten. Other workers may have finished it long ago. */
const JOBS_MAX = 10_000;
/** After this many breaks a job is a suspect, because in a queue without `attempts` no attempt is the last. */
const SUSPECT_BREAKS = 5;
const PROBE_VALID_MS = 1_000;
/**
 * How long jobs keep their leases after the application has gone down. If the crash also kills this worker, which then
 * forgets the breaks, the leases expire and the attempts count.
 */
const RESTART_WAIT_MS = 1_000;

/** Posts jobs, and remembers those whose connection has broken. */
export class BrokenConnections {
  readonly #endpoint: HttpEndpoint;
  readonly #stopping: AbortSignal;
  readonly #log: WorkLog;
  /**
   * The number of breaks by message id. The first break of a batch is recorded as 0. The batch is then repeated as a
   * whole, and a job of it that happens to run alone still has its free repeat.
   */
  readonly #breaks = new Map<string, number>();
  /** The numbers of repeated requests that have started, and that are in flight. */
  #repeatsStarted = 0;
  #repeatsInFlight = 0;
  /** The latest probe, unless a connection has broken since it began. */
  #probe: { readonly problem: Promise<string | undefined>; expiresMs: number } | undefined;

  constructor(endpoint: HttpEndpoint, stopping: AbortSignal, log: WorkLog) {
    this.#log = log;
    this.#endpoint = endpoint;
    this.#stopping = stopping;
  }

  /** Sends the request for the messages with these ids. */
  async post(ids: readonly string[], post: Post): Promise<PostResponse> {
    const isRepeat = ids.some((id) => this.#breaks.has(id));
    if (isRepeat) {
      await this.#checkIsUp();
      post.signal.throwIfAborted();
      this.#repeatsStarted += 1;
      this.#repeatsInFlight += 1;
    }
    const startedAlone = this.#repeatsInFlight === 1;
    const started = this.#repeatsStarted;
    try {
      const response = await this.#endpoint.post(post, isRepeat ? "fresh" : "pooled");
      for (const id of ids) this.#breaks.delete(id);
      return response;
    } catch (error) {
      if (!(error instanceof BrokenConnection)) throw error;
      const ranAlone = startedAlone && started === this.#repeatsStarted;
      if (!this.#recordBreak(ids, isRepeat, ranAlone)) throw error;
      const [messageId] = ids;
      const subject = ids.length === 1 ? "the job" : `its batch of ${ids.length} jobs`;
      const text = `the connection broke (${error.message}), so ${subject} is repeated without using an attempt`;
      this.#log("repeated", `message ${messageId}: ${text}`, { messageId });
      await this.#checkIsUp();
      throw new Postpone({ delayMs: 0 });
    } finally {
      if (isRepeat) this.#repeatsInFlight -= 1;
    }
  }

  /** Tells the worker which turn a job needs, if any. */
  turnOf(
    message: Pick<Message, "id" | "isLastAttempt">,
  ): "shared" | "staggered" | "exclusive" | undefined {
    const breaks = this.#breaks.get(message.id);
    if (breaks === undefined) return undefined;
    if (breaks >= (message.isLastAttempt === true ? 1 : SUSPECT_BREAKS)) return "exclusive";
    return breaks >= 2 ? "staggered" : "shared";
  }

  /** Tells the worker which failures to report as crashes. */
  isCrash(error: unknown): boolean {
    return error instanceof BrokenConnection;
  }

  /** Discards the result of the latest probe, because the application's state has changed. */
  forgetProbe(): void {
    this.#probe = undefined;
  }

  /** Returns true if the request is repeated without using an attempt. */
  #recordBreak(ids: readonly string[], isRepeat: boolean, ranAlone: boolean): boolean {
    this.throwIfStopping();
    this.forgetProbe();
    const isFreeBatch = ids.length > 1 && !isRepeat;
    const freeBreaks = ranAlone ? 1 : 2;
    const isFreeJob =
      ids.length === 1 && ids.every((id) => (this.#breaks.get(id) ?? 0) < freeBreaks);
    for (const id of ids) this.#breaks.set(id, isFreeBatch ? 0 : (this.#breaks.get(id) ?? 0) + 1);
    for (const oldest of this.#breaks.keys()) {
      if (this.#breaks.size <= JOBS_MAX) break;
      this.#breaks.delete(oldest);
    }
    return isFreeBatch || isFreeJob;
  }

  async #checkIsUp(): Promise<void> {
    this.throwIfStopping();
    if (this.#probe === undefined || this.#probe.expiresMs < performance.now())
      this.#probe = { problem: this.#probeTwice(), expiresMs: Number.POSITIVE_INFINITY };
    const probe = this.#probe;
    const problem = await probe.problem;
    probe.expiresMs = Math.min(probe.expiresMs, performance.now() + PROBE_VALID_MS);
    if (problem !== undefined) throw new Unavailable(problem);
  }

  async #probeTwice(): Promise<string | undefined> {
    if ((await this.#endpoint.probe()) === undefined) return undefined;
    await sleep(RESTART_WAIT_MS);
    return this.#endpoint.probe();
  }

  /** The application is usually stopped together with its worker, so a break during a shutdown uses no attempt. */
  throwIfStopping(): void {
    if (this.#stopping.aborted) throw new Unavailable("the worker is stopping");
  }
}
