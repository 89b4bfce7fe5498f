/**
 * Orders the operations that share a key, and no others. Each operation takes a *turn*, whose predecessors are the
 * latest earlier turns for each of its keys. A turn is complete only when it has ended and its predecessors are
 * complete, so an operation that fails early does not let later ones overtake earlier ones.
 */

/** The position of one operation. Its owner must call `end`. A turn for which nothing waits creates no promise. */
export class Turn {
  /** Later turns have higher numbers. */
  readonly number: number;
  readonly #keys: readonly string[];
  readonly #latest: Map<string, Turn>;
  /** The predecessors that are not complete yet. */
  readonly #predecessors: Turn[] = [];
  readonly #successors: Turn[] = [];
  #ready: Promise<void> | undefined;
  #onReady: (() => void) | undefined;
  #hasEnded = false;

  /** `latest` has the latest turn of each key until that turn is complete. */
  constructor(number: number, keys: readonly string[], latest: Map<string, Turn>) {
    this.number = number;
    this.#keys = keys;
    this.#latest = latest;
    for (const key of keys) {
      const predecessor = latest.get(key);
      latest.set(key, this);
      if (predecessor === undefined || predecessor === this) continue;
      if (predecessor.#successors.at(-1) === this) continue;
      this.#predecessors.push(predecessor);
      predecessor.#successors.push(this);
    }
  }

  /** Resolves when all predecessors are complete. */
  get ready(): Promise<void> {
    this.#ready ??= new Promise((resolve) => {
      if (this.#predecessors.length === 0) resolve();
      else this.#onReady = resolve;
    });
    return this.#ready;
  }

  /** Whether a predecessor is incomplete, apart from the turns whose order the caller ensures in another way. */
  mustWait(except?: ReadonlySet<Turn>): boolean {
    return this.#predecessors.some((each) => except?.has(each) !== true);
  }

  /** Ends the turn. Further calls have no effect. */
  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    if (this.#predecessors.length === 0) this.#handOver();
    else void this.ready.then(() => this.#handOver());
  }

  #handOver(): void {
    for (const key of this.#keys) if (this.#latest.get(key) === this) this.#latest.delete(key);
    for (const next of this.#successors) {
      next.#predecessors.splice(next.#predecessors.indexOf(this), 1);
      if (next.#predecessors.length === 0) next.#onReady?.();
    }
    this.#successors.length = 0;
  }
}

/** Hands out turns. */
export class Turns {
  readonly #latest = new Map<string, Turn>();
  #count = 0;

  /** Returns undefined for an operation without keys, which never waits. */
  take(keys: readonly string[]): Turn | undefined {
    if (keys.length === 0) return undefined;
    this.#count += 1;
    return new Turn(this.#count, keys, this.#latest);
  }
}
