/** Entry point of `npm run sim`, which runs campaigns of simulations. `--help` lists the options and exit codes. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Campaign, type Trial, trialsOfSeeds } from "./campaign/campaign.ts";
import { type CampaignOptions, HELP, parseOptions, UsageError } from "./campaign/options.ts";
import { planOfCode } from "./campaign/plan-code.ts";
import { PlanError, readPlan } from "./campaign/plan-file.ts";
import { ProgressPrinter } from "./campaign/progress-printer.ts";
import { readRegressions } from "./campaign/regressions.ts";
import { EXIT, verdictOf } from "./campaign/verdict.ts";
import { SITUATION_NAMES } from "./checkers/topics/situations.ts";
import { describeCounts, MIX_FEATURES } from "./report/mix.ts";
import { describeTally } from "./report/progress.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

process.exitCode = await main();

async function main(): Promise<number> {
  try {
    const options = parseOptions(process.argv.slice(2), Date.now());
    if (options === undefined) {
      process.stdout.write(HELP);
      return EXIT.ok;
    }
    return await runCampaign(options);
  } catch (error) {
    if (!(error instanceof UsageError) && !(error instanceof PlanError)) throw error;
    console.error(`${error.message}\nUse --help to list the flags.`);
    return EXIT.usage;
  }
}

async function runCampaign(options: CampaignOptions): Promise<number> {
  const { trials, total, title } = trialsOf(options);
  const commit = currentCommit();
  const print = options.json ? console.error : console.log;
  const printer = new ProgressPrinter(print, options.json ? process.stderr : process.stdout);
  printer.print(`${title}, ${options.workers} threads, commit ${commit}`);
  const campaign = new Campaign(options, {
    print: (line) => printer.print(line),
    showProgress: (line) => printer.showProgress(line),
    commit,
    folder: join(ROOT, ".kqueuey", "sim"),
  });
  const result = await campaign.run(trials, total);
  const { tally, elapsedMs, processorMs } = result;
  const verdict = verdictOf(options, result);
  const lines = [
    ...describeCounts(tally.plans > 1 ? MIX_FEATURES : [], tally.features),
    ...describeCounts(options.kind.topics === true ? SITUATION_NAMES : [], tally.situations),
    ...describeTally(tally, elapsedMs, processorMs),
    verdict.text,
  ];
  for (const line of lines) printer.print(line);
  if (options.json) console.log(JSON.stringify({ commit, ...result }, undefined, 2));
  return verdict.exitCode;
}

interface Trials {
  readonly trials: Iterator<Trial>;
  readonly total: number | undefined;
  readonly title: string;
}

function trialsOf(options: CampaignOptions): Trials {
  const { source, faultyMs } = options;
  switch (source.kind) {
    case "seeds": {
      const { first, count, forMs } = source;
      const untilMs = forMs === undefined ? Number.POSITIVE_INFINITY : performance.now() + forMs;
      const trials = trialsOfSeeds(first, count, { untilMs, ...options });
      const length = faultyMs === undefined ? "" : `, ${faultyMs / 1_000} s of faults each`;
      const title = count === 1 ? `seed ${first}` : `seeds starting at ${first}`;
      return { trials, total: count, title: `${title}${length}` };
    }
    case "plan": {
      const { text } = source;
      const plan = planOfCode(text) ?? readPlan(readFileSync(text, "utf8"));
      const name = `plan of seed ${plan.seed}`;
      const trial = { name, plan, replay: `npm run sim -- --plan ${text}` };
      return { trials: [trial].values(), total: 1, title: `a ${name}` };
    }
    case "regressions": {
      const trials = readRegressions().map(({ symptom, plan }) => ({
        name: `regression "${symptom}"`,
        plan,
        replay: "npm run sim -- --regressions",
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
