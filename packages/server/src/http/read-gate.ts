/**
 * Stops reading the idle HTTP/1.1 connections of senders while this process is overloaded. A refusal is cheap only once
 * its request has been read. Under a severe overload, reading alone takes most of the time, and each event-loop
 * iteration reads what has arrived during the previous one, so the iterations grow until every caller times out.
 *
 * The gate *engages* when the iterations are slow and the unanswered sends need more than a second. A quorum loss also
 * leaves sends unanswered, but does not slow the iterations. An engaged gate pauses connections whenever too many sends
 * are unanswered, and resumes the newest first, because their callers are the most likely to be still waiting. It
 * disengages when nothing is paused, when the process has time to spare, or when the sends turn out to be stuck.
 *
 * Invariants:
 * - Only a connection that has carried nothing but sends is paused, and only between two requests.
 * - An SDK may use such a connection next to acknowledge a message or extend its lease. The oldest pauses therefore
 *   end whatever the load. A connection that could not be read within `PAUSE_MS.max` is closed, and the SDK retries.
 */
import { NEW_WORK_WAITS } from "@kqueuey/base";
import type { Host } from "../host/host-port.ts";

/** The part of a socket that the gate uses. Node's HTTP server stops reading a socket that is paused. */
export interface Pausable {
  pause(): unknown;
  resume(): unknown;
  destroy(): unknown;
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
export const UNANSWERED_SENDS_MAX = 128;
/** Each check reads a few connections that were paused for `min`, and closes some that were paused for `max`. */
export const PAUSE_MS = { min: 3_000, max: 5_000 };
/** The gate engages or disengages at the end of each period of this length. */
const PERIOD_MS = 250;
/** The iterations of a period are slow if they delay its checks by this much on average. */
const SLOW_ITERATION_MS = 50;
/** A process has time to spare if its event loop was idle for this share of a period. */
const SPARE_SHARE = 1 / 2;
/** If too many sends wait for this long although the iterations are fast, this process is not their bottleneck. */
const STUCK_MS = 2_000;
const CHECK_INTERVAL_MS = 20;
const RESUMES_PER_CHECK = 16;
/** These limit the time spent on old pauses, because the served callers must not time out meanwhile. */
const OLD_RESUMES_PER_CHECK = 2;
const CLOSES_PER_CHECK = 16;

/** The clocks at the start of a period, and the numbers of checks and of answered sends since then. */
interface Period {
  readonly sinceMs: number;
  readonly idleMs: number;
  checks: number;
  answered: number;
}

/** Decides which connections of one listener are read. It runs no timer while few sends are unanswered. */
export class ReadGate<Connection extends Pausable> {
  readonly #deps: ReadGateDeps<Connection>;
  /** The number of each connection's requests that were not sends. */
  readonly #otherRequests = new WeakMap<Connection, number>();
  /** The connections whose sends have been answered, in the order of their latest responses. */
  readonly #senders = new Set<Connection>();
  /** The oldest pause comes first. */
  readonly #paused: { readonly connection: Connection; readonly sinceMs: number }[] = [];
  /** The connections that have been resumed, until the event loop has polled them. */
  readonly #resumed = new Set<Connection>();
  #unanswered = 0;
  /** Set while the gate runs its checks. */
  #period: Period | undefined;
  #isEngaged = false;
  /** The last time at which the iterations were slow or few sends were unanswered. */
  #notStuckMs = 0;
  #isStopped = false;

  constructor(deps: ReadGateDeps<Connection>) {
    this.#deps = deps;
  }

  /** Must be called when a connection starts any request. */
  onRequest(connection: Connection): void {
    this.#countOtherRequests(connection, 1);
    this.forget(connection);
  }

  /** Must be called when a connection closes. */
  forget(connection: Connection): void {
    this.#senders.delete(connection);
    this.#resumed.delete(connection);
  }

  /** Must be called when a request turns out to be a send, which then counts until `onAnswered` is called for it. */
  onSend(connection: Connection): void {
    this.#countOtherRequests(connection, -1);
    this.#unanswered += 1;
    if (this.#unanswered < UNANSWERED_SENDS_MAX / 2 || this.#isStopped) return;
    if (this.#period === undefined) {
      this.#period = this.#newPeriod();
      this.#scheduleCheck();
    }
    // The gate must be able to engage within an iteration, because that one may read thousands of requests.
    this.#pauseIfOverloaded(this.#period);
  }

  /** Must be called when the response to a send has been written or abandoned. */
  onAnswered(connection: Connection): void {
    this.#unanswered -= 1;
    if (this.#period !== undefined) this.#period.answered += 1;
    if (this.#otherRequests.get(connection) === 0 && this.#deps.isIdle(connection))
      this.#senders.add(connection);
  }

  /** Resumes all connections and pauses no more. Returns whether any connection may have an unread request. */
  stop(): boolean {
    this.#isStopped = true;
    this.#resume(0, this.#paused.length);
    return this.#resumed.size > 0;
  }

  #countOtherRequests(connection: Connection, change: number): void {
    this.#otherRequests.set(connection, (this.#otherRequests.get(connection) ?? 0) + change);
  }

  #newPeriod(): Period {
    const { host, idleMs } = this.#deps;
    return { sinceMs: host.monotonicMs(), idleMs: idleMs(), checks: 0, answered: 0 };
  }

  #pauseIfOverloaded({ sinceMs, idleMs, checks, answered }: Period): void {
    const nowMs = this.#deps.host.monotonicMs();
    const lengthMs = nowMs - sinceMs;
    if (this.#unanswered < UNANSWERED_SENDS_MAX) this.#notStuckMs = nowMs;
    if (lengthMs >= PERIOD_MS) {
      this.#period = this.#newPeriod();
      const isBusy = this.#period.idleMs - idleMs < lengthMs * SPARE_SHARE;
      const isSlow = lengthMs >= checks * (CHECK_INTERVAL_MS + SLOW_ITERATION_MS);
      const isBehind = this.#unanswered * lengthMs > answered * NEW_WORK_WAITS.waitMs;
      if (isSlow) this.#notStuckMs = nowMs;
      // A process that has used up its CPU quota is slow although its event loop may seem idle.
      const isNeeded = isSlow || (isBusy && nowMs - this.#notStuckMs < STUCK_MS);
      const staysEngaged = this.#isEngaged && this.#paused.length > 0 && isNeeded;
      this.#isEngaged = staysEngaged || (isSlow && isBehind);
    }
    if (!this.#isEngaged || this.#unanswered < UNANSWERED_SENDS_MAX) return;
    for (const connection of this.#senders) {
      if (!this.#deps.isIdle(connection)) continue;
      connection.pause();
      this.#paused.push({ connection, sinceMs: nowMs });
    }
    this.#senders.clear();
  }

  #scheduleCheck(): void {
    this.#deps.host.after(CHECK_INTERVAL_MS, this.#check);
  }

  readonly #check = (): void => {
    if (this.#isStopped || this.#period === undefined) return;
    this.#period.checks += 1;
    this.#pauseIfOverloaded(this.#period);
    const expired = this.#paused.splice(0, this.#countOlder(PAUSE_MS.max, CLOSES_PER_CHECK));
    for (const { connection } of expired) connection.destroy();
    this.#resume(0, this.#countOlder(PAUSE_MS.min, OLD_RESUMES_PER_CHECK));
    const room = UNANSWERED_SENDS_MAX / 2 - this.#unanswered;
    const count = this.#isEngaged ? Math.min(RESUMES_PER_CHECK, room) : 4 * RESUMES_PER_CHECK;
    if (count > 0) this.#resume(-count, count);
    if (this.#resumed.size > 0) this.#deps.host.yield(this.#afterPoll);
    if (room <= 0 || this.#isEngaged || this.#paused.length > 0) this.#scheduleCheck();
    else this.#period = undefined;
  };

  readonly #afterPoll = (): void => {
    for (const connection of this.#resumed)
      if (this.#deps.isIdle(connection)) this.#senders.add(connection);
    this.#resumed.clear();
  };

  /** Counts the pauses that have lasted for `ms`, up to `countMax`. */
  #countOlder(ms: number, countMax: number): number {
    const beforeMs = this.#deps.host.monotonicMs() - ms;
    return this.#paused.slice(0, countMax).filter(({ sinceMs }) => sinceMs <= beforeMs).length;
  }

  #resume(start: number, count: number): void {
    for (const { connection } of this.#paused.splice(start, count)) {
      connection.resume();
      this.#resumed.add(connection);
    }
  }
}
