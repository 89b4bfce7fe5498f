/** Formats the result of a workload as Markdown, for the terminal and for the published tables. */
import { median, type Result, type Sample } from "./results.ts";
import type { Workload } from "./workload.ts";

/** The part of a workload that describes its table. */
export type TableOptions = Pick<Workload, "name" | "title" | "metrics" | "caseRatio">;

/** A heading, and a function that formats the samples of one row. */
type Column = readonly [string, (row: readonly Sample[]) => string];

/** Returns a heading, a table of medians with their ranges, the versions of the peers, and the notes. */
export function formatResult(workload: TableOptions, { samples, versions, notes }: Result): string {
  const peers = Object.values(versions);
  const peersLine = peers.length === 0 ? [] : [`Versions: ${peers.join(", ")}.`];
  const table = samples.length === 0 ? [] : [formatTable(workload, samples)];
  return [`### \`${workload.name}\`: ${workload.title}`, ...table, ...peersLine, ...notes].join(
    "\n\n",
  );
}

/** Returns the most memory that one server of each system has used since its start. It is known only on Linux. */
export function formatPeakMemory({ samples }: Result): string {
  const peaks = groupBy(
    samples.filter(({ values }) => (values["peakMiB"] ?? 0) > 0),
    systemLabel,
  ).map(
    (row) => `- ${systemLabel(row[0])}: ${formatValue(Math.max(...valuesOf(row, "peakMiB")))} MiB`,
  );
  return peaks.length === 0 ? "" : ["Peak memory of a server:", ...peaks].join("\n");
}

/** Adds the markers of a workload to a page that lacks them, before the section that follows it in `order`. */
export function addSection(page: string, name: string, order: readonly string[]): string {
  const [begin, end] = markersOf(name);
  const next = order
    .slice(order.indexOf(name) + 1)
    .map((each) => markersOf(each)[0])
    .find((marker) => page.includes(marker));
  if (page.includes(begin) || next === undefined) return page;
  return page.replace(next, `${begin}\n${end}\n\n${next}`);
}

/** Replaces the text between a workload's two markers in a page. The page does not show the baseline. */
export function replaceSection(page: string, workload: TableOptions, result: Result): string {
  const [begin, end] = markersOf(workload.name);
  const [from, to] = [page.indexOf(begin), page.indexOf(end)];
  if (from < 0 || to < from) throw new Error(`the page must contain ${begin} and then ${end}`);
  const samples = result.samples.filter(({ system }) => system.name !== "baseline");
  if (samples.length === 0) throw new Error(`"${workload.name}" has no samples`);
  const { at, commit, cpu, cores, node } = result.machine;
  const machine = ` (${cpu}, ${cores} cores, Node ${node})`;
  // A table names its machine only if that differs from the one in the introduction.
  const introduction = page.slice(0, page.indexOf("<!--"));
  return [
    page.slice(0, from + begin.length),
    formatResult(workload, { ...result, samples }).replaceAll(/ {2,}/g, " "),
    `Measured on ${at.slice(0, 10)} at commit \`${commit}\`${introduction.includes(machine) ? "" : machine}\nwith \`${result.command}\`.`,
    page.slice(to),
  ].join("\n\n");
}

/** Formats a measured value, with decimals only if it is small. */
export function formatValue(value: number): string {
  return value.toLocaleString("en-US", { maximumFractionDigits: value < 100 ? 2 : 0 });
}

/** Prints a line with the time since the runner started. */
export function printProgress(text: string): void {
  console.log(`[${Math.round(process.uptime())} s] ${text}`);
}

function markersOf(name: string): [string, string] {
  return [`<!-- ${name}: begin -->`, `<!-- ${name}: end -->`];
}

function formatTable({ metrics, caseRatio }: TableOptions, samples: readonly Sample[]): string {
  const [[main, mainLabel] = ["", ""]] = Object.entries(metrics);
  const ours = samples.filter(({ system }) => system.name === "kqueuey");
  const others = samples.filter((sample) => !ours.includes(sample));
  const cases = groupBy([...ours, ...others], ({ caseTitle }) => caseTitle);
  const caseColumn: Column = ["Case", ([first]) => first?.caseTitle ?? ""];
  const metricColumns = (select: (row: readonly Sample[]) => readonly Sample[]): Column[] =>
    Object.entries(metrics).map(([metric, label]) => [
      label,
      (row) => summarize(valuesOf(select(row), metric)),
    ]);
  if (caseRatio === undefined) {
    const ratio: Column = [
      "KQueuey's first figure relative to this row",
      (row) =>
        summarize(
          ratiosOf(
            inCase(ours, row),
            row.filter((sample) => others.includes(sample)),
            main,
          ),
        ),
    ];
    return layOut(
      cases.flatMap((ofCase) => groupBy(ofCase, systemLabel)),
      [
        caseColumn,
        ["System", ([first]) => systemLabel(first)],
        ...metricColumns((row) => row),
        ratio,
      ],
    );
  }
  const valueColumn = (heading: string, ofSystem: readonly Sample[]): Column => [
    heading,
    (row) => summarize(valuesOf(inCase(ofSystem, row), main)),
  ];
  const ratioColumn = (peer: readonly Sample[]): Column => [
    `Relative to ${peer[0]?.system.title}`,
    (row) => summarize(ratiosOf(inCase(ours, row), inCase(peer, row), main)),
  ];
  const peers = groupBy(others, systemLabel);
  if (caseRatio === false) {
    const values = [ours, ...peers].map((each) => valueColumn(each[0]?.system.title ?? "", each));
    return layOut(cases, [caseColumn, ...values, ...peers.map(ratioColumn)]);
  }
  const firstCase = (row: readonly Sample[]): Sample[] =>
    inCase(
      ours,
      ours.filter((sample) => sample.loadTitle === row[0]?.loadTitle),
    );
  return layOut(cases, [
    caseColumn,
    ...metricColumns((row) => inCase(ours, row)).toSpliced(1, 0, [
      caseRatio,
      (row) => summarize(ratiosOf(inCase(ours, row), firstCase(row), main)),
    ]),
    ...peers.flatMap((peer) => [
      valueColumn(`${peer[0]?.system.title}: ${mainLabel}`, peer),
      ratioColumn(peer),
    ]),
  ]);
}

/** Aligns labels to the left and figures to the right, and leaves out empty columns. */
function layOut(rows: readonly (readonly Sample[])[], columns: readonly Column[]): string {
  const texts = columns.flatMap(([heading, format]) => {
    const cells = rows.map(format);
    if (cells.every((cell) => cell === "")) return [];
    const width = Math.max(heading.length, ...cells.map((cell) => cell.length));
    const isLabel = heading === "Case" || heading === "System";
    const lines = [heading, isLabel ? "---" : "---:", ...cells];
    return [lines.map((text) => (isLabel ? text.padEnd(width) : text.padStart(width)))];
  });
  const line = (index: number): string => `| ${texts.map((column) => column[index]).join(" | ")} |`;
  return Array.from({ length: rows.length + 2 }, (_, index) => line(index)).join("\n");
}

/** Formats a median, followed by the range if the values differ. */
function summarize(values: readonly number[]): string {
  if (values.length === 0) return "";
  const [lowest, highest] = [Math.min(...values), Math.max(...values)].map(formatValue);
  return `${formatValue(median(values))}${lowest === highest ? "" : ` (${lowest}–${highest})`}`;
}

/** Divides each sample by the reference sample of the same round. A sample without such a partner is left out. */
function ratiosOf(
  samples: readonly Sample[],
  references: readonly Sample[],
  metric: string,
): number[] {
  return samples
    .map(({ run, round, values }) => {
      const partner = references.find((each) => each.run === run && each.round === round);
      return (values[metric] ?? Number.NaN) / (partner?.values[metric] ?? Number.NaN);
    })
    .filter(Number.isFinite);
}

function valuesOf(samples: readonly Sample[], metric: string): number[] {
  return samples.flatMap(({ values }) => values[metric] ?? []);
}

/** Returns the samples that belong to the same case as the first sample of `row`. */
function inCase(samples: readonly Sample[], row: readonly Sample[]): Sample[] {
  return samples.filter(({ caseTitle }) => caseTitle === row[0]?.caseTitle);
}

function groupBy(samples: readonly Sample[], keyOf: (sample: Sample) => string): Sample[][] {
  return [...new Set(samples.map(keyOf))].map((key) =>
    samples.filter((sample) => keyOf(sample) === key),
  );
}

function systemLabel(sample: Sample | undefined): string {
  return sample === undefined ? "" : `${sample.system.title} (${sample.system.variant})`;
}
