/** Shrinks a failing plan within a time limit, saves it for replay and prints a report. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import type { BasePlan } from "../plan.ts";
import { describeShrunk, describeViolations, type Failure } from "../report/failure.ts";
import { summariseTrace } from "../report/summary.ts";
import { renderTimeline } from "../report/timeline.ts";
import { failsLike, shrink } from "../shrink/shrink.ts";
import { codeOfPlan } from "./plan-code.ts";
import { writePlan } from "./plan-file.ts";
import type { Pool } from "./pool.ts";
import type { Program } from "./simulator.ts";

/** A shrunk failure. */
export interface Shrunk {
  readonly name: string;
  readonly plan: BasePlan;
  /** The path of the saved plan file. */
  readonly path: string;
  readonly replay: string;
}

/** The time limit and output settings for shrinking. */
export interface ShrinkOptions {
  readonly shrinkMs: number;
  readonly folder: string;
  print(line: string): void;
}

/** The number of summary lines to print. The full trace is written to a file. */
const LINES_SHOWN = 40;

/** Shrinks the failure's plan, writes the plan and its trace to `folder`, and prints a summary. */
export async function shrinkFailure<P extends BasePlan>(
  failure: Failure<P>,
  program: Program<P>,
  pool: Pool,
  { shrinkMs, folder, print }: ShrinkOptions,
): Promise<Shrunk> {
  const [first] = failure.violations;
  const twice = first?.checker === "determinism";
  const untilMs = performance.now() + shrinkMs;
  const firstFailing = (plans: readonly P[]): Promise<number | undefined> =>
    pool.firstFailing(
      plans.map((plan) => ({ plan, twice, trace: false })),
      ({ violations }) => first !== undefined && failsLike(first, violations),
      untilMs,
    );
  const failsAgain = (await firstFailing([failure.plan])) !== undefined;
  const plan = failsAgain
    ? await shrink(failure.plan, firstFailing, program.simplifications)
    : failure.plan;
  const last = await pool.run({ plan, twice, trace: true });
  const base = join(folder, failure.name.replaceAll(/[^a-z0-9-]+/gi, "-").replace(/^seed-/, ""));
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${base}.json`, writePlan(plan));
  writeFileSync(`${base}.trace.txt`, `${renderTimeline(last.trace).join("\n")}\n`);
  const path = relative(process.cwd(), `${base}.json`);
  const replay = `npm run ${program.script} -- --plan ${codeOfPlan(plan, program)}${twice ? " --twice" : ""}`;
  print(`${failure.name}, shrunk:`);
  for (const line of describeShrunk(failure.plan, plan, (each) => program.describeSize(each)))
    print(line);
  for (const line of describeViolations(last.violations)) print(line);
  if (!failsAgain)
    print(
      "  the failure did not reproduce: a thread kept state from an earlier run, or was too slow",
    );
  print("  summary:");
  for (const line of summariseTrace(last.trace, LINES_SHOWN)) print(`  ${line}`);
  print(`  replay: ${replay}`);
  print(`  plan: ${path}, full trace: ${relative(process.cwd(), `${base}.trace.txt`)}`);
  return { name: failure.name, plan, path, replay };
}
