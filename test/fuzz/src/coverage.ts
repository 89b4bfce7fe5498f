/**
 * Collects V8's block coverage for each input, which guides the fuzzer. An input that reaches a new block, or runs a
 * block far more often than before, is added to the corpus and mutated further.
 */
import { type Profiler, Session } from "node:inspector";

/** Tracks which blocks of product code have run, through the V8 inspector. */
export class Coverage {
  readonly #session = new Session();
  readonly #seen = new Set<string>();
  #counting = false;

  constructor() {
    this.#session.connect();
    this.#session.post("Profiler.enable");
  }

  /** Starts collecting. Code runs several times slower while this is on, and each `take` costs about a millisecond. */
  start(): void {
    if (this.#counting) return;
    this.#counting = true;
    this.#session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  }

  stop(): void {
    if (!this.#counting) return;
    this.#counting = false;
    this.#session.post("Profiler.stopPreciseCoverage");
  }

  get counting(): boolean {
    return this.#counting;
  }

  /** Returns the number of new features since the last call. A feature is a block and the log2 of its hit count. */
  take(): number {
    const before = this.#seen.size;
    for (const script of this.#counts()) {
      if (!/\/packages\/[^/]+\/src\//.test(script.url)) continue;
      for (const { ranges } of script.functions) {
        for (const { startOffset, endOffset, count } of ranges) {
          if (count === 0) continue;
          const magnitude = Math.min(8, Math.floor(Math.log2(count)));
          this.#seen.add(`${script.scriptId}:${startOffset}:${endOffset}:${magnitude}`);
        }
      }
    }
    return this.#seen.size - before;
  }

  close(): void {
    this.#session.disconnect();
  }

  /** The inspector session is on this thread, so the callback runs before `post` returns. */
  #counts(): readonly Profiler.ScriptCoverage[] {
    let counts: readonly Profiler.ScriptCoverage[] = [];
    this.#session.post("Profiler.takePreciseCoverage", (error, taken) => {
      if (error === null) counts = taken.result;
    });
    return counts;
  }
}
