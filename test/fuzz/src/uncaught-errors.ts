/** Captures uncaught exceptions and unhandled rejections, so that the fuzzer can report them as failures. */
import { setImmediate as turn } from "node:timers/promises";

/** Listens for uncaught errors on the process until it is closed. */
export class UncaughtErrors {
  readonly #thrown: unknown[] = [];
  readonly #capture = (error: unknown): void => {
    this.#thrown.push(error);
  };

  constructor() {
    process.on("uncaughtException", this.#capture);
    process.on("unhandledRejection", this.#capture);
  }

  /** Throws the first captured error, if there is one. */
  rethrow(): void {
    if (this.#thrown.length === 0) return;
    const [first] = this.#thrown.splice(0);
    throw first instanceof Error ? first : new Error(String(first));
  }

  /** Lets pending callbacks run, then throws the first captured error. */
  async settle(): Promise<void> {
    await turn();
    await turn();
    this.rethrow();
  }

  close(): void {
    process.off("uncaughtException", this.#capture);
    process.off("unhandledRejection", this.#capture);
  }
}
