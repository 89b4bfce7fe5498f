/**
 * Runs a fuzzing campaign against one target: first the target's samples, then mutations of them, until the budget is
 * spent or a property is violated. A failing input is minimised in fresh sessions, so that it can be replayed on its
 * own.
 */
import { Prng } from "@kqueuey/base";
import { Coverage } from "./coverage.ts";
import { describeGrowth, retainedBytes } from "./memory.ts";
import { minimise } from "./minimise.ts";
import { Mutator } from "./mutate.ts";
import { PropertyViolation, type Session, type Target } from "./target.ts";
import { UncaughtErrors } from "./uncaught-errors.ts";
import type { Watchdog } from "./watchdog.ts";

/** The limits of one campaign. It ends when either limit is reached. */
export interface Budget {
  readonly inputs: number;
  readonly seconds: number;
  /** Whether inputs that reach new code are added to the corpus. This is slower per input but explores much further. */
  readonly guided: boolean;
}

/** A property violation, with the original and the minimised input that cause it. */
export interface Failure {
  readonly error: Error;
  readonly input: Uint8Array;
  readonly minimised: Uint8Array;
}

/** The result and statistics of one campaign. */
export interface Outcome {
  readonly inputs: number;
  readonly tookMs: number;
  /** The number of coverage features reached in product code. It is 0 when coverage guidance is off. */
  readonly features: number;
  readonly corpus: number;
  readonly failure: Failure | undefined;
}

const CORPUS_BYTES_MAX: number = 8 * 1_048_576;
const MINIMISE_MS = 30_000;
/** Coverage is collected during the first part of each period. For the rest, inputs run at full speed. */
const GUIDED_MS = { of: 1_000, outOf: 3_000 } as const;

/** Fuzzes `target` until the budget is spent or an input fails. The seed determines the generated inputs. */
export async function runCampaign(
  target: Target,
  seed: number,
  deps: { readonly budget: Budget; readonly watchdog: Watchdog },
): Promise<Outcome> {
  const run = new Campaign(target, seed, deps);
  try {
    return await run.run();
  } finally {
    run.close();
  }
}

/** Runs one input in a fresh session and returns the error that it caused, if any. */
export async function replay(
  target: Target,
  seed: number,
  input: Uint8Array,
): Promise<Error | undefined> {
  const uncaught = new UncaughtErrors();
  try {
    const session = await target.open(new Prng(seed));
    const error = await attempt(async () => {
      await session.run(input.slice());
      await uncaught.settle();
    });
    const closeError = await attempt(async () => session.close?.());
    return error ?? closeError;
  } finally {
    uncaught.close();
  }
}

class Campaign {
  readonly #target: Target;
  readonly #seed: number;
  readonly #budget: Budget;
  readonly #watchdog: Watchdog;
  readonly #random: Prng;
  readonly #mutator: Mutator;
  readonly #uncaught = new UncaughtErrors();
  readonly #coverage: Coverage | undefined;
  readonly #corpus: Uint8Array[] = [];
  #corpusBytes = 0;
  #inputs = 0;
  #features = 0;

  constructor(
    target: Target,
    seed: number,
    deps: { readonly budget: Budget; readonly watchdog: Watchdog },
  ) {
    this.#target = target;
    this.#seed = seed;
    this.#budget = deps.budget;
    this.#watchdog = deps.watchdog;
    this.#random = new Prng(seed);
    this.#mutator = new Mutator(this.#random.fork(), () => this.#corpus);
    this.#coverage = deps.budget.guided ? new Coverage() : undefined;
  }

  async run(): Promise<Outcome> {
    const startedMs = performance.now();
    const session = await this.#target.open(new Prng(this.#seed));
    for (const sample of session.samples) this.#addToCorpus(sample);
    const failure = await this.#feed(session, startedMs + this.#budget.seconds * 1_000);
    const closeError = await attempt(async () => session.close?.());
    const finalFailure =
      failure ?? (closeError === undefined ? undefined : unreplayable(closeError));
    return {
      inputs: this.#inputs,
      tookMs: performance.now() - startedMs,
      features: this.#features,
      corpus: this.#corpus.length,
      failure: finalFailure,
    };
  }

  close(): void {
    this.#uncaught.close();
    this.#coverage?.close();
  }

  /** Runs the samples and then mutated inputs, and returns the first failure. */
  async #feed(session: Session, endMs: number): Promise<Failure | undefined> {
    for (const sample of session.samples) {
      this.#coverage?.start();
      const error = await this.#runInput(session, sample);
      if (error !== undefined) return await this.#minimiseFailure(error, sample);
    }
    let baseline: { readonly retained: number; readonly corpusBytes: number } | undefined;
    const warmMs = performance.now() + (endMs - performance.now()) / 5;
    while (this.#inputs < this.#budget.inputs && performance.now() < endMs) {
      const warm = this.#inputs >= this.#budget.inputs / 5 || performance.now() >= warmMs;
      if (baseline === undefined && warm) {
        baseline = { retained: retainedBytes(), corpusBytes: this.#corpusBytes };
      }
      this.#switchCoverage();
      const parent = this.#random.pick(this.#corpus);
      const input = session.mutate?.(parent, this.#mutator) ?? this.#mutator.bytes(parent);
      const error = await this.#runInput(session, input);
      if (error !== undefined) return await this.#minimiseFailure(error, input);
    }
    if (baseline === undefined) return undefined;
    const fuzzerBytes = this.#corpusBytes - baseline.corpusBytes + this.#features * 200;
    const growth = describeGrowth(baseline.retained, fuzzerBytes);
    return growth === undefined ? undefined : unreplayable(new PropertyViolation(growth));
  }

  async #runInput(session: Session, input: Uint8Array): Promise<Error | undefined> {
    this.#inputs += 1;
    this.#watchdog.begin(input);
    let error: Error | undefined;
    try {
      const running = session.run(input.slice());
      // Most targets are synchronous, and awaiting them would cost a microtask per input.
      if (running !== undefined) await running;
      this.#uncaught.rethrow();
    } catch (thrown) {
      error = toError(thrown);
    }
    this.#watchdog.end();
    // Yield to the event loop periodically. Otherwise errors thrown outside `run` would never be delivered.
    if (this.#inputs % 1_000 === 0) error ??= await attempt(() => this.#uncaught.settle());
    if (error === undefined && this.#coverage?.counting === true) this.#keepIfNewCoverage(input);
    return error;
  }

  #switchCoverage(): void {
    if (performance.now() % GUIDED_MS.outOf < GUIDED_MS.of) this.#coverage?.start();
    else this.#coverage?.stop();
  }

  #keepIfNewCoverage(input: Uint8Array): void {
    const found = this.#coverage?.take() ?? 0;
    this.#features += found;
    if (found > 0) this.#addToCorpus(input);
  }

  #addToCorpus(input: Uint8Array): void {
    this.#corpus.push(input);
    this.#corpusBytes += input.length;
    while (this.#corpusBytes > CORPUS_BYTES_MAX && this.#corpus.length > 1) {
      const [dropped] = this.#corpus.splice(this.#random.between(0, this.#corpus.length - 2), 1);
      this.#corpusBytes -= dropped?.length ?? 0;
    }
  }

  async #minimiseFailure(error: Error, input: Uint8Array): Promise<Failure> {
    const kind = failureSignature(error);
    const endMs = performance.now() + MINIMISE_MS;
    const minimised = await minimise(input, async (candidate) => {
      if (performance.now() > endMs) return false;
      const found = await replay(this.#target, this.#seed, candidate);
      return found !== undefined && failureSignature(found) === kind;
    });
    return { error, input, minimised };
  }
}

function unreplayable(error: Error): Failure {
  return { error, input: new Uint8Array(0), minimised: new Uint8Array(0) };
}

async function attempt(work: () => void | Promise<void>): Promise<Error | undefined> {
  try {
    await work();
    return undefined;
  } catch (thrown) {
    return toError(thrown);
  }
}

function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Identifies a failure by its message without the numbers, so that a smaller input counts as the same bug. */
function failureSignature(error: Error): string {
  return `${error.name}: ${error.message.split("\n", 1).join("").replace(/\d+/g, "#").slice(0, 120)}`;
}
