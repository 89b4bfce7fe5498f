/**
 * Tracks whether the node of an edge responds. An edge keeps running when its node is frozen, and would otherwise look
 * healthy to clients whose calls can never finish.
 *
 * The watchdog counts its checks instead of measuring the silence, so that a pause of the edge itself, or of the whole
 * machine, is not held against the node.
 */

/** The interval at which the owner calls `check`. */
export const WATCHDOG_INTERVAL_MS = 500;
/** A message proves for this long that the node responds. This limits the probes to ten per second. */
const PROOF_VALID_MS = 100;

/** Dependencies of `NodeWatchdog`. */
export interface NodeWatchdogDeps {
  monotonicMs(): number;
  /** Makes a call that the node answers at once. */
  probe(): Promise<void>;
}

/** Probes the node at every check, and whenever a client asks for a sign of life. One probe is in flight at a time. */
export class NodeWatchdog {
  readonly #deps: NodeWatchdogDeps;
  /** A connection always passes the same callbacks, so the number of connections bounds this set. */
  readonly #waiting = new Set<() => void>();
  #respondedMs = Number.NEGATIVE_INFINITY;
  #isProbing = false;
  #silentChecks = 0;

  constructor(deps: NodeWatchdogDeps) {
    this.#deps = deps;
  }

  /** Calls `run` as soon as the node is known to respond. A callback that is already waiting is called only once. */
  whenResponsive(run: () => void): void {
    if (this.#deps.monotonicMs() - this.#respondedMs < PROOF_VALID_MS) {
      run();
      return;
    }
    this.#waiting.add(run);
    this.#probe();
  }

  /** Records any message from the node. A busy node may send many before it reads a probe. */
  onMessage(): void {
    this.#silentChecks = 0;
    if (this.#waiting.size === 0) return;
    this.#respondedMs = this.#deps.monotonicMs();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const run of waiting) run();
  }

  /** Returns for how long the node has at least been silent despite a probe. */
  check(): number {
    const silentMs = this.#silentChecks * WATCHDOG_INTERVAL_MS;
    this.#silentChecks += 1;
    this.#probe();
    return silentMs;
  }

  #probe(): void {
    if (this.#isProbing) return;
    this.#isProbing = true;
    // A probe fails only if too many calls are in flight, and the next check repeats it.
    const ended = (): void => {
      this.#isProbing = false;
    };
    this.#deps.probe().then(ended, ended);
  }
}
