/**
 * Tests one mutant at a time, cheapest check first: the fast tests that import the file, then the simulator, then the
 * slow tests. The first check that fails kills the mutant.
 */

import type { ImportGraph } from "./import-graph.ts";
import { applyMutant, type Mutant } from "./mutate.ts";
import { PlainProcess } from "./runners/plain-process.ts";
import type { TestRequest, TestRunner } from "./runners/test-runner.ts";
import { VitestProcess } from "./runners/vitest-process.ts";
import { simulate } from "./simulation.ts";

/** The outcome of testing one mutant. */
export interface Result {
  readonly mutant: Mutant;
  /** The test or checker that killed the mutant, or undefined if it survived. */
  readonly foundBy: string | undefined;
  readonly seconds: number;
}

/** The settings of a `MutantTester`. */
export interface MutantTesterOptions {
  readonly root: string;
  /** The number of simulation seeds for a mutant that survives the fast tests. 0 skips the simulator. */
  readonly seeds: number;
  /** The maximum number of test files per mutant. */
  readonly testsMax: number;
}

/** These tests run whole clusters and are skipped, because the simulator covers that more efficiently. */
const SKIPPED_TESTS =
  /^packages\/(sim\/(?!test\/(node-storage|wal))|server\/src\/(transport|http)\/|client\/|cli\/)/;
/** Tests that take longer than this run after the simulator. */
const QUICK_MS = 5_000;

/** Caches what is known about each test file across mutants. */
export class TestCache {
  /** Whether a test passes on the unmutated code, by runner and test. Only then does its failure kill a mutant. */
  readonly passesUnmutated: Map<string, boolean> = new Map();
  /** The duration of each test's most recent run. */
  readonly tookMs: Map<string, number> = new Map();
}

/** The collaborators that parallel `MutantTester` instances share. */
export interface MutantTesterDeps {
  readonly imports: ImportGraph;
  readonly read: (file: string) => string;
  readonly tests: TestCache;
}

/** Runs tests and simulations against mutants. */
export class MutantTester {
  readonly #options: MutantTesterOptions;
  readonly #deps: MutantTesterDeps;
  /** The runners, fastest first. A test that one runner cannot run falls through to the next. */
  readonly #runners: readonly TestRunner[];

  constructor(options: MutantTesterOptions, deps: MutantTesterDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#runners = [new PlainProcess(options.root), new VitestProcess(options.root)];
  }

  async test(mutant: Mutant): Promise<Result> {
    const startedMs = performance.now();
    const tests = this.#deps.imports
      .testsOf(mutant.file)
      .filter((test) => !SKIPPED_TESTS.test(test));
    const selected = tests.slice(0, this.#options.testsMax);
    const quick = selected.filter((test) => this.#isQuick(test));
    const slow = selected.filter((test) => !quick.includes(test));
    const foundBy =
      (await this.#byTests(mutant, quick)) ??
      (await this.#bySimulation(mutant)) ??
      (await this.#byTests(mutant, slow));
    return { mutant, foundBy, seconds: Math.round((performance.now() - startedMs) / 100) / 10 };
  }

  async stop(): Promise<void> {
    for (const runner of this.#runners) await runner.stop();
  }

  #isQuick(test: string): boolean {
    return (
      (this.#deps.tests.tookMs.get(test) ?? (test.endsWith(".property.test.ts") ? QUICK_MS : 0)) <
      QUICK_MS
    );
  }

  async #byTests(mutant: Mutant, tests: readonly string[]): Promise<string | undefined> {
    const source = applyMutant(this.#deps.read(mutant.file), mutant);
    for (const test of tests) {
      const startedMs = performance.now();
      const foundBy = await this.#byTest({ file: mutant.file, source, test });
      this.#deps.tests.tookMs.set(test, performance.now() - startedMs);
      if (foundBy !== undefined) return foundBy;
    }
    return undefined;
  }

  async #byTest(request: TestRequest): Promise<string | undefined> {
    const { test } = request;
    for (const runner of this.#runners) {
      if (this.#deps.tests.passesUnmutated.get(`${runner.name} ${test}`) === false) continue;
      const response = await runner.run(request);
      if (response?.failed === false) return undefined;
      if (await this.#passesUnmutated(runner, test))
        return response === undefined ? `${test} (hangs)` : test;
    }
    return undefined;
  }

  async #passesUnmutated(runner: TestRunner, test: string): Promise<boolean> {
    const key = `${runner.name} ${test}`;
    const known = this.#deps.tests.passesUnmutated.get(key);
    if (known !== undefined) return known;
    const passes = (await runner.run({ file: undefined, source: "", test }))?.failed === false;
    this.#deps.tests.passesUnmutated.set(key, passes);
    return passes;
  }

  async #bySimulation(mutant: Mutant): Promise<string | undefined> {
    const { seeds } = this.#options;
    if (seeds === 0) return undefined;
    const source = this.#deps.read(mutant.file);
    return simulate({ file: mutant.file, source, changed: applyMutant(source, mutant) }, seeds);
  }
}
