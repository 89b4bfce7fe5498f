/**
 * Keeps the jobs that may crash a process away from those that another crash would dead-letter. Jobs that crashed
 * together return together, so the one that kills its process would otherwise make dead letters of all of them.
 *
 * A job needs a *turn* if its previous two attempts ended in a crash. On its last attempt such a job is a *suspect*,
 * whose turn is exclusive. The others have shared turns, because two killed deployments must not serialise a queue.
 * All other jobs need no turn. Within one process:
 *
 * - An exclusive turn overlaps with no other turn.
 * - No shared turn starts while a suspect is waiting, so that the suspect cannot starve.
 * - A turn lasts until the job's acknowledgement is confirmed, because the next job may kill the process at once.
 * - A job waits for its turn in the queue, where it occupies no handler and where another process can take it.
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

/**
 * An internal interface for `kqueuey work --post`, whose jobs run in another process. That process can crash while
 * the worker survives.
 */
export interface ApplicationCrashes {
  /** Returns the turn that a job needs because of the crashes that this worker has seen. */
  turnOf(message: DeliveredMessage): TurnKind | undefined;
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

/** The turns of one process. */
class Turns {
  readonly #holders = new Map<DeliveredMessage, TurnDeps>();
  /** Whether the holder is a suspect, and when the first of the holders started. Both outlast the turns. */
  #isExclusive = false;
  #startedMs = 0;
  /** The postponed jobs, by message id. */
  readonly #waiting = new Map<string, { readonly turn: TurnKind; readonly untilMs: number }>();

  take(message: DeliveredMessage, turn: TurnKind, worker: TurnDeps): number {
    if (this.#holders.has(message)) return 0;
    const nowMs = worker.timers.nowMs();
    this.#waiting.delete(message.id);
    this.#forgetEnded(nowMs);
    if (this.#mustWait(turn)) {
      const delayMs = Math.ceil(this.#delayMs(nowMs, worker.pacing()) * (0.5 + worker.random()));
      this.#waiting.set(message.id, { turn, untilMs: nowMs + delayMs + LATE_MS });
      return delayMs;
    }
    if (this.#holders.size === 0) this.#startedMs = nowMs;
    this.#isExclusive = turn === "exclusive";
    this.#holders.set(message, worker);
    return 0;
  }

  #forgetEnded(nowMs: number): void {
    for (const [message, worker] of this.#holders)
      if (!worker.isActive(message)) this.#holders.delete(message);
    for (const [id, { untilMs }] of this.#waiting) if (untilMs <= nowMs) this.#waiting.delete(id);
  }

  #mustWait(turn: TurnKind): boolean {
    if (turn === "exclusive") return this.#holders.size > 0;
    if (this.#isExclusive && this.#holders.size > 0) return true;
    return [...this.#waiting.values()].some((other) => other.turn === "exclusive");
  }

  /** Each redelivery counts against a rate limit, so there all waiting jobs together return only as often as one. */
  #delayMs(nowMs: number, pacing: Pacing): number {
    const ms = Math.min(DELAY_MAX_MS, Math.max(DELAY_MIN_MS, (nowMs - this.#startedMs) / 2));
    const jobs = this.#waiting.size + 1;
    return pacing === "limited"
      ? Math.min(LIMITED_DELAY_MAX_MS, jobs * ms)
      : Math.max(ms, jobs * SPACING_MS);
  }
}

/** The clients of a process share their timers, also in the simulator. */
const turnsByProcess = new WeakMap<Timers, Turns>();

/** Gives a job its turn and returns 0, or returns how long the job must be postponed. */
export function takeTurn(message: DeliveredMessage, turn: TurnKind, worker: TurnDeps): number {
  const turns = turnsByProcess.get(worker.timers) ?? new Turns();
  turnsByProcess.set(worker.timers, turns);
  return turns.take(message, turn, worker);
}
