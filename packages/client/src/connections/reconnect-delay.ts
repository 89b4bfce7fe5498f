/**
 * Delays the reconnection of an idle worker that has lost a node with many clients. If all of them connected to every
 * other node at once, those nodes would answer neither their handshakes nor their health checks in time.
 */
import type { Transport } from "../api/transport.ts";

/** The longest delay. A poll that is about to end times out ten seconds later, and may also wait for an election. */
const DELAY_MS_MAX = 6_000;
/** How long the first node may take to accept the client, before the client tries all others. */
const FIRST_NODE_MS = 1_000;

interface ReconnectDelayDeps {
  /** Connects to a random node that has not failed. Returns false if there is none. */
  connectOne(): boolean;
  connectAll(): void;
}

/** Waits for a random time, and then connects to one node, and to all nodes if that one does not respond. */
export class ReconnectDelay {
  readonly #transport: Transport;
  readonly #deps: ReconnectDelayDeps;
  #cancelTimer: (() => void) | undefined;

  constructor(transport: Transport, deps: ReconnectDelayDeps) {
    this.#transport = transport;
    this.#deps = deps;
  }

  /** While this is true, the pool opens no connections of its own for the polls of workers. */
  get isActive(): boolean {
    return this.#cancelTimer !== undefined;
  }

  /** Starts a delay of up to `spreadMs`. */
  start(spreadMs: number): void {
    const { timers } = this.#transport;
    const delayMs = Math.min(spreadMs, DELAY_MS_MAX) * this.#transport.random();
    this.#cancelTimer ??= timers.schedule(delayMs, () => {
      this.#cancelTimer = timers.schedule(this.#deps.connectOne() ? FIRST_NODE_MS : 0, () => {
        this.#cancelTimer = undefined;
        this.#deps.connectAll();
      });
    });
  }

  cancel(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }
}
