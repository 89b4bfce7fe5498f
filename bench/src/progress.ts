/** Prints which trial of a benchmark run is in progress, and how long the run has taken. */

/** Numbers the steps of a run. The elapsed time starts when the object is created. */
export class Progress {
  readonly #steps: number;
  readonly #startedMs = performance.now();
  #step = 0;

  constructor(steps: number) {
    this.#steps = steps;
  }

  get elapsed(): string {
    return formatDuration((performance.now() - this.#startedMs) / 1_000);
  }

  /** Announces the next step. */
  next(description: string): void {
    this.#step += 1;
    console.log(`  [step ${this.#step} of ${this.#steps}, ${this.elapsed}] ${description}`);
  }
}

/** Formats a duration as "4 min 05 s" or, from an hour, as "2 h 30 min". */
export function formatDuration(seconds: number): string {
  const minutes = Math.floor(seconds / 60);
  const twoDigits = (value: number): string => String(Math.floor(value % 60)).padStart(2, "0");
  if (minutes < 60) return `${minutes} min ${twoDigits(seconds)} s`;
  return `${Math.floor(minutes / 60)} h ${twoDigits(minutes)} min`;
}
