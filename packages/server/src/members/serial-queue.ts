/** Serialises asynchronous operations whose checks must not interleave. */

/** Runs tasks one at a time, in order, whether or not the previous one failed. */
export class SerialQueue {
  #last: Promise<unknown> = Promise.resolve();

  run<T>(task: () => Promise<T>): Promise<T> {
    const done = this.#last.then(task);
    this.#last = done.catch(() => undefined);
    return done;
  }
}
