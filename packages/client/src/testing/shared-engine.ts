/**
 * The engine behind the nodes of `createTestCluster`: a single-node in-memory cluster that holds all queues.
 *
 * The engine has its own virtual clock, which follows the clients' clock. `catchUp` advances it to the clients' time.
 * That happens before every incoming frame, so that a request sees the current time, and also as time passes, so that
 * long polls end.
 */
import { MemoryCluster, MemoryEndpoints } from "@kqueuey/server/testing";
import type { SocketEvents, StreamSocket, Timers } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import { failedSocket, warnOfServerFault } from "./memory-transport.ts";

/** The shortest step by which the engine catches up. Shorter steps would only make tests slower. */
const STEP_MIN_MS = 1_000;

/** Runs the production engine and its stream endpoint on the clock of `timers`. */
export class SharedEngine {
  readonly #timers: Timers;
  readonly #cluster = new MemoryCluster({ startMs: Date.now() });
  readonly #endpoints = new MemoryEndpoints(this.#cluster, {
    faults: { lostResponses: 0, lateFrames: 0, deadLeaders: 0 },
    seed: 0,
    onEvent: noop,
    onCall: noop,
    onFault: warnOfServerFault,
  });
  /** The offset of the engine's clock from the clients' clock. */
  readonly #offsetMs: number;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#offsetMs = this.#cluster.time.nowMs - timers.nowMs();
  }

  /** Opens a stream connection to the engine. */
  connect(events: SocketEvents): StreamSocket {
    return this.#endpoints.connect(1, events) ?? failedSocket(events, "connection refused");
  }

  /** Returns how often `catchUp` should be called while the clock advances by `ms`. */
  stepFor(ms: number): number {
    return this.#cluster.stepFor(ms);
  }

  /** Advances the engine to the clients' current time. */
  catchUp(): void {
    const { time } = this.#cluster;
    const untilMs = Math.floor(this.#timers.nowMs() + this.#offsetMs);
    const stepMs = Math.max(STEP_MIN_MS, this.stepFor(untilMs - time.nowMs));
    while (time.nowMs < untilMs) this.#cluster.step(untilMs, stepMs);
  }
}
