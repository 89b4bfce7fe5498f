/**
 * Verifies that a planted bug is caught. It replays the bug's pin twice: with the bug, when the pinned checker must
 * report a violation, and as a control run without it, when no checker may report one. On request, it searches for a
 * new pin if the saved one is missing or no longer catches the bug.
 */
import type { Violation } from "../src/checkers/checker.ts";
import type { Bug } from "./bug.ts";
import { changesBetween, type Pin, readPins, savePin, withChanges } from "./pins.ts";
import type { Suite } from "./suite.ts";
import type { Trial, Verdict } from "./trial-messages.ts";

/** The result for one bug. It is `pinned` if a new pin was saved, and `unsound` if the control run failed. */
export interface Outcome {
  readonly kind: "caught" | "pinned" | "missed" | "unsound";
  readonly detail: string;
}

/** The limits of the search for a new pin. */
export interface SearchOptions {
  readonly firstSeed: number;
  /** Overrides each bug's own limit. */
  readonly seedsMax: number | undefined;
  readonly shrinkRunsMax: number;
}

type RunTrial<Plan> = (trial: Trial<Plan>) => Promise<Verdict>;

/** Checks the bugs of one suite, one at a time. */
export class PinChecker<Entry extends Bug, Plan extends object> {
  readonly #suite: Suite<Entry, Plan>;
  readonly #run: RunTrial<Plan>;
  /** The verdicts of the control runs by the JSON of their plans, because some bugs share a plan. */
  readonly #controls = new Map<string, Verdict>();

  constructor(suite: Suite<Entry, Plan>, run: RunTrial<Plan>) {
    this.#suite = suite;
    this.#run = run;
  }

  /** Replays the bug's pin. It never changes the pin file. */
  async replay(bug: Entry): Promise<Outcome> {
    const pin = readPins(this.#suite.pinFile).get(bug.name);
    if (pin === undefined || !bug.caughtBy.includes(pin.checker)) {
      return { kind: "missed", detail: "it has no pin" };
    }
    if (await this.#catches(pin, this.#planOf(bug, pin))) return this.#control(bug, pin);
    return { kind: "missed", detail: `${pin.checker} reports no violation in the pinned run` };
  }

  /** Runs seeds until an expected checker catches the bug, and saves the shrunk plan if its control run passes. */
  async search(bug: Entry, options: SearchOptions): Promise<Outcome> {
    const { firstSeed, seedsMax = bug.seedsMax } = options;
    let unexpected = "";
    for (let seed = firstSeed; seed < firstSeed + seedsMax; seed++) {
      const plan = this.#suite.planOf(bug, seed);
      const { violations } = await this.#run({ plan, bug: bug.name, stopsAt: bug.caughtBy[0] });
      const checker = bug.caughtBy.find((name) => violations.some((each) => each.checker === name));
      if (checker === undefined) {
        if (violations.length > 0) unexpected = `; seed ${seed} fails ${describe(violations)}`;
        continue;
      }
      const pin = await this.#shrink({ bug: bug.name, checker, seed, changes: {} }, plan, options);
      const outcome = await this.#control(bug, pin);
      if (outcome.kind === "unsound") return outcome;
      savePin(this.#suite.pinFile, pin);
      return { ...outcome, kind: "pinned" };
    }
    const detail = `no expected checker catches it in ${seedsMax} seeds${unexpected}`;
    return { kind: "missed", detail };
  }

  async #shrink(pin: Pin, plan: Plan, options: SearchOptions): Promise<Pin> {
    let runsLeft = options.shrinkRunsMax;
    const shrunk = await this.#suite.shrink(plan, async (candidates) => {
      for (const [at, candidate] of candidates.slice(0, runsLeft).entries()) {
        runsLeft -= 1;
        if (await this.#catches(pin, candidate)) return at;
      }
      return undefined;
    });
    return { ...pin, changes: changesBetween(plan, shrunk) };
  }

  async #catches({ bug, checker }: Pin, plan: Plan): Promise<boolean> {
    const { violations } = await this.#run({ plan, bug, stopsAt: checker });
    return violations.some((each) => each.checker === checker);
  }

  async #control(bug: Entry, pin: Pin): Promise<Outcome> {
    const plan = this.#planOf(bug, pin);
    const key = JSON.stringify(plan);
    const { violations } = this.#controls.get(key) ?? (await this.#run({ plan }));
    this.#controls.set(key, { violations });
    if (violations.length === 0)
      return { kind: "caught", detail: `${pin.checker}, seed ${pin.seed}` };
    const detail = `without the bug, the plan fails ${describe(violations)}\nThe plan is ${key}`;
    return { kind: "unsound", detail };
  }

  #planOf(bug: Entry, pin: Pin): Plan {
    return withChanges(this.#suite.planOf(bug, pin.seed), pin.changes);
  }
}

function describe(violations: readonly Violation[]): string {
  return `${violations.map(({ checker }) => checker).join(", ")}: ${violations[0]?.what}`;
}
