/** Parses the command line of a campaign. */

import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import type { BasePlan } from "../plan.ts";
import { COMPLETE_MIX_SEEDS_MIN } from "../report/mix.ts";
import type { Choices, Program } from "./simulator.ts";

/** The settings of a campaign. */
export interface CampaignOptions {
  /** Where the plans come from. */
  readonly source: Source;
  /** Length of the fault phase of generated plans, in virtual ms. If undefined, each seed draws its own. */
  readonly faultyMs: number | undefined;
  /** The parts that generated plans must have or lack. */
  readonly kind: Choices;
  readonly workers: number;
  readonly twice: boolean;
  readonly trace: boolean;
  readonly json: boolean;
  /** The real time allowed for shrinking one failure, in ms. 0 disables shrinking. */
  readonly shrinkMs: number;
  /** The campaign stops after this many failures. */
  readonly failuresMax: number;
}

/** The source of a campaign's plans. */
export type Source =
  | {
      readonly kind: "seeds";
      readonly first: number;
      /** Undefined means as many seeds as fit into `forMs`. */
      readonly count: number | undefined;
      /** The limit in real ms, or undefined for no limit. */
      readonly forMs: number | undefined;
    }
  /** `text` is an encoded plan or the path of a plan file. */
  | { readonly kind: "plan"; readonly text: string }
  | { readonly kind: "regressions" };

/** An invalid command line (exit code 2). */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

const SECOND_MS = 1_000;
const MINUTE_MS = 60_000;

/** Returns the text that `--help` prints. */
export function helpOf<P extends BasePlan>({ script, summary, parts }: Program<P>): string {
  const partLines = Object.entries(parts).map(([name, text]) => `  --${name.padEnd(16)} ${text}`);
  return `${summary}

  npm run ${script}                         run 20 fresh seeds
  npm run ${script} -- --minutes 30         run fresh seeds for 30 minutes
  npm run ${script} -- --first 1 --seeds 9  run nine fixed seeds
  npm run ${script} -- --seed 42 --trace    replay one seed and print its trace
  npm run ${script} -- --plan 42:q1YqSy0…   replay a shrunk plan from its printed code

  --seeds N          number of seeds (default: 20, or unlimited with --minutes)
  --minutes M        start new runs for M minutes of real time
  --first S          first seed (default: derived from the time)
  --seed S           run only this seed
  --plan PLAN        run only this plan: a printed plan code, or a saved plan file
  --regressions      run the plans that have failed before, from the package's seeds/regressions.json
  --virtual SECONDS  length of the fault phase, with unthrottled load (default: each seed draws its size)
  --workers K        number of threads (default: one per CPU)
  --twice            run each plan twice and compare the traces (default: one of ten seeds)
  --trace            print the trace of each run
  --json             print the result as JSON, and progress to standard error
  --shrink SECONDS   time limit for shrinking a failure; 0 disables shrinking (default: 60)
  --failures N       stop after N failures (default: 20)
  -h, --help         show this help

--NAME adds one of these parts to every run, and --no-NAME leaves it out:
${partLines.join("\n")}

Exit codes: 0 no violations, 1 the simulator crashed, 2 invalid command line, 3 a checker found a violation,
4 a campaign of ${COMPLETE_MIX_SEEDS_MIN} or more default seeds did not reach every feature.
`;
}

/** A fresh first seed is derived from `nowMs`. Returns undefined if help was requested. Throws `UsageError`. */
export function parseOptions<P extends BasePlan>(
  program: Program<P>,
  args: readonly string[],
  nowMs: number,
): CampaignOptions | undefined {
  const parts = Object.keys(program.parts);
  const flags = parseFlags(args, parts);
  if (flags.help) return undefined;
  const kind = Object.fromEntries(parts.map((part) => [part, choiceOf(part, flags)]));
  const conflict = program.conflictOf?.(kind);
  if (conflict !== undefined) throw new UsageError(conflict);
  return {
    source: sourceOf(flags, nowMs),
    faultyMs: faultyMsOf(flags.virtual),
    kind,
    workers: integer("--workers", flags.workers, 1),
    twice: flags.twice,
    trace: flags.trace,
    json: flags.json,
    shrinkMs: number("--shrink", flags.shrink, 0) * SECOND_MS,
    failuresMax: integer("--failures", flags.failures, 1),
  };
}

interface Flags {
  readonly seed?: string | undefined;
  readonly first?: string | undefined;
  readonly seeds?: string | undefined;
  readonly minutes?: string | undefined;
  readonly plan?: string | undefined;
  readonly regressions: boolean;
  readonly virtual?: string | undefined;
  readonly workers: string;
  readonly twice: boolean;
  readonly trace: boolean;
  readonly json: boolean;
  readonly shrink: string;
  readonly failures: string;
  readonly help: boolean;
}

function parseFlags(args: readonly string[], parts: readonly string[]): Flags {
  const switches = parts.flatMap((part) => [part, `no-${part}`]);
  try {
    return parseArgs({
      args: [...args],
      options: {
        seed: { type: "string" },
        first: { type: "string" },
        seeds: { type: "string" },
        minutes: { type: "string" },
        plan: { type: "string" },
        regressions: { type: "boolean", default: false },
        virtual: { type: "string" },
        ...Object.fromEntries(switches.map((name) => [name, { type: "boolean" } as const])),
        workers: { type: "string", default: String(availableParallelism()) },
        twice: { type: "boolean", default: false },
        trace: { type: "boolean", default: false },
        json: { type: "boolean", default: false },
        shrink: { type: "string", default: "60" },
        failures: { type: "string", default: "20" },
        help: { type: "boolean", short: "h", default: false },
      },
    }).values;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

/** Reads a pair of flags such as `--jobs` and `--no-jobs`. Returns undefined if neither is given. */
function choiceOf(name: string, flags: Flags): boolean | undefined {
  const [isWanted, isRefused] = [name in flags, `no-${name}` in flags];
  if (isWanted && isRefused) throw new UsageError(`use only one of --${name} and --no-${name}`);
  return isWanted || isRefused ? isWanted : undefined;
}

function faultyMsOf(virtual: string | undefined): number | undefined {
  if (virtual === undefined) return undefined;
  return Math.round(number("--virtual", virtual, 0.1) * SECOND_MS);
}

const DEFAULT_SEEDS = 20;

function sourceOf(flags: Flags, nowMs: number): Source {
  const { seed, plan, regressions, first, seeds, minutes } = flags;
  const chosen = [seed, plan, first ?? seeds ?? minutes].filter((each) => each !== undefined);
  if (chosen.length + (regressions ? 1 : 0) > 1) {
    throw new UsageError(
      "use only one of --seed, --plan, --regressions and --first/--seeds/--minutes",
    );
  }
  if (plan !== undefined) return { kind: "plan", text: plan };
  if (regressions) return { kind: "regressions" };
  if (seed !== undefined) {
    return { kind: "seeds", first: integer("--seed", seed, 0), count: 1, forMs: undefined };
  }
  const forMs = minutes === undefined ? undefined : number("--minutes", minutes, 0) * MINUTE_MS;
  const defaultCount = forMs === undefined ? DEFAULT_SEEDS : undefined;
  return {
    kind: "seeds",
    first: firstSeed(first, nowMs),
    count: seeds === undefined ? defaultCount : integer("--seeds", seeds, 1),
    forMs,
  };
}

/** The size of the seed range reserved for each millisecond. */
const SEED_RANGE = 1_000;

function firstSeed(first: string | undefined, nowMs: number): number {
  return first === undefined ? (nowMs % 1_000_000_000) * SEED_RANGE : integer("--first", first, 0);
}

function number(name: string, text: string, minimum: number): number {
  const value = text.trim() === "" ? Number.NaN : Number(text);
  if (!Number.isFinite(value) || value < minimum) {
    throw new UsageError(`${name} must be a number of at least ${minimum}, got "${text}"`);
  }
  return value;
}

function integer(name: string, text: string, minimum: number): number {
  const value = number(name, text, minimum);
  if (!Number.isSafeInteger(value))
    throw new UsageError(`${name} must be an integer, got "${text}"`);
  return value;
}
