/** A latency histogram with fixed buckets. Recording a value is a short linear search and allocates nothing. */
const BOUNDS_MS = [
  0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 20_000,
];

/** The contents of a histogram as plain data. */
export interface HistogramCounts {
  readonly counts: readonly number[];
  readonly sumMs: number;
}

/** Counts durations per bucket. */
export class Histogram {
  /** One count per bound, plus one for longer durations. */
  readonly #counts = new Float64Array(BOUNDS_MS.length + 1);
  #sumMs = 0;

  observe(ms: number): void {
    let at = 0;
    while (at < BOUNDS_MS.length && ms > (BOUNDS_MS[at] ?? 0)) at += 1;
    this.#counts[at] = (this.#counts[at] ?? 0) + 1;
    this.#sumMs += ms;
  }

  /** Returns the contents and empties the histogram. Returns undefined if it is empty. */
  take(): HistogramCounts | undefined {
    if (this.isEmpty) return undefined;
    const taken = { counts: [...this.#counts], sumMs: this.#sumMs };
    this.#counts.fill(0);
    this.#sumMs = 0;
    return taken;
  }

  /** Adds the contents of another histogram. */
  add({ counts, sumMs }: HistogramCounts): void {
    for (const [at, count] of counts.entries()) this.#counts[at] = (this.#counts[at] ?? 0) + count;
    this.#sumMs += sumMs;
  }

  /** Returns a histogram with the current contents. */
  copy(): Histogram {
    const copy = new Histogram();
    copy.#counts.set(this.#counts);
    copy.#sumMs = this.#sumMs;
    return copy;
  }

  /** Counts the durations in the buckets whose upper bound exceeds `ms`. It is exact if `ms` is a bound. */
  countAbove(ms: number): number {
    const isAbove = (at: number): boolean => (BOUNDS_MS[at] ?? Number.POSITIVE_INFINITY) > ms;
    return this.#counts.reduce((sum, count, at) => (isAbove(at) ? sum + count : sum), 0);
  }

  get sumSeconds(): number {
    return this.#sumMs / 1_000;
  }

  get isEmpty(): boolean {
    return this.#counts.every((count) => count === 0);
  }

  /** Yields each upper bound in seconds with its cumulative count. The last one, +Inf, counts all values. */
  *buckets(): Iterable<{ readonly upTo: string; readonly count: number }> {
    let count = 0;
    for (const [at, each] of this.#counts.entries()) {
      count += each;
      const bound = BOUNDS_MS[at];
      yield { upTo: bound === undefined ? "+Inf" : String(bound / 1_000), count };
    }
  }
}
