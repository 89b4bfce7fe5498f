/** Runs a simulator from the command line: it chooses the plans, runs the campaign and prints the totals. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { BasePlan } from "../plan.ts";
import { describeCounts } from "../report/mix.ts";
import { describeTally } from "../report/progress.ts";
import { Campaign, type Trial, trialsOfSeeds } from "./campaign.ts";
import { type CampaignOptions, helpOf, parseOptions, UsageError } from "./options.ts";
import { planOfCode } from "./plan-code.ts";
import { PlanError, readPlan } from "./plan-file.ts";
import { ProgressPrinter } from "./progress-printer.ts";
import { readRegressions } from "./regressions.ts";
import type { Program } from "./simulator.ts";
import { EXIT, verdictOf } from "./verdict.ts";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));

type Output = Pick<Console, "log" | "error">;

/** Runs the campaign that the arguments describe. Returns the exit code. */
export async function runProgram<P extends BasePlan>(
  program: Program<P>,
  args: readonly string[],
  output: Output,
): Promise<number> {
  try {
    const options = parseOptions(program, args, Date.now());
    if (options === undefined) {
      process.stdout.write(helpOf(program));
      return EXIT.ok;
    }
    return await runCampaign(program, options, output);
  } catch (error) {
    if (!(error instanceof UsageError) && !(error instanceof PlanError)) throw error;
    output.error(`${error.message}\nUse --help to list the flags.`);
    return EXIT.usage;
  }
}

async function runCampaign<P extends BasePlan>(
  program: Program<P>,
  options: CampaignOptions,
  output: Output,
): Promise<number> {
  const { trials, total, title } = trialsOf(program, options);
  const commit = currentCommit();
  const print = options.json ? output.error : output.log;
  const printer = new ProgressPrinter(print, options.json ? process.stderr : process.stdout);
  printer.print(`${title}, ${options.workers} threads, commit ${commit}`);
  const campaign = new Campaign(program, options, {
    print: (line) => printer.print(line),
    showProgress: (line) => printer.showProgress(line),
    commit,
    folder: join(ROOT, ".kqueuey", program.script.replace(":", "-")),
  });
  const result = await campaign.run(trials, total);
  const { tally, elapsedMs, processorMs } = result;
  const verdict = verdictOf(options, result, program.features);
  const lines = [
    ...describeCounts(tally.plans > 1 ? program.features : [], tally.features),
    ...describeCounts(program.situationsOf?.(options.kind) ?? [], tally.situations),
    ...describeTally(tally, elapsedMs, processorMs),
    verdict.text,
  ];
  for (const line of lines) printer.print(line);
  if (options.json) output.log(JSON.stringify({ commit, ...result }, undefined, 2));
  return verdict.exitCode;
}

interface Trials<P> {
  readonly trials: Iterator<Trial<P>>;
  readonly total: number | undefined;
  readonly title: string;
}

function trialsOf<P extends BasePlan>(program: Program<P>, options: CampaignOptions): Trials<P> {
  const { source, faultyMs } = options;
  switch (source.kind) {
    case "seeds": {
      const { first, count, forMs } = source;
      const untilMs = forMs === undefined ? Number.POSITIVE_INFINITY : performance.now() + forMs;
      const trials = trialsOfSeeds(program, first, count, { untilMs, ...options });
      const length = faultyMs === undefined ? "" : `, ${faultyMs / 1_000} s of faults each`;
      const title = count === 1 ? `seed ${first}` : `seeds starting at ${first}`;
      return { trials, total: count, title: `${title}${length}` };
    }
    case "plan": {
      const { text } = source;
      const plan =
        planOfCode(text, program) ?? readPlan<P>(readFileSync(text, "utf8"), program.sample);
      const name = `plan of seed ${plan.seed}`;
      const trial = { name, plan, replay: `npm run ${program.script} -- --plan ${text}` };
      return { trials: [trial].values(), total: 1, title: `a ${name}` };
    }
    case "regressions": {
      const trials = readRegressions<P>(program).map(({ symptom, plan }) => ({
        name: `regression "${symptom}"`,
        plan,
        replay: `npm run ${program.script} -- --regressions`,
      }));
      const title = `${trials.length} regressions`;
      return { trials: trials.values(), total: trials.length, title };
    }
  }
}

/** Describes the current commit, marked if the working tree is modified. It is "unknown" outside a git checkout. */
function currentCommit(): string {
  const commit = git(["rev-parse", "--short", "HEAD"]);
  if (commit === undefined) return "unknown";
  return git(["status", "--porcelain", "-uno"]) === "" ? commit : `${commit}, modified`;
}

function git(args: readonly string[]): string | undefined {
  try {
    return execFileSync("git", [...args], { cwd: ROOT, encoding: "utf8", stdio: "pipe" }).trim();
  } catch {
    return undefined;
  }
}
