/**
 * A campaign runs many plans (descriptions of one simulation run each) in parallel on worker threads. It reports
 * failures as they occur, and at the end shrinks the first failure of each kind to a minimal plan.
 */

import type { BasePlan } from "../plan.ts";
import { describeFailure, type Failure } from "../report/failure.ts";
import { describeProgress, NO_TALLY, type Tally } from "../report/progress.ts";
import type { Outcome } from "./job.ts";
import type { CampaignOptions } from "./options.ts";
import { Pool } from "./pool.ts";
import { type Shrunk, shrinkFailure } from "./shrink-failure.ts";
import type { Program } from "./simulator.ts";
import { makeWorkerFile } from "./worker-file.ts";

/** A plan to run, with its display name and its replay command. */
export interface Trial<P> {
  /** For example "seed 42". */
  readonly name: string;
  readonly plan: P;
  readonly replay: string;
  /** Whether the plan runs twice even without `--twice`. */
  readonly twice?: boolean;
}

/** The output callbacks and environment of a campaign. */
export interface CampaignDeps {
  /** Prints a line of output. */
  print(line: string): void;
  /** Shows a progress line, which the next call may overwrite. */
  showProgress(line: string): void;
  readonly commit: string;
  /** The directory to which shrunk plans are written. */
  readonly folder: string;
}

/** The totals and failures of a finished campaign. */
export interface CampaignResult {
  readonly tally: Tally;
  readonly elapsedMs: number;
  /** CPU time of all threads in ms, excluding shrinking. */
  readonly processorMs: number;
  readonly failures: readonly Failure[];
  readonly shrunk: readonly Shrunk[];
}

/** A run that uses this much CPU time is considered hung. A normal run takes about a second. */
const JOB_LIMIT_MS = 120_000;
const SHOW_EVERY_MS = 1_000;

/** Runs trials on a worker pool and collects their results. */
export class Campaign<P extends BasePlan> {
  readonly #program: Program<P>;
  readonly #options: CampaignOptions;
  readonly #deps: CampaignDeps;
  readonly #failures: Failure<P>[] = [];
  readonly #began: number = performance.now();
  readonly #processorBefore: NodeJS.CpuUsage = process.cpuUsage();
  #tally: Tally = NO_TALLY;

  constructor(program: Program<P>, options: CampaignOptions, deps: CampaignDeps) {
    this.#program = program;
    this.#options = options;
    this.#deps = deps;
  }

  /** Runs all trials. `total` is their number, if known, and is used to estimate the remaining time. */
  async run(trials: Iterator<Trial<P>>, total: number | undefined): Promise<CampaignResult> {
    const worker = await makeWorkerFile(this.#program.worker);
    const pool = new Pool({
      threads: this.#options.workers,
      jobLimitMs: JOB_LIMIT_MS,
      workerPath: worker.path,
    });
    const timer = setInterval(() => this.#showProgress(total), SHOW_EVERY_MS);
    try {
      await Promise.all(Array.from({ length: pool.threads }, () => this.#work(pool, trials)));
      const elapsedMs = performance.now() - this.#began;
      const { user, system } = process.cpuUsage(this.#processorBefore);
      const processorMs = (user + system) / 1_000;
      clearInterval(timer);
      const shrunk = await this.#shrinkAll(pool);
      return { tally: this.#tally, elapsedMs, processorMs, failures: this.#failures, shrunk };
    } finally {
      clearInterval(timer);
      await pool.close();
      await worker.remove();
    }
  }

  async #work(pool: Pool, trials: Iterator<Trial<P>>): Promise<void> {
    const { trace, failuresMax } = this.#options;
    while (this.#failures.length < failuresMax) {
      const next = trials.next();
      if (next.done === true) return;
      const { twice = this.#options.twice, ...trial } = next.value;
      const outcome = await pool.run({ plan: trial.plan, twice, trace });
      this.#count(outcome);
      if (trace) for (const line of outcome.trace) this.#deps.print(line);
      if (outcome.violations.length > 0) this.#fail({ ...trial, violations: outcome.violations });
    }
  }

  #fail(failure: Failure<P>): void {
    this.#failures.push(failure);
    for (const line of describeFailure(failure, this.#deps.commit)) this.#deps.print(line);
  }

  #count(outcome: Outcome): void {
    const tally = this.#tally;
    this.#tally = {
      features: incremented(tally.features, outcome.features),
      situations: incremented(tally.situations, outcome.situations),
      plans: tally.plans + 1,
      runs: tally.runs + outcome.runs,
      failures: tally.failures + (outcome.violations.length > 0 ? 1 : 0),
      acknowledged: tally.acknowledged + outcome.acknowledged,
      tombstones: tally.tombstones + outcome.tombstones,
      faults: tally.faults + outcome.faults,
      virtualMs: tally.virtualMs + outcome.virtualMs,
      steps: tally.steps + outcome.steps,
    };
  }

  #showProgress(total: number | undefined): void {
    const elapsedMs = performance.now() - this.#began;
    const { source } = this.#options;
    const forMs = source.kind === "seeds" ? source.forMs : undefined;
    const { plans } = this.#tally;
    const byCount = total === undefined ? undefined : (elapsedMs * (total - plans)) / plans;
    const byTime = forMs === undefined ? undefined : forMs - elapsedMs;
    const left = Math.min(byCount ?? byTime ?? Number.NaN, byTime ?? byCount ?? Number.NaN);
    const known = Number.isFinite(left) ? Math.max(0, left) : undefined;
    this.#deps.showProgress(describeProgress(this.#tally, elapsedMs, known));
  }

  /** Shrinks one failure per checker and property, because failures that share both usually share a cause. */
  async #shrinkAll(pool: Pool): Promise<Shrunk[]> {
    const { shrinkMs } = this.#options;
    if (shrinkMs === 0) return [];
    const kinds = new Map<string, Failure<P>>();
    for (const failure of this.#failures) {
      const [first] = failure.violations;
      const kind = `${first?.checker}: ${first?.promise}`;
      if (!kinds.has(kind)) kinds.set(kind, failure);
    }
    const shrunk: Shrunk[] = [];
    for (const failure of kinds.values()) {
      this.#deps.showProgress(`shrinking ${failure.name}`);
      const { print, folder } = this.#deps;
      shrunk.push(await shrinkFailure(failure, this.#program, pool, { shrinkMs, print, folder }));
    }
    return shrunk;
  }
}

/** Yields trials for consecutive seeds from `first`, until `count` is reached or the time is up. */
export function* trialsOfSeeds<P extends BasePlan>(
  program: Program<P>,
  first: number,
  count: number | undefined,
  options: SeedOptions & { readonly untilMs: number },
): Generator<Trial<P>, undefined> {
  for (let seed = first; count === undefined || seed < first + count; seed++) {
    if (performance.now() >= options.untilMs) return undefined;
    const twice = options.twice || (count !== 1 && runsTwice(seed));
    yield trialOfSeed(program, seed, { ...options, twice });
  }
  return undefined;
}

type SeedOptions = Pick<CampaignOptions, "faultyMs" | "twice" | "kind">;

/** Selects one seed in ten. The last digit decides a seed's kind of run, so the selected digit rotates. */
function runsTwice(seed: number): boolean {
  const turn = Math.floor(seed / 10) + Math.floor(seed / 100);
  return seed % 10 === (4 + 3 * turn) % 10;
}

function trialOfSeed<P extends BasePlan>(
  program: Program<P>,
  seed: number,
  { faultyMs, twice, kind }: SeedOptions,
): Trial<P> {
  const words = [`npm run ${program.script} --`, `--seed ${seed}`];
  if (faultyMs !== undefined) words.push(`--virtual ${faultyMs / 1_000}`);
  for (const [part, isWanted] of Object.entries(kind)) {
    if (isWanted !== undefined) words.push(isWanted ? `--${part}` : `--no-${part}`);
  }
  if (twice) words.push("--twice");
  const plan = program.planOfSeed(seed, kind, faultyMs);
  return { name: `seed ${seed}`, plan, twice, replay: words.join(" ") };
}

/** Returns the counts with one more for each of the names. */
function incremented(counts: Tally["features"], names: readonly string[]): Tally["features"] {
  return { ...counts, ...Object.fromEntries(names.map((name) => [name, (counts[name] ?? 0) + 1])) };
}
