/**
 * Slows the worker down while its server postpones every job with HTTP 429 or 503. Otherwise the worker would cycle
 * through the whole backlog at full speed. One such response may concern only its own job, so it takes a long run of
 * them to back off, and a pause is short even if `Retry-After` is long.
 *
 * A run of 429s for one message group puts only that group on hold. A 503 never does: a hold applies to all workers,
 * and the servers of the others may be healthy.
 *
 * However many groups get a 429, the next job may be that of a group which the server accepts. Such responses therefore
 * only pace the worker, with a pause that never grows.
 */
import { formatDurationText } from "@kqueuey/contract";
import type { WorkLog } from "./work-log.ts";

/** The worker pauses, or holds a group, after this many consecutive postponed jobs. */
const CONSECUTIVE_MAX = 100;
/** The worker makes its shortest pause after consecutive 429s for this many different groups. */
const REFUSED_GROUPS_MAX = 100;
/** The number of throttled groups that are tracked. The one that has been tracked for longest makes room. */
const GROUPS_MAX = 10_000;
/** A pause or hold doubles within these bounds until the server accepts a job, but never exceeds `Retry-After`. */
const PAUSE_FIRST_MS = 1_000;
const PAUSE_MAX_MS = 60_000;
const LOG_INTERVAL_MS = 60_000;
const TOO_MANY_REQUESTS = 429;

/** The jobs of one request. */
export interface PostedJobs {
  readonly count: number;
  /** Set if all of the jobs belong to this message group. */
  readonly groupId: string | undefined;
}

/** Tracks the postponements of one server. */
export class HttpBackoff {
  readonly #log: WorkLog;
  readonly #nowMs: () => number;
  readonly #run = new PostponementRun();
  /** The message groups whose last response was a 429. */
  readonly #groups = new Map<string, PostponementRun>();
  /** The groups that have had a 429 since the last accepted job or pause. */
  readonly #refusedGroups = new Set<string>();
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #total = 0;
  #reason = "";
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(log: WorkLog, nowMs: () => number) {
    this.#log = log;
    this.#nowMs = nowMs;
  }

  /** Why no job may be posted now, or undefined if one may. */
  get pauseReason(): string | undefined {
    return this.#nowMs() < this.#pausedUntilMs ? this.#reason : undefined;
  }

  /** Records a response that postponed jobs by `delayMs`. Returns how long to hold their group, if at all. */
  recordPostponed(jobs: PostedJobs, status: number, delayMs: number): number | undefined {
    const { count, groupId } = jobs;
    const nowMs = this.#nowMs();
    this.#total += count;
    if (nowMs - this.#loggedMs >= LOG_INTERVAL_MS) {
      this.#loggedMs = nowMs;
      const text = `HTTP ${status} postponed a job by ${formatDurationText(delayMs)}`;
      const total = this.#total;
      this.#log("postponed", `${text}; postponements so far: ${total}`, { status, delayMs, total });
    }
    if (groupId === undefined || status !== TOO_MANY_REQUESTS) {
      const pauseMs = this.#run.add(count, delayMs, nowMs);
      if (pauseMs !== undefined) this.#pause(status, pauseMs);
      return undefined;
    }
    if (this.pauseReason === undefined) this.#refusedGroups.add(groupId);
    if (this.#refusedGroups.size >= REFUSED_GROUPS_MAX) this.#pause(status, PAUSE_FIRST_MS);
    return this.#track(groupId).add(count, delayMs, nowMs);
  }

  /** Records any other response. It says nothing about the other groups, which may still be throttled. */
  recordAccepted({ groupId }: PostedJobs): void {
    this.#run.reset();
    if (this.#refusedGroups.size > 0) this.#refusedGroups.clear();
    if (groupId !== undefined) this.#groups.delete(groupId);
  }

  #pause(status: number, pauseMs: number): void {
    this.#pausedUntilMs = this.#nowMs() + pauseMs;
    this.#reason = `it responds to every job with HTTP ${status} (backing off for ${formatDurationText(pauseMs)})`;
    this.#refusedGroups.clear();
  }

  #track(groupId: string): PostponementRun {
    const group = this.#groups.get(groupId) ?? new PostponementRun();
    this.#groups.set(groupId, group);
    if (this.#groups.size > GROUPS_MAX) this.#groups.delete(this.#groups.keys().next().value ?? "");
    return group;
  }
}

/** The consecutive postponements of a server or of one message group. */
class PostponementRun {
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #consecutive = 0;
  #nextPauseMs = PAUSE_FIRST_MS;

  /** Counts postponed jobs, and returns the length of the pause that they start, if they do. */
  add(count: number, delayMs: number, nowMs: number): number | undefined {
    // The requests that were in flight when the pause began do not lengthen it.
    if (nowMs < this.#pausedUntilMs) return undefined;
    this.#consecutive += count;
    if (this.#consecutive < CONSECUTIVE_MAX) return undefined;
    this.#consecutive = 0;
    const pauseMs = Math.min(this.#nextPauseMs, delayMs);
    this.#nextPauseMs = Math.min(2 * pauseMs, PAUSE_MAX_MS);
    this.#pausedUntilMs = nowMs + pauseMs;
    return pauseMs;
  }

  reset(): void {
    this.#consecutive = 0;
    this.#nextPauseMs = PAUSE_FIRST_MS;
  }
}
