/** Formats the result of a soak run, for the terminal and for `docs/internals/soak.md`. */
import type { FaultKind, FaultRecord } from "./fault-schedule.ts";
import type { GrowthCheck } from "./growth-check.ts";
import type { Sample } from "./sample.ts";
import { median } from "./trend.ts";

/** The settings, counts and samples of one soak run. */
export interface Result {
  readonly seed: number;
  readonly minutes: number;
  readonly machine: string;
  readonly commit: string;
  readonly at: string;
  readonly clients: number;
  readonly rate: number;
  readonly backlog: number;
  readonly bodyBytes: number;
  readonly acknowledged: number;
  readonly tombstoned: number;
  readonly deliveries: number;
  /** The number of messages whose send failed or had an unknown outcome, plus other calls that failed after retries. */
  readonly failures: number;
  readonly lost: number;
  readonly resurrected: number;
  readonly phantoms: number;
  /** The number of messages that were still in the queue at the end. */
  readonly left: number;
  readonly elections: number;
  readonly faults: readonly FaultRecord[];
  readonly samples: readonly Sample[];
  /** Empty if the run was too short to evaluate growth. */
  readonly growthChecks: readonly GrowthCheck[];
}

/** Describes each failed check. The list is empty if the run passed. */
export function listProblems(result: Result): readonly string[] {
  const counts: readonly (readonly [number, string])[] = [
    [result.lost, "acknowledged messages were never delivered"],
    [result.resurrected, "deliveries were granted after the message's tombstone"],
    [result.phantoms, "deliveries were of messages that were never sent"],
    [result.left, "messages could not be drained"],
  ];
  return [
    ...counts.flatMap(([count, what]) => (count === 0 ? [] : [`${count} ${what}`])),
    ...result.growthChecks
      .filter(({ holds }) => !holds)
      .map(
        ({ what, unit, trend }) =>
          `${what} grew by ${inUnit(trend.growth, unit)} in the second half`,
      ),
  ];
}

/** Formats the result as Markdown tables, which are also readable in a terminal. */
export function describeResult(result: Result): string {
  return [
    table(["Measurement", "Value"], countRows(result)),
    "",
    table(
      ["Fault", "Count", "Recovery time (median)", "Recovery time (maximum)"],
      faultRows(result),
    ),
    "",
    result.growthChecks.length === 0
      ? "The run was too short to evaluate growth."
      : table(
          ["Measurement", "Median", "Growth in the second half", "Bound", "Within bound"],
          result.growthChecks.map(growthCheckRow),
        ),
  ].join("\n");
}

/** Returns the documentation page. `plot` is the path of the SVG relative to that page. */
export function describePage(result: Result, plot: string): string {
  const { at, commit, minutes, seed, machine } = result;
  return [
    INTRODUCTION,
    "## Latest result",
    `Measured on ${at} at commit ${commit}, for ${minutes} minutes with seed ${seed}, on ${machine}. The same machine generated the load.`,
    describeLoad(result),
    `**${describeVerdict(result)}**`,
    describeResult(result),
    `![Throughput, latency, memory, disk and more over time](${plot})\n`,
  ].join("\n\n");
}

const INTRODUCTION = `# The soak

\`npm run soak -- --minutes M\` runs a real cluster of three nodes under constant load and faults, and asks what only time
shows: does memory, a count of file descriptors, the disk or the latency grow without bound, and is anything lost or
delivered after its tombstone. The code is in \`soak/\`; this page is written by \`--write-docs\`.
Latencies are those of a machine that may be busy with other work; numbers of a quiet one are in
[benchmarks](../benchmarks.md).

## How it is judged

- The load is an open loop: clients send at a fixed rate whatever the answers do, and workers leave a standing backlog.
  Every message has a number in its body, and a ledger of a few bytes for each says what became of it.
- Faults come one at a time, the next one when the cluster has healed: those of the nemesis. Processes are killed, asked
  to end and paused; links are cut, slow and lossy; disks are full, slow, stalled, without power; files are damaged,
  taken away and replaced by an older copy; clocks jump. What this machine does not allow is left out and named. In the
  second half whatever ends a process or touches its files hits one node alone, so that a leak in the others shows.
- What is judged is the second half. The slope is Theil and Sen's (the median of the slopes between all pairs of
  points), because checkpoints, garbage collections and faults make points that a least-squares line would follow. The
  slope over the whole window must come to no more than a part of the level and a fixed amount: growth without bound
  is in proportion to time and passes any such bound, a level that sways does not. Memory and descriptors are judged
  for the processes that lived through all of it; of the heap, what a collection of everything left. A node that leads
  for the first time fills caches that followers have no use for: its memory is judged from then on.
- At the end the queue is drained. Lost: acknowledged and never delivered. Delivered after its tombstone: with a higher
  fencing token than the delivery whose tombstone was effective.`;

function describeLoad({ clients, rate, bodyBytes, backlog }: Result): string {
  const load = `${clients} clients sent a total of ${rate} messages per second, each of ${bodyBytes} bytes`;
  return `${load}. The standing backlog was ${formatCount(backlog)} messages.`;
}

function describeVerdict(result: Result): string {
  const problems = listProblems(result);
  if (problems.length > 0) return problems.join("; ");
  const grew = result.growthChecks.length === 0 ? "" : " All growth was within its bound.";
  return `No message was lost or delivered after its tombstone.${grew}`;
}

function countRows(result: Result): string[][] {
  const latencies = (read: (sample: Sample) => number | undefined): string => {
    const values = result.samples.flatMap((sample) => read(sample) ?? []);
    return values.length === 0 ? "–" : `${median(values).toFixed(1)} ms`;
  };
  return [
    ["sends acknowledged", formatCount(result.acknowledged)],
    ["deliveries", formatCount(result.deliveries)],
    ["messages tombstoned", formatCount(result.tombstoned)],
    ["failed sends and calls", formatCount(result.failures)],
    ["acknowledged but lost", formatCount(result.lost)],
    ["delivered after the tombstone", formatCount(result.resurrected)],
    ["delivered but never sent", formatCount(result.phantoms)],
    ["elections", formatCount(result.elections)],
    ["send latency, median of the medians", latencies(({ p50Ms }) => p50Ms)],
    ["send latency, median of the 99th percentiles", latencies(({ p99Ms }) => p99Ms)],
  ];
}

function faultRows({ faults }: Result): string[][] {
  const kinds = [...new Set(faults.map(({ kind }) => kind))];
  return kinds.map((kind: FaultKind) => {
    const healed = faults
      .filter((fault) => fault.kind === kind)
      .map(({ atS, healedAtS }) => healedAtS - atS);
    const longest = Math.max(...healed);
    return [
      kind,
      formatCount(healed.length),
      `${median(healed).toFixed(1)} s`,
      `${longest.toFixed(1)} s`,
    ];
  });
}

function growthCheckRow({ what, unit, trend, bound, holds }: GrowthCheck): string[] {
  const limit = trend.level * bound.ofLevel + bound.plus;
  return [
    what,
    inUnit(trend.level, unit),
    inUnit(trend.growth, unit),
    inUnit(limit, unit),
    holds ? "yes" : "**no**",
  ];
}

function inUnit(value: number, unit: GrowthCheck["unit"]): string {
  return `${value.toFixed(1)} ${unit}`.trim();
}

function formatCount(value: number): string {
  return value.toLocaleString("en-US");
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)].join("\n");
}
