/** Compares the performance of two checkouts. Both clusters stay up while short samples alternate between them. */
import { fork } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { exitWithUsageError, integerFlag, readFlags } from "../../scripts/flags.ts";
import type { LoadCommand, WorkloadName } from "./compare-versions-load.ts";
import { compile } from "./compile-load.ts";
import type { Measurements, Target } from "./load-protocol.ts";
import { median } from "./results.ts";
import { exitOnSignals, killOnExit, type RunningSystem, type System } from "./systems/system.ts";
import { LARGE_YOUNG_GENERATION_FLAG } from "./trial.ts";

const HELP = `node scripts/run.mjs bench/src/compare-versions.ts OLDER NEWER [flags]

Compares the performance of two built checkouts. A machine's speed can change from second to second, so short samples
alternate between the versions and are compared in pairs. Both versions are restarted several times, because the JIT
compiler's early decisions change a process's speed by about a tenth.

  --workload NAME   the workload to compare (default: W3)
                      W1  16 callers, 500 messages per call
                      W2  latency at 500 messages per second
                      W3  64 callers, one message per call
                      W7  32 SQS callers that each send one message, send nine, receive ten and delete them
  --starts COUNT    starts of each version; 16 can resolve a difference of 3 % (default: 16)
  --pairs COUNT     pairs of samples per start (default: 12)
  --ms COUNT        duration of one sample, in milliseconds (default: 800)
  --warm-up COUNT   seconds of load on each version before the first sample (default: 28)

Example:
  git worktree add ../older ec621ad && (cd ../older && npm install && npm run build)
  node scripts/run.mjs bench/src/compare-versions.ts ../older .`;

const LOAD = fileURLToPath(new URL("./compare-versions-load.ts", import.meta.url));
const WARM_UP_SAMPLE_MS = 4_000;
const WORKLOADS: readonly WorkloadName[] = ["W1", "W2", "W3", "W7"];
/** The compared metrics of each workload. A sample is too short for percentiles above p99. */
const METRICS: Readonly<Record<WorkloadName, readonly string[]>> = {
  W1: ["perSecond"],
  W2: ["confirmP50Ms", "confirmP99Ms", "endToEndP50Ms", "endToEndP99Ms"],
  W3: ["perSecond"],
  W7: ["perSecond"],
};

interface Version {
  /** Measures one sample of `ms` milliseconds. */
  measure(ms: number): Promise<Measurements>;
  stop(): Promise<void>;
}

const { positionals, values: flags } = readFlags(HELP, {
  allowPositionals: true,
  options: {
    workload: { type: "string", default: "W3" },
    starts: { type: "string", default: "16" },
    pairs: { type: "string", default: "12" },
    ms: { type: "string", default: "800" },
    "warm-up": { type: "string", default: "28" },
  },
});
const [olderFolder, newerFolder] = positionals;
if (olderFolder === undefined || newerFolder === undefined)
  exitWithUsageError("specify two folders: OLDER and NEWER");
for (const folder of [olderFolder, newerFolder]) {
  if (!existsSync(join(folder, "packages/cli/bundle/main.js"))) {
    exitWithUsageError(`${folder} has no build: run "npm install && npm run build" there`);
  }
}
const kind = WORKLOADS.find((name) => name === flags.workload.toUpperCase());
if (kind === undefined) exitWithUsageError(`--workload must be one of ${WORKLOADS.join(", ")}`);
const starts = integerFlag("starts", flags.starts, 2);
const pairs = integerFlag("pairs", flags.pairs, 1);
const sampleMs = integerFlag("ms", flags.ms, 100);
const warmUpMs = integerFlag("warm-up", flags["warm-up"]) * 1_000;

exitOnSignals();

/** For each metric, the mean logarithm of the newer version's speedup in each start. */
const speedups = new Map(METRICS[kind].map((metric): [string, number[]] => [metric, []]));
for (let at = 1; at <= starts; at++) {
  const samples = await compare(at);
  for (const [metric, logs] of speedups) {
    const [older = [], newer = []] = samples.map((all) =>
      all.map((sample) => sample[metric] ?? Number.NaN),
    );
    const ratio = mean(newer.map((value, pair) => Math.log(value / (older[pair] ?? value))));
    const speedup = metric.endsWith("Ms") ? -ratio : ratio;
    logs.push(speedup);
    const [before, after] = [older, newer].map((values) => Number(median(values).toPrecision(3)));
    const times = Math.exp(speedup).toFixed(2);
    console.log(
      `start ${at}, ${metric}: older ${before}, newer ${after} (medians), speedup ${times}`,
    );
  }
}
for (const [metric, logs] of speedups) {
  const variance = mean(logs.map((speedup) => (speedup - mean(logs)) ** 2));
  const error = Math.sqrt(variance / (starts - 1)).toFixed(3);
  console.log(
    `${metric}: the newer version is ${Math.exp(mean(logs)).toFixed(3)} ± ${error} times as fast`,
  );
}
process.exit(0);

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/**
 * Starts both versions and measures pairs of samples. The start order and the order within a pair alternate, to cancel
 * bias.
 */
async function compare(
  at: number,
): Promise<readonly [older: Measurements[], newer: Measurements[]]> {
  const folders = [resolve(olderFolder ?? ""), resolve(newerFolder ?? "")];
  const versions: Version[] = [];
  for (const folder of at % 2 === 0 ? folders : folders.toReversed()) {
    versions.push(await start(folder));
  }
  if (at % 2 !== 0) versions.reverse();
  for (let ms = 0; ms < warmUpMs; ms += WARM_UP_SAMPLE_MS) {
    for (const version of versions) await version.measure(WARM_UP_SAMPLE_MS);
  }
  const measurements: [Measurements[], Measurements[]] = [[], []];
  for (let pair = 0; pair < pairs; pair++) {
    const samples = versions.map((version, which) => async () => {
      measurements[which]?.push(await version.measure(sampleMs));
    });
    for (const sample of pair % 2 === 0 ? samples : samples.toReversed()) await sample();
  }
  await Promise.all(versions.map((version) => version.stop()));
  return measurements;
}

async function start(folder: string): Promise<Version> {
  const url = pathToFileURL(join(folder, "bench/src/systems/kqueuey.ts")).href;
  const { kqueuey }: { readonly kqueuey: System } = await import(url);
  const files = mkdtempSync(join(tmpdir(), "kqueuey-versions-"));
  const running: RunningSystem & { readonly reach?: Target } = await kqueuey.start(files);
  // Version 0.2.0 and earlier call the `target` property `reach`.
  const target = running.reach ?? running.target;
  // Do not inherit this process's TypeScript loader, which would recompile the client into slower code than users run.
  const load = fork(await buildLoad(folder), { execArgv: [LARGE_YOUNG_GENERATION_FLAG] });
  killOnExit(load);
  const sendCommand = (command: LoadCommand): Promise<Measurements> =>
    new Promise((done, failed) => {
      const ended = (): void => failed(new Error(`the load process for ${folder} exited`));
      load.once("exit", ended);
      load.once("message", (measurements: Measurements) => {
        load.off("exit", ended);
        done(measurements);
      });
      load.send(command);
    });
  await sendCommand({ target, kind });
  return {
    measure: (ms) => sendCommand({ ms }),
    stop: async () => {
      load.kill();
      await running.stop();
      rmSync(files, { recursive: true, force: true });
    },
  };
}

/** Bundles the load process with the drivers and the client of the checkout in `folder`. */
function buildLoad(folder: string): Promise<string> {
  const source = {
    contents: readFileSync(LOAD, "utf8"),
    resolveDir: join(folder, "bench/src"),
    loader: "ts",
  } as const;
  return compile({ stdin: source }, join(folder, "bench/dist/compare-versions-load.mjs"));
}
