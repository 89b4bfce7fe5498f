/**
 * Writes benchmark results into docs/benchmarks.md, between its two marker comments. The tables show only the main
 * metrics, each with its range. The other metrics are in the console output and the `--json` file.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Result, Results } from "./results.ts";

const PAGE = "docs/benchmarks.md";
const BEGIN = "<!-- results: begin -->";
const END = "<!-- results: end -->";

const SYSTEM_NAMES: Readonly<Record<string, string>> = {
  kqueuey: "KQueuey",
  kafka: "Kafka",
  elasticmq: "ElasticMQ",
  nats: "NATS",
  rabbitmq: "RabbitMQ",
  "redis-streams": "Redis Streams",
  bullmq: "BullMQ",
  celery: "Celery",
};

/** The label of each published metric. */
const METRIC_LABELS: ReadonlyMap<string, string> = new Map([
  ["perSecond", "Throughput, messages/s"],
  ["fillPerSecond", "Send throughput, messages/s"],
  ["drainPerSecond", "Receive and acknowledge throughput, messages/s"],
  ["confirmP50Ms", "Send latency p50, ms"],
  ["confirmP99Ms", "Send latency p99, ms"],
  ["endToEndP99Ms", "Delivery latency p99, ms"],
  ["handlerP50Ms", "Time from send to handler p50, ms"],
  ["handlerP99Ms", "Time from send to handler p99, ms"],
  ["confirmPauseMs", "Longest pause in sends, ms"],
  ["deliveryPauseMs", "Longest pause in deliveries, ms"],
  ["lost", "Lost messages"],
  ["duplicated", "Messages delivered more than once"],
  ["restartMs", "Restart time with the largest backlog, ms"],
  ["restartPerGiBMs", "Restart time per GiB of bodies, ms"],
  ["residentMiB", "Memory of the largest server, MiB"],
  ["writtenRatio", "Bytes written at a fan-out of 100, relative to 1"],
  ["latencyRatio", "Delivery latency p50, relative to a direct send"],
  ["allCallsPerSecond", "All four actions, calls/s"],
]);

/** Replaces the generated part of docs/benchmarks.md. */
export function writePage(root: string, results: Results): void {
  const file = join(root, PAGE);
  const page = readFileSync(file, "utf8");
  const [before, after] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (before < 0 || after < before) {
    throw new Error(`cannot write the results: ${PAGE} must contain ${BEGIN} and then ${END}`);
  }
  const text = `${page.slice(0, before + BEGIN.length)}\n\n${tables(results)}\n${page.slice(after)}`;
  writeFileSync(file, text);
}

function tables({ machine, results, skipped }: Results): string {
  const parts = [
    `Hardware: ${machine.cpu}, ${machine.cores} cores, ${machine.memoryGiB} GiB of memory, ${machine.system}, ` +
      `Node ${machine.node}.\nMeasured on ${machine.at.slice(0, 10)} at commit \`${machine.commit}\`.`,
  ];
  for (const skip of skipped) parts.push(`Not measured: ${skip.system}, because ${skip.why}.`);
  const titles = [...new Set(results.map((each) => each.title))];
  for (const title of titles) {
    const rows = results.filter((each) => each.title === title);
    parts.push(table(title, rows));
  }
  return `${parts.join("\n\n")}\n`;
}

/** Formats one workload as a table with a row per system and a column per published metric. */
function table(title: string, results: readonly Result[]): string {
  const runs = Math.min(...results.map((each) => each.runs.length));
  const metrics = [...new Set(results.map((each) => each.metric))].filter(
    (metric) => metricLabel(metric) !== undefined,
  );
  const rows = [...new Set(results.map(systemLabel))].map((system) => {
    const cells = metrics.map((metric) => {
      const result = results.find((each) => systemLabel(each) === system && each.metric === metric);
      return result === undefined ? "" : formatResult(result);
    });
    return `| ${system} | ${cells.join(" | ")} |`;
  });
  return [
    `### \`${results[0]?.name ?? ""}\`: ${title}`,
    "",
    `| ${runs === 1 ? "One run" : `Median of ${runs} runs`} | ${metrics.map(metricLabel).join(" | ")} |`,
    `|---|${"---:|".repeat(metrics.length)}`,
    ...rows,
  ].join("\n");
}

/** Formats a median, followed by the range of the runs if they differ. */
function formatResult({ median, runs }: Result): string {
  const [lowest, highest] = [Math.min(...runs), Math.max(...runs)].map(formatValue);
  return `${formatValue(median)}${lowest === highest ? "" : ` (${lowest}–${highest})`}`;
}

/** Returns the name of a system as its makers spell it. */
export function displayName(system: string): string {
  return SYSTEM_NAMES[system] ?? system;
}

function systemLabel({ system, variant }: Result): string {
  return `${displayName(system)} (${variant})`;
}

/** Returns the label of a metric, or undefined if it is not published. W5's metric names contain the backlog size. */
function metricLabel(metric: string): string | undefined {
  const [, name = metric, backlog] = /^(perSecond|residentMiB)At(\d+)$/.exec(metric) ?? [];
  const label = METRIC_LABELS.get(name);
  if (label === undefined || backlog === undefined) return label;
  return `${label} (backlog of ${formatValue(Number(backlog))})`;
}

/** Formats a measured value, with decimals only if it is small. */
export function formatValue(value: number): string {
  return value.toLocaleString("en-US", { maximumFractionDigits: value < 100 ? 2 : 0 });
}
