/**
 * Decides whether a job is at fault for a broken connection.
 *
 * The worker cannot see why a connection broke. It may have been stale, the application may have been restarted, or any
 * of the running jobs may have crashed it. The first break uses no attempt, and only makes the job a *suspect*.
 * It returns to the queue, so that its repeat is a new delivery, which obeys the queue's limits, holds and pause.
 * Suspects run one after another, each on a new connection to an application that has just passed a probe. If that
 * connection breaks too, the attempt counts. A job remains a suspect until the application responds to it. A batch
 * is treated as one job, which is a suspect if any of its messages is.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Postpone } from "@kqueuey/client";
import { Unavailable } from "./application.ts";
import {
  BrokenConnection,
  type HttpEndpoint,
  type Post,
  type PostResponse,
} from "./http-endpoint.ts";
import type { WorkLog } from "./work-log.ts";

/** Beyond this number, the oldest suspect is forgotten. Other workers may have finished it long ago. */
const SUSPECTS_MAX = 10_000;
/** Jobs may take hours, so the next suspect starts when the previous one has run for this long. */
const TURN_MS = 5_000;
/** The longest time that a suspect waits for the earlier ones. */
const WAIT_MS_MAX = 60_000;
const PROBE_VALID_MS = 1_000;
/**
 * How long suspects keep their leases after the application has gone down. If the crash also kills this worker, which
 * then forgets its suspects, the leases expire and the attempts count.
 */
const RESTART_WAIT_MS = 1_000;

/** Posts jobs, and postpones those whose connection breaks for the first time. */
export class SuspectJobs {
  readonly #endpoint: HttpEndpoint;
  readonly #stopping: AbortSignal;
  readonly #log: WorkLog;
  readonly #ids = new Set<string>();
  /** Resolves when every suspect that is waiting or running has had its turn. */
  #turns: Promise<unknown> = Promise.resolve();
  /** The latest probe, unless a connection has broken since it began. */
  #probe: { readonly problem: Promise<string | undefined>; expiresMs: number } | undefined;

  constructor(endpoint: HttpEndpoint, stopping: AbortSignal, log: WorkLog) {
    this.#log = log;
    this.#endpoint = endpoint;
    this.#stopping = stopping;
  }

  /** Sends the request for the messages with these ids. */
  async post(ids: readonly string[], post: Post): Promise<PostResponse> {
    if (!ids.some((id) => this.#ids.has(id))) {
      try {
        return await this.#endpoint.post(post, "pooled");
      } catch (error) {
        if (!(error instanceof BrokenConnection)) throw error;
        this.#recordBreak(ids);
        const [messageId] = ids;
        const subject = ids.length === 1 ? "the job" : `its batch of ${ids.length} jobs`;
        const text = `the connection broke (${error.message}), so ${subject} is repeated without using an attempt`;
        this.#log("repeated", `message ${messageId}: ${text}`, { messageId });
        await this.#checkIsUp();
        throw new Postpone({ delayMs: 0 });
      }
    }
    const earlier = this.#turns;
    const ready = waitAtMost(earlier, WAIT_MS_MAX, this.#stopping).then(() => this.#checkIsUp());
    const response = ready.then(() => this.#postSuspect(ids, post));
    const turn = ready.then(() => waitAtMost(response, TURN_MS, this.#stopping));
    this.#turns = turn.catch(() => undefined);
    return response;
  }

  /** Discards the result of the latest probe, because the application's state has changed. */
  forgetProbe(): void {
    this.#probe = undefined;
  }

  async #postSuspect(ids: readonly string[], post: Post): Promise<PostResponse> {
    post.signal.throwIfAborted();
    try {
      const response = await this.#endpoint.post(post, "fresh");
      for (const id of ids) this.#ids.delete(id);
      return response;
    } catch (error) {
      if (error instanceof BrokenConnection) this.#recordBreak(ids);
      throw error;
    }
  }

  #recordBreak(ids: readonly string[]): void {
    // The application is usually stopped together with its worker.
    this.#throwIfStopping();
    this.forgetProbe();
    for (const id of ids) this.#ids.add(id);
    for (const oldest of this.#ids) {
      if (this.#ids.size <= SUSPECTS_MAX) break;
      this.#ids.delete(oldest);
    }
  }

  async #checkIsUp(): Promise<void> {
    this.#throwIfStopping();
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

  #throwIfStopping(): void {
    if (this.#stopping.aborted) throw new Unavailable("the worker is stopping");
  }
}

/** Resolves when `promise` settles, `ms` have passed or `signal` is aborted. */
function waitAtMost(promise: Promise<unknown>, ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, signal.aborted ? 0 : ms);
    signal.addEventListener("abort", end);
    promise.then(end, end);
  });
}
