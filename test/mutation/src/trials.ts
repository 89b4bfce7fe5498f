/**
 * Tests one mutant at a time, cheapest check first: the fast tests that import the file, then the simulator, then the
 * slow tests. The first check that fails kills the mutant.
 */
import { apply, type Mutant } from "./mutate.ts";
import type { Imports } from "./reach.ts";
import { simulate } from "./simulation.ts";
import { PlainProcess } from "./tests/plain-process.ts";
import type { Order, TestRunner } from "./tests/test-runner.ts";
import { VitestProcess } from "./tests/vitest-process.ts";

/** The outcome of testing one mutant. */
export interface Result {
  readonly mutant: Mutant;
  /** The test or checker that killed the mutant, or undefined if it survived. */
  readonly foundBy: string | undefined;
  readonly seconds: number;
}

/** The settings of a `MutantTester`. */
export interface TrialOptions {
  readonly root: string;
  /** The number of simulation seeds for a mutant that survives the fast tests. 0 skips the simulator. */
  readonly seeds: number;
  /** The maximum number of test files per mutant. */
  readonly testsMax: number;
}

/** These tests run whole clusters and are skipped, because the simulator covers that more efficiently. */
const LEFT_OUT =
  /^packages\/(sim\/(?!test\/(node-storage|wal))|server\/src\/(transport|http)\/|client\/|cli\/)/;
/** Tests that take longer than this run after the simulator. */
const QUICK_MS = 5_000;

/** Caches what is known about each test file across mutants. */
export class KnownTests {
  /** Whether a test passes on the unmutated code, by runner and test. Only then does its failure kill a mutant. */
  readonly sound: Map<string, boolean> = new Map();
  /** The duration of each test's most recent run. */
  readonly tookMs: Map<string, number> = new Map();
}

/** The collaborators that parallel `MutantTester` instances share. */
export interface TrialParts {
  readonly imports: Imports;
  readonly read: (file: string) => string;
  readonly tests: KnownTests;
}

/** Runs tests and simulations against mutants. */
export class Trials {
  readonly #options: TrialOptions;
  readonly #parts: TrialParts;
  /** The runners, fastest first. A test that one runner cannot run falls through to the next. */
  readonly #runners: readonly TestRunner[];

  constructor(options: TrialOptions, parts: TrialParts) {
    this.#options = options;
    this.#parts = parts;
    this.#runners = [new PlainProcess(options.root), new VitestProcess(options.root)];
  }

  async try(mutant: Mutant): Promise<Result> {
    const began = performance.now();
    const tests = this.#parts.imports.testsOf(mutant.file).filter((test) => !LEFT_OUT.test(test));
    const asked = tests.slice(0, this.#options.testsMax);
    const quick = asked.filter((test) => this.#isQuick(test));
    const slow = asked.filter((test) => !quick.includes(test));
    const foundBy =
      (await this.#byTests(mutant, quick)) ??
      (await this.#bySimulation(mutant)) ??
      (await this.#byTests(mutant, slow));
    return { mutant, foundBy, seconds: Math.round((performance.now() - began) / 100) / 10 };
  }

  async stop(): Promise<void> {
    for (const runner of this.#runners) await runner.stop();
  }

  #isQuick(test: string): boolean {
    return (
      (this.#parts.tests.tookMs.get(test) ?? (test.endsWith(".property.test.ts") ? QUICK_MS : 0)) <
      QUICK_MS
    );
  }

  async #byTests(mutant: Mutant, tests: readonly string[]): Promise<string | undefined> {
    const source = apply(this.#parts.read(mutant.file), mutant);
    for (const test of tests) {
      const began = performance.now();
      const foundBy = await this.#byTest({ file: mutant.file, source, test });
      this.#parts.tests.tookMs.set(test, performance.now() - began);
      if (foundBy !== undefined) return foundBy;
    }
    return undefined;
  }

  async #byTest(order: Order): Promise<string | undefined> {
    const { test } = order;
    for (const runner of this.#runners) {
      if (this.#parts.tests.sound.get(`${runner.name} ${test}`) === false) continue;
      const answer = await runner.run(order);
      if (answer?.failed === false) return undefined;
      if (await this.#isSound(runner, test)) return answer === undefined ? `${test} (hangs)` : test;
    }
    return undefined;
  }

  async #isSound(runner: TestRunner, test: string): Promise<boolean> {
    const key = `${runner.name} ${test}`;
    const known = this.#parts.tests.sound.get(key);
    if (known !== undefined) return known;
    const isSound = (await runner.run({ file: undefined, source: "", test }))?.failed === false;
    this.#parts.tests.sound.set(key, isSound);
    return isSound;
  }

  async #bySimulation(mutant: Mutant): Promise<string | undefined> {
    const { seeds } = this.#options;
    if (seeds === 0) return undefined;
    const source = this.#parts.read(mutant.file);
    return simulate({ file: mutant.file, source, changed: apply(source, mutant) }, seeds);
  }
}
