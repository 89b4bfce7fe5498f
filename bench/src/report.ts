/**
 * Writes benchmark results into docs/benchmarks.md, between its two marker comments, and redraws its chart. The tables
 * show only the metrics that matter to a user. The diagnostic metrics are in the console output and the `--json` file.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { barChart } from "./chart.ts";
import type { Result, Results } from "./results.ts";

const PAGE = "docs/benchmarks.md";
const CHART = "docs/benchmarks.svg";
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

const SQS_ACTIONS = {
  sendBatch: "SendMessageBatch",
  receive: "ReceiveMessage",
  deleteBatch: "DeleteMessageBatch",
  send: "SendMessage",
} as const;

/** The row label of each published metric. */
const ROW_LABELS: ReadonlyMap<string, string> = new Map([
  ["perSecond", "Throughput, messages/s"],
  ["fillPerSecond", "Send throughput, messages/s"],
  ["drainPerSecond", "Receive and acknowledge throughput, messages/s"],
  ["confirmP50Ms", "Send latency p50, ms"],
  ["confirmP99Ms", "Send latency p99, ms"],
  ["confirmP999Ms", "Send latency p99.9, ms"],
  ["endToEndP50Ms", "Delivery latency p50, ms"],
  ["endToEndP99Ms", "Delivery latency p99, ms"],
  ["endToEndP999Ms", "Delivery latency p99.9, ms"],
  ["handlerP50Ms", "Time from send to handler p50, ms"],
  ["handlerP99Ms", "Time from send to handler p99, ms"],
  ["confirmPauseMs", "Longest pause in sends, ms"],
  ["deliveryPauseMs", "Longest pause in deliveries, ms"],
  ["lost", "Lost messages"],
  ["duplicated", "Messages delivered more than once"],
  ["restartMs", "Restart time with the largest backlog, ms"],
  ["restartPerGiBMs", "Restart time per GiB of bodies, ms"],
  ["machineCpuPercent", "CPU use of the machine, %"],
  ["pacedMachineCpuPercent", "CPU use of the machine at the fixed rate, %"],
  ["residentMiB", "Memory of the largest server, MiB"],
  ["idleResidentMiB", "Memory of the largest server before any load, MiB"],
  ["serverCpuPerMillion", "Server CPU seconds per million messages"],
  ["driverCpuPerMillion", "Client CPU seconds per million messages"],
  ["diskBytesPerBodyByte", "Bytes written to disk per body byte"],
  ["writtenRatio", "Bytes written at a fan-out of 100, relative to 1"],
  ["latencyRatio", "Delivery latency p50, relative to a direct send"],
  ["allCallsPerSecond", "All four actions, calls/s"],
  ...Object.entries(SQS_ACTIONS).flatMap(([phase, action]): [string, string][] => [
    [`${phase}CallsPerSecond`, `${action}, calls/s`],
    [`${phase}P99Ms`, `${action} latency p99, ms`],
    [`${phase}LeaderCpuMicros`, `${action} leader CPU time, µs per call`],
  ]),
]);

/** Replaces the generated part of docs/benchmarks.md. The chart is redrawn only if the results include W1. */
export function writePage(root: string, results: Results): void {
  const file = join(root, PAGE);
  const page = readFileSync(file, "utf8");
  const [before, after] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (before < 0 || after < before) {
    throw new Error(`cannot write the results: ${PAGE} must contain ${BEGIN} and then ${END}`);
  }
  const text = `${page.slice(0, before + BEGIN.length)}\n\n${tables(results)}\n${page.slice(after)}`;
  writeFileSync(file, text);
  const bars = results.results
    .filter((each) => each.workload === "W1" && each.bodyBytes === 128)
    .filter((each) => each.metric === "perSecond")
    .map((each) => ({ label: systemLabel(each), value: each.median }));
  if (bars.length === 0) return;
  const title = "Batched throughput with 128-byte bodies, messages/s";
  writeFileSync(join(root, CHART), barChart(title, bars));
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

/** Formats one workload as a table with a column per system and a row per published metric. */
function table(title: string, results: readonly Result[]): string {
  const systems = [...new Set(results.map(systemLabel))];
  const runs = Math.max(...results.map((each) => each.runs.length));
  const rows = [...new Set(results.map((each) => each.metric))].flatMap((metric) => {
    const label = rowLabel(metric);
    if (label === undefined) return [];
    const cells = systems.map((system) => {
      const result = results.find((each) => systemLabel(each) === system && each.metric === metric);
      return result === undefined ? "" : formatValue(result.median);
    });
    return [`| ${label} | ${cells.join(" | ")} |`];
  });
  return [
    `### ${results[0]?.workload ?? ""}: ${title}`,
    "",
    `| ${runs === 1 ? "One run" : `Median of ${runs} runs`} | ${systems.join(" | ")} |`,
    `|---|${systems.map(() => "---:").join("|")}|`,
    ...rows,
  ].join("\n");
}

/** Returns the name of a system as its makers spell it. */
export function displayName(system: string): string {
  return SYSTEM_NAMES[system] ?? system;
}

function systemLabel({ system, variant }: Result): string {
  return `${displayName(system)} (${variant})`;
}

/** Returns the label of a metric, or undefined if it is not published. W5's metric names contain the backlog size. */
function rowLabel(metric: string): string | undefined {
  const [, name = metric, backlog] = /^(perSecond|residentMiB)At(\d+)$/.exec(metric) ?? [];
  const label = ROW_LABELS.get(name);
  if (label === undefined || backlog === undefined) return label;
  return `${label} (backlog of ${formatValue(Number(backlog))})`;
}

/** Formats a measured value, with decimals only if it is small. */
export function formatValue(value: number): string {
  return value.toLocaleString("en-US", { maximumFractionDigits: value < 100 ? 2 : 0 });
}
