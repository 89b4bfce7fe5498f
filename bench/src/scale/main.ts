/** `npm run bench:scale`: compares one Raft group with many groups, on three and on nine nodes, or measures partitions. */
import { fileURLToPath } from "node:url";
import { exitWithUsageError, readFlags } from "../../../scripts/flags.ts";
import { compile } from "../compile-load.ts";
import { waitForIdleDisk } from "../idle-disk.ts";
import { describeMachine } from "../machine.ts";
import { exitOnSignals } from "../systems/system.ts";
import { ownCgroup } from "./cpu-quota.ts";
import { type MeasureOptions, measure, type ScaleResult } from "./measure.ts";
import { CONFIGURATIONS, FULL_SCHEDULE, SMOKE_SCHEDULE } from "./method.ts";
import { benchmarkPartitions } from "./partitions.ts";
import { formatReport } from "./report.ts";

const HELP = `npm run bench:scale -- [flags]

Compares one Raft group with many groups, on three and on nine nodes: throughput under an equal CPU quota per node, CPU
time per message, and disk usage per node. It needs Linux and takes about six minutes.
bench/README.md describes the method.

  --cgroup FOLDER   the cgroup in which to create the nodes' cgroups (default: the cgroup of this process)
  --partitions      measure one partitioned queue instead: its throughput under the quota, the longest pause while
                    its partitions change, and its latency when it is idle
  --smoke           shorten every phase, to check that the benchmark works; the results are meaningless`;

/** A run that takes longer than this is assumed to hang. */
const TIMEOUT_MS = 12 * 60_000;

const { values: flags } = readFlags(HELP, {
  options: {
    cgroup: { type: "string" },
    partitions: { type: "boolean", default: false },
    smoke: { type: "boolean", default: false },
  },
});
if (process.platform !== "linux") exitWithUsageError("the scaling benchmark needs Linux");

exitOnSignals();
setTimeout(() => {
  console.error(`The benchmark did not finish within ${TIMEOUT_MS / 60_000} minutes.`);
  process.exit(1);
}, TIMEOUT_MS);

const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const options: MeasureOptions = {
  schedule: flags.smoke ? SMOKE_SCHEDULE : FULL_SCHEDULE,
  loadProgram: await compile(
    { entryPoints: [pathOf("./load.ts")] },
    pathOf("../../dist/scale-load.mjs"),
  ),
  parentCgroup: flags.cgroup ?? ownCgroup(),
};
const { cpu, cores, system, node, commit } = describeMachine(pathOf("../../.."));
console.log(`${cpu}, ${cores} cores, ${system}, Node ${node}, commit ${commit}`);
console.log(`\n${await (flags.partitions ? benchmarkPartitions(options) : benchmarkGroups())}`);
if (flags.smoke) console.log("\nThis was a smoke test. Its results are meaningless.");
process.exit(0);

async function benchmarkGroups(): Promise<string> {
  const results: ScaleResult[] = [];
  for (const configuration of CONFIGURATIONS) {
    if (results.length > 0 && !flags.smoke) await waitForIdleDisk();
    console.log(`${Math.round(process.uptime())} s: measuring ${configuration.name}`);
    results.push(await measure(configuration, options));
  }
  return formatReport(results);
}
