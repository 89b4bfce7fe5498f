/**
 * Verifies that the checkers catch planted bugs. For each bug, it builds a simulator bundle that contains the bug and
 * runs seeds until a checker reports a violation. It then runs the same plans on the unmodified code, which must pass
 * all of them.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Violation } from "../src/checkers/checker.ts";
import { planOf } from "../src/plan.ts";
import type { PlantedBug } from "./bug.ts";
import { bundle } from "./bundle.ts";
import { StalePatch } from "./patch.ts";
import { TrialThread } from "./trial.ts";
import type { Trial } from "./trial-messages.ts";

/** The length of the fault phase in virtual ms, unless the bug's plan overrides it. */
const FAULTY_MS = 8_000;

/** The result of the search for one bug. */
export type Outcome =
  /** One of the expected checkers caught the bug. */
  | { readonly kind: "caught"; readonly by: string; readonly seed: number; readonly what: string }
  /** The bug was caught, but by none of the expected checkers. */
  | { readonly kind: "surprise"; readonly by: string; readonly seed: number; readonly what: string }
  | { readonly kind: "missed" }
  /** The unmodified code has a violation under the same plan. */
  | { readonly kind: "unsound"; readonly by: string; readonly seed: number; readonly what: string }
  | { readonly kind: "stale"; readonly what: string };

/** A bug with its outcome and the duration of the search. */
export interface HuntResult {
  readonly bug: PlantedBug;
  readonly outcome: Outcome;
  readonly seconds: number;
}

/** The settings of a search. */
export interface HuntOptions {
  /** The number of bugs searched in parallel, each on its own thread. */
  readonly threads: number;
  /** The first of the consecutive seeds to run. */
  readonly firstSeed: number;
  /** Overrides each bug's own limit. */
  readonly seedsMax: number | undefined;
  /** Called with the result of each bug as soon as it is known. */
  readonly done: (caught: HuntResult) => void;
}

/** Searches for all bugs and returns the results in the same order. */
export async function hunt(
  bugs: readonly PlantedBug[],
  options: HuntOptions,
): Promise<HuntResult[]> {
  const folder = await mkdtemp(join(tmpdir(), "planted-bugs-"));
  try {
    const all = new Hunt(folder, options);
    try {
      return await all.run(bugs);
    } finally {
      await all.end();
    }
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

class Hunt {
  readonly #folder: string;
  readonly #options: HuntOptions;
  readonly #baselineBundle: Promise<string>;
  /**
   * Idle threads that run the unmodified bundle. They are reused because a new thread is slow until V8 has compiled the
   * code.
   */
  readonly #baselineThreads: TrialThread[] = [];
  /** The trials that the unmodified code has already passed. */
  readonly #passed = new Set<string>();

  constructor(folder: string, options: HuntOptions) {
    this.#folder = folder;
    this.#options = options;
    const path = join(folder, "sound.mjs");
    this.#baselineBundle = bundle([], path).then(() => path);
  }

  async run(bugs: readonly PlantedBug[]): Promise<HuntResult[]> {
    const results = new Map<PlantedBug, HuntResult>();
    const queue = [...bugs];
    const work = async (): Promise<void> => {
      for (;;) {
        const bug = queue.shift();
        if (bug === undefined) return;
        const began = performance.now();
        const outcome = await this.#huntOne(bug);
        const caught = { bug, outcome, seconds: (performance.now() - began) / 1_000 };
        results.set(bug, caught);
        this.#options.done(caught);
      }
    };
    await Promise.all(Array.from({ length: this.#options.threads }, work));
    return bugs.flatMap((bug) => results.get(bug) ?? []);
  }

  async end(): Promise<void> {
    await Promise.all(this.#baselineThreads.map((thread) => thread.stop()));
  }

  async #huntOne(bug: PlantedBug): Promise<Outcome> {
    const path = join(this.#folder, `${bug.name}.mjs`);
    try {
      await bundle(bug.patches, path);
    } catch (error) {
      if (error instanceof StalePatch) return { kind: "stale", what: error.message };
      throw error;
    }
    const trials = this.#trialsOf(bug);
    const thread = new TrialThread(path);
    const isEnough = (violations: readonly Violation[]): boolean => isExpected(bug, violations);
    // The first expected checker gets the credit whatever else is reported, so the rest of that run would add nothing.
    const aborting = trials.map((trial) => ({ ...trial, stopsAt: bug.caughtBy[0] }));
    const seen = await runTrials(thread, aborting, isEnough).finally(() => thread.stop());
    const last = seen.at(-1);
    if (last === undefined) return { kind: "missed" };
    const unsound = await this.#checkBaseline(trials.slice(0, last.at + 1));
    return unsound ?? outcomeOf(bug, last);
  }

  #trialsOf(bug: PlantedBug): Trial[] {
    const { firstSeed, seedsMax = bug.seedsMax } = this.#options;
    return Array.from({ length: seedsMax }, (_, i) => {
      const plan = planOf(firstSeed + i, { faultyMs: FAULTY_MS });
      return { plan: bug.plan === undefined ? plan : bug.plan(plan), scenario: bug.scenario };
    });
  }

  /** Runs the trials on the unmodified code and returns an outcome if any of them has a violation. */
  async #checkBaseline(trials: readonly Trial[]): Promise<Outcome | undefined> {
    const fresh = trials.filter((trial) => !this.#passed.has(JSON.stringify(trial)));
    const thread = this.#baselineThreads.pop() ?? new TrialThread(await this.#baselineBundle);
    const [seen] = await runTrials(thread, fresh, () => true);
    if (thread.isStuck) await thread.stop();
    else this.#baselineThreads.push(thread);
    if (seen === undefined) {
      for (const trial of fresh) this.#passed.add(JSON.stringify(trial));
      return undefined;
    }
    const seed = fresh[seen.at]?.plan.seed ?? 0;
    return { kind: "unsound", seed, ...summarise(seen.violations) };
  }
}

function isExpected(bug: PlantedBug, violations: readonly Violation[]): boolean {
  return violations.some(({ checker }) => bug.caughtBy.includes(checker));
}

/** Attributes the catch to one of the bug's expected checkers, even if other checkers also reported violations. */
function outcomeOf(bug: PlantedBug, seen: FailedTrial): Outcome {
  const seed = seen.at + 1;
  for (const name of bug.caughtBy) {
    const expected = seen.violations.filter(({ checker }) => checker === name);
    if (expected.length > 0) return { kind: "caught", seed, ...summarise(expected) };
  }
  return { kind: "surprise", seed, ...summarise(seen.violations) };
}

/** Returns the names of the checkers and the first violation. */
function summarise(violations: readonly Violation[]): {
  readonly by: string;
  readonly what: string;
} {
  const by = violations.map(({ checker }) => checker).join(", ");
  const [first] = violations;
  return { by, what: first === undefined ? "" : `${first.promise}: ${first.what}` };
}

interface FailedTrial {
  /** The index of the trial. */
  readonly at: number;
  readonly violations: readonly Violation[];
}

/** Runs trials in order until one satisfies `isEnough`. Returns all trials that had violations. */
async function runTrials(
  thread: TrialThread,
  trials: readonly Trial[],
  isEnough: (violations: readonly Violation[]) => boolean,
): Promise<FailedTrial[]> {
  const seen: FailedTrial[] = [];
  for (const [at, trial] of trials.entries()) {
    const { violations } = await thread.run(trial);
    if (violations.length === 0) continue;
    seen.push({ at, violations });
    if (isEnough(violations) || thread.isStuck) break;
  }
  return seen;
}
