/**
 * Orders the operations that share a key, and no others. Each operation takes a *turn*, whose predecessors are the
 * latest earlier turns for each of its keys. A turn is over only once its predecessors are, so an operation that gives
 * up early does not let later ones overtake earlier ones.
 */
import { noop } from "./noop.ts";

/** The position of one operation. Its owner must call `end`. */
export class Turn {
  /** Later turns have higher numbers. */
  readonly number: number;
  /** Resolves when all predecessors are over. */
  readonly ready: Promise<unknown>;
  /** Ends the turn. Further calls have no effect. */
  end: () => void = noop;
  readonly #over: Promise<void>;
  #predecessors: readonly Turn[];
  #isOver = false;

  constructor(number: number, predecessors: readonly Turn[], onOver: () => void) {
    this.number = number;
    this.#predecessors = predecessors;
    this.ready = Promise.all(predecessors.map((each) => each.#over));
    this.#over = new Promise<unknown>((resolve) => {
      this.end = () => resolve(this.ready);
    }).then(() => {
      this.#isOver = true;
      // A busy key would otherwise keep all of its turns in memory.
      this.#predecessors = [];
      onOver();
    });
  }

  /** Whether a predecessor is not over yet, apart from the turns whose order the caller ensures in another way. */
  mustWait(except?: ReadonlySet<Turn>): boolean {
    return this.#predecessors.some((each) => !each.#isOver && except?.has(each) !== true);
  }
}

/** Hands out turns. It keeps only the keys of turns that are not over. */
export class Turns {
  readonly #latest = new Map<string, Turn>();
  #count = 0;

  /** Returns undefined for an operation without keys, which never waits. */
  take(keys: readonly string[]): Turn | undefined {
    if (keys.length === 0) return undefined;
    const predecessors = keys
      .map((key) => this.#latest.get(key))
      .filter((each) => each !== undefined);
    this.#count += 1;
    const turn = new Turn(this.#count, predecessors, () => {
      for (const key of keys) if (this.#latest.get(key) === turn) this.#latest.delete(key);
    });
    for (const key of keys) this.#latest.set(key, turn);
    return turn;
  }
}
