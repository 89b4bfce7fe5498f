/** Writes saved results into the tables of docs/benchmarks.md and bench/RESULTS.md, and into the README's chart. */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { exitWithUsageError } from "../../scripts/flags.ts";
import { drawChart } from "./chart.ts";
import { addSection, replaceSection } from "./report.ts";
import type { Result } from "./results.ts";
import type { Workload } from "./workload.ts";
import { WORKLOADS } from "./workloads/table.ts";

const MANUAL = fileURLToPath(new URL("../../docs/benchmarks.md", import.meta.url));
const RESULTS = fileURLToPath(new URL("../RESULTS.md", import.meta.url));
const CHART = fileURLToPath(new URL("../../docs/benchmarks.svg", import.meta.url));

/** Replaces the table of each workload that has samples in a file of results, and keeps the other tables. */
export function publish(file: string): void {
  try {
    const saved: Result[] = JSON.parse(readFileSync(file, "utf8"));
    for (const result of saved) {
      const workload = WORKLOADS.find(({ name }) => name === result.workload);
      if (workload === undefined || result.samples.length === 0) {
        console.error(`Skipped "${result.workload}", which is unknown or has no samples.`);
        process.exitCode = 1;
        continue;
      }
      publishTable(workload, result);
      publishChart(workload, result);
    }
  } catch (error) {
    exitWithUsageError(`cannot publish ${file}: ${String(error)}`);
  }
}

function publishTable(workload: Workload, result: Result): void {
  // The manual has only the table that belongs to its chart.
  const path = workload.chart === undefined ? RESULTS : MANUAL;
  const order = WORKLOADS.map(({ name }) => name);
  const page = addSection(readFileSync(path, "utf8"), workload.name, order);
  writeFileSync(path, replaceSection(page, workload, result));
  console.log(`Wrote the table of "${workload.name}" into ${path}.`);
}

function publishChart({ name, chart }: Workload, result: Result): void {
  if (chart === undefined) return;
  const image = drawChart(chart, result);
  if (image === undefined) {
    console.log(`Left the chart unchanged, because "${name}" ran without a replicated peer.`);
    return;
  }
  writeFileSync(CHART, image);
  console.log(`Wrote the chart of "${name}" into ${CHART}.`);
}
