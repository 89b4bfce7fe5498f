/** Tracks the calls that no batcher holds from their start to their end, so that a closing client can wait for them. */

/** The pending calls of one queue. */
export class PendingCalls {
  readonly #calls = new Set<Promise<unknown>>();

  /** Tracks a call until it has settled, and returns it. */
  add<Result>(call: Promise<Result>): Promise<Result> {
    const end = (): void => void this.#calls.delete(call);
    this.#calls.add(call);
    call.then(end, end);
    return call;
  }

  /** Resolves when the calls that are pending now have settled. */
  idle(): Promise<unknown> {
    return Promise.allSettled(this.#calls);
  }
}
