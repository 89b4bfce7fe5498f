/**
 * Detects that a node has stopped responding while calls wait for it, in about the time that its peers need to elect
 * another leader. The result is only a suspicion: the pool leaves the node if another node responds, and otherwise the
 * connection stays open until its own, much longer ping timeout.
 *
 * The detector counts its checks instead of measuring time. The event loop reads the socket between two checks, so a
 * blocked event loop in this process is never held against the node.
 */
import type { Timers } from "../api/transport.ts";

const CHECK_INTERVAL_MS = 250;
/** The node is pinged after this many checks without a received byte. */
const PING_AFTER_CHECKS = 2;
/** The node is suspected if it does not respond to the ping within this time, or within two round trips if longer. */
const PONG_MS_MIN = 750;

/** What a {@link SilenceDetector} needs from its connection. */
export interface SilenceDetectorDeps {
  readonly timers: Timers;
  /** Returns true while the node owes a response and the client knows another node. */
  isNeeded(): boolean;
  /** Returns a number that increases whenever the node sends anything, even a part of a frame. */
  progress(): number;
  ping(): void;
  /** Called at every check for as long as the node is suspected. */
  suspected(): void;
}

/** Watches one connection. It holds no timer while it is not needed. */
export class SilenceDetector {
  readonly #deps: SilenceDetectorDeps;
  #cancelTimer: (() => void) | undefined;
  #progress = 0;
  #silentChecks = 0;
  #lastSampleMs = Number.POSITIVE_INFINITY;
  /** The lower of the last two samples, because a pause of either process inflates a single sample. */
  #roundTripMs = 0;

  constructor(deps: SilenceDetectorDeps) {
    this.#deps = deps;
  }

  /** Whether the response to the ping is overdue, and the node has sent nothing else either. */
  get isSuspected(): boolean {
    const waitedMs = (this.#silentChecks - PING_AFTER_CHECKS) * CHECK_INTERVAL_MS;
    const isOverdue = waitedMs >= Math.max(PONG_MS_MIN, 2 * this.#roundTripMs);
    return isOverdue && this.#deps.progress() === this.#progress;
  }

  recordRoundTrip(sampleMs: number): void {
    this.#roundTripMs = Math.min(sampleMs, this.#lastSampleMs);
    this.#lastSampleMs = sampleMs;
  }

  /** Starts the checks, unless they are running or are not needed. */
  start(): void {
    if (this.#cancelTimer !== undefined || !this.#isNeededNow()) return;
    this.#progress = this.#deps.progress();
    this.#cancelTimer = this.#deps.timers.schedule(CHECK_INTERVAL_MS, this.#check);
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#silentChecks = 0;
  }

  /** Stops the checks now if the next one would only do that, which saves the process a wake-up. */
  stopIfUnneeded(): void {
    if (this.#cancelTimer !== undefined && !this.#deps.isNeeded()) this.stop();
  }

  #isNeededNow(): boolean {
    return this.#deps.isNeeded() && this.#deps.timers.postpone?.(this.#resume) !== true;
  }

  readonly #resume = (): void => this.start();

  readonly #check = (): void => {
    const deps = this.#deps;
    if (!this.#isNeededNow()) {
      this.stop();
      return;
    }
    const progress = deps.progress();
    this.#silentChecks = progress === this.#progress ? this.#silentChecks + 1 : 0;
    this.#progress = progress;
    this.#cancelTimer = deps.timers.schedule(CHECK_INTERVAL_MS, this.#check);
    if (this.#silentChecks === PING_AFTER_CHECKS) deps.ping();
    else if (this.isSuspected) deps.suspected();
  };
}
