/** The event loop of a simulated process. It runs events in order, late during a pause, and never after its end. */
import type { World } from "@kqueuey/sim";

/** What a process is doing. An ended process never runs again. */
export type ProcessState = "running" | "paused" | "ended";

/** How often a loop with waiting events checks whether its process has resumed. */
const RESUME_POLL_MS = 5;

/** Runs the timers and the input of one server, edge or application. */
export class EventLoop {
  readonly #world: World;
  readonly #state: () => ProcessState;
  readonly #held: (() => void)[] = [];

  constructor(world: World, state: () => ProcessState) {
    this.#world = world;
    this.#state = state;
  }

  get hasEnded(): boolean {
    return this.#state() === "ended";
  }

  /** Delivers an event to the process. */
  enter(run: () => void): void {
    const state = this.#state();
    if (state === "running" && this.#held.length === 0) run();
    else if (state !== "ended" && this.#held.push(run) === 1) this.#drainAfter(RESUME_POLL_MS);
  }

  /** Starts a timer, which waits for at least 1 ms as in Node.js. Returns the function that cancels it. */
  after(delayMs: number, run: () => void): () => void {
    let pending: (() => void) | undefined = run;
    this.#world.schedule(Math.max(1, Math.ceil(delayMs)), () => this.enter(() => pending?.()));
    return () => {
      pending = undefined;
    };
  }

  /** Runs a later event at the same virtual time. */
  yield(run: () => void): void {
    this.#world.schedule(0, () => this.enter(run));
  }

  #drainAfter(delayMs: number): void {
    this.#world.schedule(delayMs, () => {
      if (this.hasEnded) return;
      const run = this.#state() === "running" ? this.#held.shift() : undefined;
      if (this.#held.length > 0) this.#drainAfter(run === undefined ? RESUME_POLL_MS : 0);
      run?.();
    });
  }
}
