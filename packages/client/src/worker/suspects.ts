/**
 * Lets a process run only one suspect at a time. A *suspect* is a job on its last attempt whose previous two attempts
 * ended with the loss of their worker. Jobs that crashed together return together, so the one that kills its process
 * would otherwise make dead letters of all of them.
 *
 * A suspect's turn lasts until its acknowledgement is confirmed, because the next suspect may kill the process at once.
 */
import type { Timers } from "../api/transport.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";

/**
 * The bounds of the delay of a suspect that must wait, before jitter. It is half the age of the current turn, because
 * every redelivery counts against the queue's rate limit.
 */
const DELAY_MIN_MS = 500;
const DELAY_MAX_MS = 200_000;

interface SuspectDeps {
  readonly timers: Timers;
  /** Returns a number in [0, 1). */
  random(): number;
  /** Whether the worker still runs the job or holds its lease. */
  isActive(message: DeliveredMessage): boolean;
}

interface Turn {
  readonly message: DeliveredMessage;
  readonly startedMs: number;
  readonly worker: SuspectDeps;
}

/** The latest turn of each process. The clients of a process share their timers, also in the simulator. */
const turns = new WeakMap<Timers, Turn>();

/** Gives a suspect the turn and returns 0, or returns how long it must be postponed. */
export function takeTurn(message: DeliveredMessage, worker: SuspectDeps): number {
  const nowMs = worker.timers.nowMs();
  const turn = turns.get(worker.timers);
  if (turn === undefined || turn.message === message || !turn.worker.isActive(turn.message)) {
    turns.set(worker.timers, { message, startedMs: nowMs, worker });
    return 0;
  }
  const delayMs = Math.min(DELAY_MAX_MS, Math.max(DELAY_MIN_MS, (nowMs - turn.startedMs) / 2));
  return Math.ceil(delayMs * (0.5 + worker.random()));
}
