/**
 * Keeps the jobs that may crash a process away from those that another crash would dead-letter. Jobs that crashed
 * together return together, so the one that kills its process would otherwise make dead letters of all of them.
 *
 * A job needs a *turn* if its previous two attempts ended in a crash. On its last attempt such a job is a *suspect*,
 * whose turn is exclusive. The others have shared turns, because two killed deployments must not serialise a queue.
 * All other jobs need no turn. Within one process:
 *
 * - An exclusive turn overlaps with no other turn.
 * - A waiting suspect delays no shared turn, because short jobs would otherwise wait for an unrelated long one.
 * - A turn lasts until the job's acknowledgement is confirmed, because the next job may kill the process at once.
 * - A job waits for its turn in the queue, where it occupies no handler and where another process can take it.
 *
 * `kqueuey work --post` also asks for *staggered* turns. Such a turn is shared, but does not start during the first
 * seconds of another turn. Short jobs then run one at a time, and long jobs still run together.
 */
import type { Timers } from "../api/transport.ts";
import type { DeliveredMessage, TurnKind } from "../consumer/delivered-message.ts";
import type { Pacing } from "../consumer/receiver.ts";

/** The bounds of the delay of a single waiting job, before jitter. It is half the age of the current turn. */
const DELAY_MIN_MS = 500;
const DELAY_MAX_MS = 200_000;
/** The longest delay in a queue with limits, where the delay is multiplied by the number of waiting jobs. */
const LIMITED_DELAY_MAX_MS = 600_000;
/** The least mean interval between redeliveries. They precede new messages, and must not fill a worker's polls. */
const SPACING_MS = 20;
/** A waiting job that is this late is forgotten, because another process has probably taken it. */
const LATE_MS = 2_000;
/** A staggered turn starts once the other turns have run for this long. */
const STAGGER_MS = 5_000;
/** A staggered turn no longer waits for the other turns once its job has waited for this long. */
const STAGGERED_WAIT_MAX_MS = 60_000;

type RequestedTurn = TurnKind | "staggered";

/**
 * An internal interface for `kqueuey work --post`, whose jobs run in another process. That process can crash while
 * the worker survives.
 */
export interface ApplicationCrashes {
  /** Returns the turn that a job needs because of the crashes that this worker has seen. */
  turnOf(message: DeliveredMessage): RequestedTurn | undefined;
  /** Whether a handler's error means that the application has crashed. */
  isCrash(error: unknown): boolean;
}

interface TurnDeps {
  readonly timers: Timers;
  /** Returns a number in [0, 1). */
  random(): number;
  pacing(): Pacing;
  /** Whether the worker still runs the job or holds its lease. */
  isActive(message: DeliveredMessage): boolean;
}

interface Holder {
  readonly worker: TurnDeps;
  readonly startedMs: number;
}

interface WaitingJob {
  /** When the job was first postponed, and when it is forgotten. */
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** The turns of one process. */
class Turns {
  readonly #holders = new Map<DeliveredMessage, Holder>();
  /** Whether the holder is a suspect, and when the first of the holders started. Both outlast the turns. */
  #isExclusive = false;
  #startedMs = 0;
  /** The postponed jobs, by message id. */
  readonly #waiting = new Map<string, WaitingJob>();

  take(message: DeliveredMessage, turn: RequestedTurn, worker: TurnDeps): number {
    if (this.#holders.has(message)) return 0;
    const nowMs = worker.timers.nowMs();
    const sinceMs = this.#waiting.get(message.id)?.sinceMs ?? nowMs;
    this.#waiting.delete(message.id);
    this.#forgetEnded(nowMs);
    let delayMs = 0;
    if (this.#mustWait(turn)) delayMs = this.#delayMs(nowMs - this.#startedMs, worker);
    else if (turn === "staggered") delayMs = this.#staggerMs(nowMs, sinceMs, worker);
    if (delayMs > 0) {
      this.#waiting.set(message.id, { sinceMs, untilMs: nowMs + delayMs + LATE_MS });
      return delayMs;
    }
    if (this.#holders.size === 0) this.#startedMs = nowMs;
    this.#isExclusive = turn === "exclusive";
    this.#holders.set(message, { worker, startedMs: nowMs });
    return 0;
  }

  #forgetEnded(nowMs: number): void {
    for (const [message, { worker }] of this.#holders)
      if (!worker.isActive(message)) this.#holders.delete(message);
    for (const [id, { untilMs }] of this.#waiting) if (untilMs <= nowMs) this.#waiting.delete(id);
  }

  #mustWait(turn: RequestedTurn): boolean {
    return this.#holders.size > 0 && (turn === "exclusive" || this.#isExclusive);
  }

  /** Returns how long a staggered turn must wait for the youngest of the other turns, or 0. */
  #staggerMs(nowMs: number, sinceMs: number, worker: TurnDeps): number {
    const youngest = [...this.#holders.values()].at(-1);
    const leftMs = Math.ceil(sinceMs + STAGGERED_WAIT_MAX_MS - nowMs);
    if (youngest === undefined || nowMs - youngest.startedMs >= STAGGER_MS || leftMs <= 0) return 0;
    return Math.min(leftMs, this.#delayMs(nowMs - youngest.startedMs, worker));
  }

  /** Each redelivery counts against a rate limit, so there all waiting jobs together return only as often as one. */
  #delayMs(turnAgeMs: number, worker: TurnDeps): number {
    const ms = Math.min(DELAY_MAX_MS, Math.max(DELAY_MIN_MS, turnAgeMs / 2));
    const jobs = this.#waiting.size + 1;
    const meanMs =
      worker.pacing() === "limited"
        ? Math.min(LIMITED_DELAY_MAX_MS, jobs * ms)
        : Math.max(ms, jobs * SPACING_MS);
    return Math.ceil(meanMs * (0.5 + worker.random()));
  }
}

/** The clients of a process share their timers, also in the simulator. */
const turnsByProcess = new WeakMap<Timers, Turns>();

/** Gives a job its turn and returns 0, or returns how long the job must be postponed. */
export function takeTurn(message: DeliveredMessage, turn: RequestedTurn, worker: TurnDeps): number {
  const turns = turnsByProcess.get(worker.timers) ?? new Turns();
  turnsByProcess.set(worker.timers, turns);
  return turns.take(message, turn, worker);
}
