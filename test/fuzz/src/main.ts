/** The entry point of `npm run fuzz`, which fuzzes every component that parses external input. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  exitWithUsageError,
  integerFlag,
  minutesFlagMs,
  readFlags,
} from "../../../scripts/flags.ts";
import { type Budget, type Outcome, replay, runCampaign } from "./campaign.ts";
import { TARGETS } from "./registry.ts";
import type { Target } from "./target.ts";
import { Watchdog } from "./watchdog.ts";

const SMOKE_SEED = 1;
const OUTPUT_FOLDER = fileURLToPath(new URL("../../../.kqueuey/fuzz/", import.meta.url));

const HELP = `npm run fuzz -- TARGET|all|smoke [flags]

Runs a coverage-guided fuzzer against a component that parses external input. A failing input is minimised and
saved to a file, and the command that replays it is printed.

  --list            list the targets and the property that each checks
  --seconds COUNT   time limit per target (default 60)
  --minutes M       time limit for all targets together, instead of --seconds
  --inputs COUNT    maximum number of inputs per target
  --seed SEED       seed of the input generator (default random)
  --input FILE      replay one saved input
  --blind           turn off coverage guidance

Examples:
  npm run fuzz -- all --seconds 60
  npm run fuzz -- wal --seed 7 --input .kqueuey/fuzz/wal-7.bin`;

const { values: flags, positionals } = readFlags(HELP, {
  allowPositionals: true,
  options: {
    list: { type: "boolean", default: false },
    seconds: { type: "string", default: "60" },
    minutes: { type: "string" },
    inputs: { type: "string" },
    seed: { type: "string" },
    input: { type: "string" },
    blind: { type: "boolean", default: false },
  },
});

process.exitCode = await main();

async function main(): Promise<number> {
  const [name] = positionals;
  if (flags.list || name === undefined) {
    for (const target of TARGETS) console.log(`${target.name.padEnd(18)}${target.property}`);
    return flags.list ? 0 : 2;
  }
  mkdirSync(OUTPUT_FOLDER, { recursive: true });
  if (name === "smoke") return await smoke();
  const chosen = TARGETS.filter((one) =>
    name === "all" ? one.canary !== true : one.name === name,
  );
  const [first] = chosen;
  if (first === undefined) {
    return exitWithUsageError(`unknown target "${name}": run with --list to see all targets`);
  }
  const seed =
    flags.seed === undefined
      ? Math.floor(Math.random() * 2 ** 32)
      : integerFlag("seed", flags.seed);
  if (flags.input !== undefined) return await replayFile(first, seed, flags.input);
  const seconds =
    flags.minutes === undefined
      ? integerFlag("seconds", flags.seconds, 1)
      : minutesFlagMs(flags.minutes) / 1_000 / chosen.length;
  const inputs =
    flags.inputs === undefined ? Number.POSITIVE_INFINITY : integerFlag("inputs", flags.inputs, 1);
  const budget = { inputs, seconds, guided: !flags.blind };
  let failed = 0;
  for (const target of chosen) {
    if ((await fuzz(target, seed, budget)).failure !== undefined) failed += 1;
  }
  console.log(`${chosen.length - failed} targets passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

/** Runs every target briefly with a fixed seed. The canary target must fail and all others must pass. */
async function smoke(): Promise<number> {
  let unexpected = 0;
  for (const target of TARGETS) {
    const budget = { inputs: target.smokeInputs, seconds: 60, guided: false };
    const { failure } = await fuzz(target, SMOKE_SEED, budget);
    const caught = failure !== undefined;
    if (caught === (target.canary === true)) continue;
    unexpected += 1;
    if (!caught)
      console.error(
        `the planted bug in ${target.name} was not found: the fuzzer is not detecting failures`,
      );
  }
  console.log(
    `${TARGETS.length - unexpected} targets had the expected result, ${unexpected} did not`,
  );
  return unexpected === 0 ? 0 : 1;
}

async function fuzz(target: Target, seed: number, budget: Budget): Promise<Outcome> {
  const watchdog = new Watchdog(join(OUTPUT_FOLDER, `${target.name}-${seed}-hangs.bin`));
  const outcome = await runCampaign(target, seed, { budget, watchdog });
  await watchdog.close();
  printOutcome(target, seed, outcome);
  return outcome;
}

function printOutcome(target: Target, seed: number, outcome: Outcome): void {
  const { inputs, tookMs, features, corpus, failure } = outcome;
  const expected = target.canary === true;
  const verdict = failure === undefined ? "passed" : expected ? "caught" : "FAILED";
  const rate = `${inputs} inputs in ${(tookMs / 1_000).toFixed(1)} s`;
  const coverage = features === 0 ? "" : `, ${features} coverage features, corpus of ${corpus}`;
  console.log(`${target.name.padEnd(18)}${verdict.padEnd(8)}seed ${seed}, ${rate}${coverage}`);
  if (failure === undefined) return;
  const path = join(OUTPUT_FOLDER, `${target.name}-${seed}.bin`);
  writeFileSync(path, failure.minimised);
  writeFileSync(`${path}.original`, failure.input);
  if (expected) return;
  console.log(`  ${failure.error.stack ?? failure.error.message}`);
  console.log(`  ${failure.input.length} bytes, ${failure.minimised.length} when minimised`);
  console.log(`  npm run fuzz -- ${target.name} --seed ${seed} --input ${path}`);
}

async function replayFile(target: Target, seed: number, path: string): Promise<number> {
  const error = await replay(target, seed, new Uint8Array(readFileSync(path)));
  console.log(error === undefined ? `${target.name} passed` : (error.stack ?? error.message));
  return error === undefined ? 0 : 1;
}
