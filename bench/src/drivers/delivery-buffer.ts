/** Adapts clients that push messages to the pull-based `Driver.receive`. */
export class DeliveryBuffer<T> {
  #items: T[] = [];
  #wake: (() => void) | undefined;

  push(item: T): void {
    this.#items.push(item);
    this.#wake?.();
  }

  /** Returns at most `max` items. If the buffer is empty, waits up to `waitMs` for the first one. */
  async take(max: number, waitMs: number): Promise<T[]> {
    if (this.#items.length === 0) await this.#waitForItem(waitMs);
    if (this.#items.length <= max) {
      const all = this.#items;
      this.#items = [];
      return all;
    }
    return this.#items.splice(0, max);
  }

  #waitForItem(waitMs: number): Promise<void> {
    const previousWake = this.#wake;
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, waitMs);
      this.#wake = () => {
        clearTimeout(timer);
        this.#wake = undefined;
        previousWake?.();
        resolve();
      };
    });
  }
}
