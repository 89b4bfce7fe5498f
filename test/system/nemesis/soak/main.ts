/** The entry point of `npm run soak`, which is a long nemesis run that also checks the growth of resources. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describeMachine } from "../../../../bench/src/machine.ts";
import { integerFlag, readFlags } from "../../../../scripts/flags.ts";
import { FAILURES_FOLDER, runPlan } from "../run.ts";
import { checkGrowth } from "./growth-check.ts";
import { drawPlot } from "./plot.ts";
import { describePage, describeResult, type Result } from "./report.ts";
import { soakPlanOf } from "./soak-plan.ts";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));

const HELP = `npm run soak -- [flags]

Runs a three-node cluster under load and faults. The load has small and large batches, partitions,
jobs and a topic. Reports lost, duplicated and altered messages, deliveries after a tombstone, and
growth of memory, disk usage, file descriptors and latency.

  --minutes COUNT     duration; growth is evaluated from 10 minutes up (default 30)
  --seed SEED         seed that selects the faults (default random)
  --rate COUNT        messages per second (default 1500)
  --clients COUNT     number of senders and of workers for each queue (default 4)
  --backlog COUNT     messages that the workers leave in the queues (default 5000)
  --body-bytes COUNT  size of each message body (default 1024)
  --restored          restore the cluster from a backup first, and add requests with call()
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
    restored: { type: "boolean", default: false },
    out: { type: "string", default: join(ROOT, ".kqueuey/soak") },
    "write-docs": { type: "boolean", default: false },
  },
});

const minutes = integerFlag("minutes", flags.minutes, 1);
const seed =
  flags.seed === undefined ? Math.floor(Math.random() * 2 ** 32) : integerFlag("seed", flags.seed);
const options = {
  seed,
  minutes,
  isRestored: flags.restored,
  clients: integerFlag("clients", flags.clients, 1),
  rate: integerFlag("rate", flags.rate, 1),
  backlog: integerFlag("backlog", flags.backlog),
  bodyBytes: integerFlag("body-bytes", flags["body-bytes"]),
};

const title = `${minutes} minutes, seed ${seed}, ${options.rate} messages per second`;
console.log(title);
const outputFolder = join(FAILURES_FOLDER, `soak-${seed}`);
const report = await runPlan(soakPlanOf(options), { outputFolder, onLine: console.log });
const { cpu, cores, memoryGiB, system, node, commit, at } = describeMachine(ROOT);
const machine = `${cores} cores of ${cpu} with ${memoryGiB} GiB, ${system}, Node ${node}`;
const growthChecks = checkGrowth(report.samples, (60 * minutes) / 2);
const result: Result = { ...options, machine, commit, at, ...report, growthChecks };

mkdirSync(flags.out, { recursive: true });
const write = (name: string, text: string): void => writeFileSync(join(flags.out, name), text);
write("soak.json", `${JSON.stringify(result, undefined, 1)}\n`);
write("soak.svg", drawPlot(result.samples, result.faults, `Soak: ${title}`));
if (flags["write-docs"]) write("soak.md", describePage(result, "soak.svg"));
console.log(`\n${describeResult(result)}\n\nwritten to ${flags.out}`);
for (const violation of report.violations) console.log(`FAILED  ${violation}`);
if (report.violations.length === 0) console.log("passed");
else process.exitCode = 1;
