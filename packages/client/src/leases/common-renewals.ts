/**
 * Chooses the times at which a worker renews the leases of long jobs. A *mark* is a moment when the Unix time is a
 * multiple of `MARK_EVERY_MS`. If all workers renew at the marks, their calls share a few log entries and fsyncs, and
 * the nodes are idle in between.
 *
 * A renewal is only ever postponed, and never beyond `INTERVAL_MS_MAX`, so a wrong wall clock can only cost that gain.
 * A renewal that is too far from the next mark keeps its time, and one of the next two then comes close enough.
 *
 * A large fleet must not renew in one burst. Each worker therefore shifts its marks by a random part of the spread that
 * the nodes state. A worker whose renewal was late shifts them by a random part of the whole interval for a while.
 */
import type { Timers } from "../api/transport.ts";
import { wallMsOf } from "../producer/due-time.ts";

const MARK_EVERY_MS = 5_500;
/** The longest time between two renewals, whose responses must report a cancellation within about six seconds. */
const INTERVAL_MS_MAX = 5_600;
/**
 * The renewal thread of a blocked process takes over after six seconds, which is this long after a postponed renewal.
 * A renewal that is confirmed later shows that the process or the cluster is slow, and the next one is not postponed.
 */
const LATE_MS = 400;
/** After a late renewal, a worker avoids the common marks for a random time of up to this length. */
const AVOID_MS_MAX = 120_000;

/** The collaborators of `CommonRenewals`. */
export interface CommonRenewalsDeps {
  readonly timers: Timers;
  /** Returns a number in [0, 1). */
  random(): number;
  /** The time over which the nodes ask their clients to spread their calls. It is 0 unless the fleet is large. */
  spreadMs(): number;
}

/** Aligns the renewals of one worker with those of the others. */
export class CommonRenewals {
  readonly #deps: CommonRenewalsDeps;
  /** This worker's position within a spread, in [0, 1). */
  #position: number | undefined;
  #avoidsUntilMs = Number.NEGATIVE_INFINITY;

  constructor(deps: CommonRenewalsDeps) {
    this.#deps = deps;
  }

  /** Returns the time for a renewal that is due at `dueMs`, when the one planned for `previousMs` is confirmed. */
  plan(dueMs: number, previousMs: number): number {
    const { timers, random } = this.#deps;
    const nowMs = timers.nowMs();
    if (nowMs - previousMs > LATE_MS) {
      this.#avoidsUntilMs = nowMs + random() * AVOID_MS_MAX;
      return dueMs;
    }
    const spreadMs = nowMs < this.#avoidsUntilMs ? MARK_EVERY_MS : this.#deps.spreadMs();
    this.#position ??= random();
    const shiftMs = this.#position * Math.min(spreadMs, MARK_EVERY_MS);
    const wallMs = wallMsOf(timers) + (dueMs - nowMs) - shiftMs;
    const waitMs = Math.ceil(wallMs / MARK_EVERY_MS) * MARK_EVERY_MS - wallMs;
    return dueMs + waitMs - previousMs <= INTERVAL_MS_MAX ? dueMs + waitMs : dueMs;
  }
}
