/** The entry point of `npm run soak`, which runs a real cluster under load and faults to find leaks and data loss. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { describeMachine } from "../../../bench/src/machine.ts";
import { integerFlag, readFlags } from "../../../scripts/flags.ts";
import { Testbed } from "../../system/nemesis/testbed.ts";
import { FaultSchedule } from "./fault-schedule.ts";
import { checkGrowth } from "./growth-check.ts";
import { Load } from "./load.ts";
import { drawPlot } from "./plot.ts";
import { describePage, describeResult, listProblems, type Result } from "./report.ts";
import { leadership, type Sample, sampleNodes } from "./sample.ts";
import { TARGET_QUEUE } from "./workloads.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const SAMPLE_EVERY_MS = 5_000;
/** Faults that may hit any node stop this many seconds before the second half, which is the half that is evaluated. */
const SETTLE_S = 120;
/** Growth is evaluated only over at least this long, because caches fill and code is compiled in the first minutes. */
const EVALUATED_MINUTES_MIN = 5;

const HELP = `npm run soak -- [flags]

Runs a three-node cluster under load and faults. The load has small and large batches, partitions,
jobs and a topic. Reports lost, duplicated and altered messages, deliveries after a tombstone, and
growth of memory, disk usage, file descriptors and latency.

  --minutes COUNT     duration; growth is evaluated from 10 minutes up (default 30)
  --seed SEED         seed that selects the faults (default random)
  --rate COUNT        messages per second (default 1500)
  --clients COUNT     number of clients (default 4)
  --backlog COUNT     messages that the workers leave in the queues (default 5000)
  --body-bytes COUNT  size of each message body (default 1024)
  --out FOLDER        output folder for soak.json and soak.svg (default .kqueuey/soak)
  --write-docs        also write the report to soak.md in the output folder

Examples:
  npm run soak -- --minutes 5
  npm run soak -- --minutes 60 --write-docs`;

const { values: flags } = readFlags(HELP, {
  options: {
    minutes: { type: "string", default: "30" },
    seed: { type: "string" },
    rate: { type: "string", default: "1500" },
    clients: { type: "string", default: "4" },
    backlog: { type: "string", default: "5000" },
    "body-bytes": { type: "string", default: "1024" },
    out: { type: "string", default: join(ROOT, ".kqueuey/soak") },
    "write-docs": { type: "boolean", default: false },
  },
});

const minutes = integerFlag("minutes", flags.minutes, 1);
const seed =
  flags.seed === undefined ? Math.floor(Math.random() * 2 ** 32) : integerFlag("seed", flags.seed);
const options = {
  clients: integerFlag("clients", flags.clients, 1),
  rate: integerFlag("rate", flags.rate, 1),
  backlog: integerFlag("backlog", flags.backlog),
  bodyBytes: integerFlag("body-bytes", flags["body-bytes"]),
};

process.exitCode = await main();

async function main(): Promise<number> {
  console.log(`seed ${seed}, ${minutes} minutes, ${options.rate} messages per second`);
  const monitor = fileURLToPath(new URL("./node-monitor.mjs", import.meta.url));
  const testbed = await Testbed.create({ imports: [monitor] });
  for (const reason of testbed.unsupported) console.log(`skipped: ${reason}`);
  try {
    await testbed.startAll();
    const load = new Load({ ...options, endpoints: testbed.cluster.endpoints });
    const result = await soak(testbed, load);
    return writeResults(result);
  } catch (error) {
    console.error(testbed.cluster.logs());
    throw error;
  } finally {
    await testbed.close();
  }
}

async function soak(testbed: Testbed, load: Load): Promise<Result> {
  const startedMs = performance.now();
  const nowS = (): number => (performance.now() - startedMs) / 1_000;
  const halfS = (minutes * 60) / 2;
  const stop = new AbortController();
  const faults = new FaultSchedule(testbed, seed, nowS);
  await load.start();
  await testbed.targetQueue(TARGET_QUEUE);
  const injecting = faults.run(halfS - Math.min(SETTLE_S, halfS / 5), stop.signal);
  const injectionEnded = injecting.catch(() => stop.abort());
  const samples: Sample[] = [];
  let failures = 0;
  while (nowS() < minutes * 60 && !stop.signal.aborted) {
    const startedS = nowS();
    await pause(SAMPLE_EVERY_MS);
    const { sample, failed } = await takeSample(testbed, load, { startedS, nowS });
    samples.push(sample);
    failures += failed;
    if (samples.length % 12 === 0) printSample(sample);
  }
  stop.abort();
  await injectionEnded;
  await injecting;
  const left = await load.drain();
  failures += load.takeProgress().failures;
  await load.close();
  const evaluated = minutes / 2 >= EVALUATED_MINUTES_MIN;
  const terms = samples.map(({ term }) => term).filter((term) => term > 0);
  const { cpu, cores, memoryGiB, system, node, commit, at } = describeMachine(ROOT);
  return {
    ...{ seed, minutes, commit, at, ...options },
    machine: `${cores} cores of ${cpu} with ${memoryGiB} GiB, ${system}, Node ${node}`,
    ...{ failures, left },
    queues: load.counts(),
    elections: Math.max(0, ...terms) - Math.min(...terms, Math.max(0, ...terms)),
    faults: faults.injected,
    samples,
    growthChecks: evaluated ? checkGrowth(samples, halfS) : [],
  };
}

async function takeSample(
  { cluster, group }: Testbed,
  load: Load,
  time: { readonly startedS: number; readonly nowS: () => number },
): Promise<{ readonly sample: Sample; readonly failed: number }> {
  const nodes = sampleNodes(cluster);
  const leads = await leadership(cluster, group);
  const { acknowledged, tombstoned, p50Ms, p99Ms, failures } = load.takeProgress();
  const atS = time.nowS();
  const tookS = atS - time.startedS;
  const rates = { sentPerS: acknowledged / tookS, donePerS: tombstoned / tookS };
  const { backlog } = load;
  return { sample: { atS, nodes, ...rates, p50Ms, p99Ms, backlog, ...leads }, failed: failures };
}

function printSample({ atS, sentPerS, p50Ms, p99Ms, nodes, backlog }: Sample): void {
  const memory = nodes.map(({ rssBytes }) => Math.round(rssBytes / 1_048_576)).join("/");
  const latency = `${p50Ms?.toFixed(0) ?? "–"}/${p99Ms?.toFixed(0) ?? "–"} ms`;
  const time = `${atS.toFixed(0).padStart(6)} s`;
  console.log(`${time}  ${sentPerS.toFixed(0)}/s, ${latency}, backlog ${backlog}, ${memory} MiB`);
}

function writeResults(result: Result): number {
  const title = `${result.minutes} minutes, seed ${result.seed}, ${result.rate} messages per second`;
  const plot = drawPlot(result.samples, result.faults, `Soak: ${title}`);
  mkdirSync(flags.out, { recursive: true });
  writeFileSync(join(flags.out, "soak.json"), `${JSON.stringify(result, undefined, 1)}\n`);
  writeFileSync(join(flags.out, "soak.svg"), plot);
  if (flags["write-docs"]) {
    writeFileSync(join(flags.out, "soak.md"), describePage(result, "soak.svg"));
  }
  console.log(`\n${describeResult(result)}\n`);
  console.log(`written to ${flags.out}`);
  const problems = listProblems(result);
  for (const problem of problems) console.log(`FAILED  ${problem}`);
  if (problems.length === 0) console.log("passed");
  return problems.length === 0 ? 0 : 1;
}
