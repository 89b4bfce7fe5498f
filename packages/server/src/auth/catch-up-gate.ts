/**
 * A node that starts does not know yet whether its cluster asks for access keys, and which. What needs to know it waits
 * until there is a leader, as the calls themselves do.
 */
import { KQueueyError } from "@kqueuey/contract";

const LOOK_EVERY_MS = 10;

export class CatchUpGate {
  readonly #hasHeard: () => boolean;
  readonly #timeoutMs: number;
  #isOver = false;
  #wait: Promise<void> | undefined;

  constructor(hasHeard: () => boolean, timeoutMs: number) {
    this.#hasHeard = hasHeard;
    this.#timeoutMs = timeoutMs;
  }

  /** Whether the node knows. */
  get isCaughtUp(): boolean {
    this.look();
    return this.#isOver;
  }

  /** For a node that nobody asks anything: it knows by itself, and the first who asks does not wait. */
  look(): void {
    this.#isOver ||= this.#hasHeard();
  }

  /** Undefined once the node knows; else settles when it does, or fails with UNAVAILABLE. */
  get pending(): Promise<void> | undefined {
    if (this.isCaughtUp) return undefined;
    this.#wait ??= this.#listen().finally(() => {
      this.#wait = undefined;
    });
    return this.#wait;
  }

  async #listen(): Promise<void> {
    const endMs = performance.now() + this.#timeoutMs;
    while (!this.#hasHeard()) {
      if (performance.now() >= endMs) throw notCaughtUpError();
      await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
    }
  }
}

export function notCaughtUpError(): KQueueyError {
  const text =
    "this node has not heard from its cluster yet, so it can't say who may come in: try again";
  return new KQueueyError("UNAVAILABLE", text);
}
