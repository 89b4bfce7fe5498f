/** Compares the performance of two checkouts. Both clusters stay up while short samples alternate between them. */
import { exitWithUsageError, integerFlag, readFlags } from "../../scripts/flags.ts";
import { builtCheckout } from "./paired/checkout.ts";
import { BATCHES, type Load, SINGLE_MESSAGES } from "./paired/loads.ts";
import { ratiosOf, type SampleSeries, sampleInTurns, valuesOf } from "./paired/sampling.ts";
import { type Subject, withSubjects } from "./paired/subject.ts";
import { median } from "./results.ts";
import { kqueueyAt } from "./systems/kqueuey.ts";
import { exitOnSignals } from "./systems/system.ts";

const HELP = `node scripts/run.mjs bench/src/compare-versions.ts OLDER NEWER [flags]

Compares the performance of two built checkouts. A machine's speed can change from second to second, so short samples
alternate between the versions and are compared in pairs. Both versions are restarted several times, because the JIT
compiler's early decisions change a process's speed by about a tenth.

  --workload NAME   the workload to compare (default: W3)
                      W1  16 callers, 1,000 messages per call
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

const LOADS: ReadonlyMap<string, Load> = new Map<string, Load>([
  ["W1", BATCHES],
  ["W2", { kind: "latency", rate: 500 }],
  ["W3", SINGLE_MESSAGES],
  ["W7", { kind: "sqs", callers: 32, isBatched: true, isSpread: false }],
]);
/** A sample is too short for percentiles above p99. */
const LATENCY_METRICS = ["confirmP50Ms", "confirmP99Ms", "endToEndP50Ms", "endToEndP99Ms"];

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
const checkouts = [olderFolder, newerFolder].map(builtCheckout);
const load =
  LOADS.get(flags.workload.toUpperCase()) ??
  exitWithUsageError(`--workload must be one of ${[...LOADS.keys()].join(", ")}`);
const metrics = load.kind === "latency" ? LATENCY_METRICS : ["perSecond"];
const starts = integerFlag("starts", flags.starts, 2);
const pairs = integerFlag("pairs", flags.pairs, 1);
const sampleMs = integerFlag("ms", flags.ms, 100);
const warmUpSeconds = integerFlag("warm-up", flags["warm-up"]);

exitOnSignals();

/** For each metric, the mean logarithm of the newer version's speedup in each start. */
const speedups = new Map(metrics.map((metric): [string, number[]] => [metric, []]));
for (let at = 1; at <= starts; at++) {
  const series = await compare(at);
  for (const [metric, logs] of speedups) {
    const [older = [], newer = []] = series.map(({ samples }) => valuesOf(samples, metric));
    const ratio = mean(ratiosOf(newer, older).map(Math.log));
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

/** Starts both versions and returns their samples, the older first. The start order alternates, to cancel bias. */
function compare(at: number): Promise<SampleSeries[]> {
  return withSubjects(async (start) => {
    const subjects: Subject[] = [];
    for (const checkout of at % 2 === 0 ? checkouts : checkouts.toReversed()) {
      subjects.push(await start({ name: checkout, checkout, system: kqueueyAt(checkout) }));
    }
    if (at % 2 !== 0) subjects.reverse();
    return await sampleInTurns(subjects, load, { warmUpSeconds, pairs, sampleMs });
  });
}
