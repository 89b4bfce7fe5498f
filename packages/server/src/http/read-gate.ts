/**
 * Stops reading the idle HTTP/1.1 connections of senders while this process is overloaded. A refusal is cheap only once
 * its request has been read. Under a severe overload, reading alone takes most of the time, and each event-loop
 * iteration reads what has arrived during the previous one, so the iterations grow until every caller times out.
 *
 * The gate *engages* when many sends are unanswered and the iterations stay slow. It then pauses connections whenever
 * too many sends are unanswered, and resumes the newest first, because their callers are the most likely to be still
 * waiting. It disengages when the process has time to spare, so a burst or a quorum loss pauses nothing.
 *
 * Invariants:
 * - Only a connection whose latest request was a send is paused, and only between two requests.
 * - An SDK may use such a connection to acknowledge a message or extend its lease. A pause therefore ends with the
 *   first check after `PAUSE_MS.max`, and the connection is read before it can be paused again.
 */
import type { Host } from "../host/host-port.ts";

/** The part of a socket that the gate uses. Node's HTTP server stops reading a socket that is paused. */
export interface Pausable {
  pause(): unknown;
  resume(): unknown;
}

/** Dependencies of `ReadGate`. */
export interface ReadGateDeps<Connection> {
  readonly host: Pick<Host, "after" | "monotonicMs" | "yield">;
  /** The total time that the event loop has spent waiting for events. */
  idleMs(): number;
  /** Whether a connection is open, has not been upgraded, and has no request in progress. */
  isIdle(connection: Connection): boolean;
}

/** An engaged gate pauses connections from this many unanswered sends, and resumes them below half as many. */
export const UNANSWERED_SENDS_MAX = 512;
/** Pauses that the load does not end earlier are spread over this range. The default lease is 30 seconds. */
export const PAUSE_MS = { min: 3_000, max: 5_000 };
/** The gate engages after this many consecutive iterations of at least this length. */
const SLOW_ITERATIONS = { count: 3, ms: 250 };
/** The gate disengages after a period of this length in which the event loop was idle for this share of the time. */
const SPARE_TIME = { periodMs: 1_000, share: 1 / 2 };
const CHECK_INTERVAL_MS = 20;
const RESUMES_PER_CHECK = 16;

/** Decides which connections of one listener are read. It runs no timer while few sends are unanswered. */
export class ReadGate<Connection extends Pausable> {
  readonly #deps: ReadGateDeps<Connection>;
  /** The connections that may be paused, in the order of their latest responses. */
  readonly #senders = new Set<Connection>();
  /** The oldest pause comes first. */
  readonly #paused: { readonly connection: Connection; readonly sinceMs: number }[] = [];
  /** The connections that have been resumed, until the event loop has polled them. */
  readonly #resumed = new Set<Connection>();
  #unanswered = 0;
  #slowIterations = 0;
  /** While the gate is engaged, the clocks at the start of the current period of `SPARE_TIME`. */
  #engaged: { readonly sinceMs: number; readonly idleMs: number } | undefined;
  #isCheckScheduled = false;
  #isStopped = false;

  constructor(deps: ReadGateDeps<Connection>) {
    this.#deps = deps;
  }

  /** Must be called when a connection starts any request, and when it closes. */
  forget(connection: Connection): void {
    this.#senders.delete(connection);
    this.#resumed.delete(connection);
  }

  /** Counts a send until `onAnswered` is called for it. */
  onSend(): void {
    this.#unanswered += 1;
    if (this.#unanswered < UNANSWERED_SENDS_MAX) return;
    if (this.#engaged !== undefined) this.#pauseSenders();
    this.#scheduleCheck();
  }

  /** Must be called when the response to a send has been written or abandoned. */
  onAnswered(connection: Connection): void {
    this.#unanswered -= 1;
    if (this.#deps.isIdle(connection)) this.#senders.add(connection);
  }

  /** Resumes all connections and pauses no more. Returns whether any connection may have an unread request. */
  stop(): boolean {
    this.#isStopped = true;
    this.#engaged = undefined;
    this.#resume(0, this.#paused.length);
    return this.#resumed.size > 0;
  }

  #pauseSenders(): void {
    if (this.#senders.size === 0) return;
    const sinceMs = this.#deps.host.monotonicMs();
    for (const connection of this.#senders) {
      if (!this.#deps.isIdle(connection)) continue;
      connection.pause();
      this.#paused.push({ connection, sinceMs });
    }
    this.#senders.clear();
  }

  /** Timers fire between iterations, so the delay of this one measures the length of a slow iteration. */
  #scheduleCheck(): void {
    if (this.#isCheckScheduled) return;
    this.#isCheckScheduled = true;
    const { host } = this.#deps;
    const scheduledMs = host.monotonicMs();
    host.after(CHECK_INTERVAL_MS, () => {
      this.#isCheckScheduled = false;
      const nowMs = host.monotonicMs();
      if (!this.#isStopped) this.#check(nowMs, nowMs - scheduledMs);
    });
  }

  #check(nowMs: number, elapsedMs: number): void {
    this.#updateEngagement(nowMs, elapsedMs);
    const isFull = this.#unanswered >= UNANSWERED_SENDS_MAX;
    if (this.#engaged !== undefined && isFull) this.#pauseSenders();
    this.#resume(0, this.#countExpiring(nowMs, elapsedMs));
    const room = Math.min(RESUMES_PER_CHECK, UNANSWERED_SENDS_MAX / 2 - this.#unanswered);
    const count = this.#engaged === undefined ? this.#paused.length : room;
    if (count > 0) this.#resume(-count, count);
    if (this.#resumed.size > 0) this.#deps.host.yield(this.#afterPoll);
    if (isFull || this.#slowIterations > 0 || this.#engaged !== undefined) this.#scheduleCheck();
  }

  readonly #afterPoll = (): void => {
    for (const connection of this.#resumed) this.#senders.add(connection);
    this.#resumed.clear();
  };

  #updateEngagement(nowMs: number, elapsedMs: number): void {
    this.#slowIterations = elapsedMs >= SLOW_ITERATIONS.ms ? this.#slowIterations + 1 : 0;
    const idleMs = this.#deps.idleMs();
    const period = this.#engaged;
    if (this.#slowIterations >= SLOW_ITERATIONS.count) {
      this.#engaged = { sinceMs: nowMs, idleMs };
    } else if (period !== undefined && nowMs - period.sinceMs >= SPARE_TIME.periodMs) {
      const hasSpareTime = idleMs - period.idleMs >= (nowMs - period.sinceMs) * SPARE_TIME.share;
      this.#engaged = hasSpareTime ? undefined : { sinceMs: nowMs, idleMs };
    }
  }

  /** Returns how many of the oldest pauses end now. Ending thousands at their deadline would block the event loop. */
  #countExpiring(nowMs: number, elapsedMs: number): number {
    let count = 0;
    for (const { sinceMs } of this.#paused) {
      if (nowMs - sinceMs < PAUSE_MS.min) break;
      count += elapsedMs / Math.max(elapsedMs, sinceMs + PAUSE_MS.max - nowMs);
    }
    return Math.ceil(count);
  }

  #resume(start: number, count: number): void {
    for (const { connection } of this.#paused.splice(start, count)) {
      connection.resume();
      this.#resumed.add(connection);
    }
  }
}
