/** Rate limiting for the background work of all groups on a node: checkpoints, compaction and snapshots. */

/**
 * A token bucket that limits background I/O in bytes per second. Spending more than is available lengthens the next
 * wait.
 */
export class Pacer {
  readonly #bytesPerSecond: number;
  #available: number;
  #atMs: number | undefined;

  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#available = this.#burst;
  }

  /** The bucket holds a tenth of a second's worth of bytes. */
  get #burst(): number {
    return this.#bytesPerSecond / 10;
  }

  tick(nowMs: number): void {
    const passed = this.#atMs === undefined ? 0 : Math.max(0, nowMs - this.#atMs);
    this.#atMs = nowMs;
    const earned = (this.#bytesPerSecond * passed) / 1000;
    this.#available = Math.min(this.#burst, this.#available + earned);
  }

  /** Whether work may be done now. */
  get open(): boolean {
    return this.#available > 0;
  }

  spend(bytes: number): void {
    this.#available -= bytes;
  }
}
