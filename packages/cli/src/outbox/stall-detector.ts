/**
 * Decides whether the relay is *stalled*: its polls fail or hang, or the next row of a target stays the same. Progress
 * is read from the table, so the detector covers every cause, and counts the work of other relays too.
 */
import { isRefusalByTarget } from "./batch-attempt.ts";
import type { PolledTarget } from "./batch-store.ts";

/** This is longer than a send's default timeout and a takeover of its batch together. */
export const STALL_MS = 15_000;
const TRACKED_TARGETS_MAX = 100_000;

/** What the polls have found in one pass through all targets. */
interface Sweep {
  readonly nextRows: Map<string, { readonly id: string; readonly sinceMs: number }>;
  stall?: string;
}

/** Follows the polls of one relay. */
export class StallDetector {
  readonly #nowMs: () => number;
  #previous: Sweep = { nextRows: new Map() };
  #current: Sweep = { nextRows: new Map() };
  /** The start of the poll in progress, if there is one. */
  #pollStartedMs: number | undefined;
  #pollError: string | undefined;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Why the relay is stalled, or undefined if it is not. */
  get reason(): string | undefined {
    if (this.#pollStartedMs !== undefined && this.#nowMs() - this.#pollStartedMs >= STALL_MS)
      return `PostgreSQL has not responded for ${STALL_MS / 1_000} seconds`;
    return this.#pollError ?? this.#current.stall ?? this.#previous.stall;
  }

  pollStarted(): void {
    this.#pollStartedMs = this.#nowMs();
  }

  pollFailed(error: string): void {
    this.#pollStartedMs = undefined;
    this.#pollError = error;
  }

  /** Records a poll's result. `endsSweep` is false if further targets follow in the next poll. */
  pollSucceeded(targets: readonly PolledTarget[], endsSweep: boolean): void {
    this.#pollStartedMs = undefined;
    this.#pollError = undefined;
    const nowMs = this.#nowMs();
    const { nextRows } = this.#current;
    for (const { target, nextId, error } of targets) {
      // A full or missing queue is reported as a failing target, and says nothing about the relay's health.
      if (nextId === null || (error !== null && isRefusalByTarget(error))) continue;
      const earlier = this.#previous.nextRows.get(target);
      const next = earlier?.id === nextId ? earlier : { id: nextId, sinceMs: nowMs };
      if (nextRows.size < TRACKED_TARGETS_MAX) nextRows.set(target, next);
      if (nowMs - next.sinceMs < STALL_MS) continue;
      const cause =
        error ?? "check the log output, and look for a transaction that locks the outbox";
      this.#current.stall ??= `${target} makes no progress at row ${nextId}: ${cause}`;
    }
    if (!endsSweep) return;
    this.#previous = this.#current;
    this.#current = { nextRows: new Map() };
  }
}
