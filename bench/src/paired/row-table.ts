/** Collects the results of the main benchmarks, and prints each one with its evidence as soon as it is known. */
import type { Measurements } from "../load-protocol.ts";
import { formatValue } from "../report.ts";
import { median, quantile } from "../results.ts";
import type { RowName } from "./method.ts";
import { ratiosOf, type SampleSeries, valuesOf } from "./sampling.ts";

/** One line of the table, with the value of every sample or pair. */
interface Line {
  readonly row: RowName;
  readonly subject: string;
  readonly measure: string;
  readonly values: readonly number[];
}

/** The raw measurements of one subject. */
interface Evidence {
  readonly row: RowName;
  readonly subject: string;
  readonly warmUp?: readonly Measurements[];
  readonly samples: readonly Measurements[];
}

/** The results of one run. */
export class RowTable {
  readonly lines: Line[] = [];
  readonly evidence: Evidence[] = [];

  add(line: Line): void {
    this.lines.push(line);
    console.log(`* ${line.row}, ${line.subject}: ${line.measure}: ${formatSummary(line.values)}`);
  }

  /** Adds the rate of one subject. The printed rates show whether it was warm, and whether it stayed warm. */
  addRates(row: RowName, { subject, warmUp, samples }: SampleSeries, measure: string): void {
    const rates = (of: readonly Measurements[]): string =>
      valuesOf(of, "perSecond").map(Math.round).join(" ");
    this.evidence.push({ row, subject: subject.name, warmUp, samples });
    this.add({ row, subject: subject.name, measure, values: valuesOf(samples, "perSecond") });
    if (warmUp.length > 0) console.log(`    warm-up: ${rates(warmUp)}`);
    if (samples.length > 1) console.log(`    samples: ${rates(samples)}`);
    console.log(`    ${formatCosts(samples)}`);
  }

  /** Adds the ratio of two subjects' rates in each pair. */
  addRatio(row: RowName, series: SampleSeries, reference: SampleSeries): void {
    const rates = valuesOf(series.samples, "perSecond");
    const referenceRates = valuesOf(reference.samples, "perSecond");
    const measure = `rate relative to ${reference.subject.name}`;
    this.add({
      row,
      subject: series.subject.name,
      measure,
      values: ratiosOf(rates, referenceRates),
    });
    const fastest = ({ warmUp, samples }: SampleSeries): number =>
      Math.max(...valuesOf([...warmUp, ...samples], "perSecond"));
    console.log(
      `    ratio of the fastest turns: ${formatValue(fastest(series) / fastest(reference))}`,
    );
  }

  /** Formats all lines as a Markdown table. */
  format(): string {
    const lines = this.lines.map(
      ({ row, subject, measure, values }) =>
        `| ${row} | ${subject} | ${measure} | ${formatSummary(values)} | ${values.length} |`,
    );
    const header = "| Row | Subject | Measure | Median (quartiles) | Samples |";
    return [header, "|---|---|---|---:|---:|", ...lines].join("\n");
  }
}

function formatSummary(values: readonly number[]): string {
  const at = (fraction: number): string => {
    const value = quantile(values, fraction);
    return value < 1 ? value.toFixed(3) : formatValue(value);
  };
  return values.length === 1 ? at(0.5) : `${at(0.5)} (${at(0.25)} to ${at(0.75)})`;
}

function formatCosts(samples: readonly Measurements[]): string {
  const total = (metric: string): number =>
    valuesOf(samples, metric).reduce((sum, value) => sum + value, 0);
  const micros = (metric: string): string =>
    formatValue((total(metric) / total("operations")) * 1e6);
  const typical = (metric: string): number => Math.round(median(valuesOf(samples, metric)));
  const compiler =
    total("compilerCpuSeconds") > 0 ? ` (JIT compiler ${micros("compilerCpuSeconds")})` : "";
  const parts = [
    `CPU µs per operation: servers ${micros("serverCpuSeconds")}${compiler}, client ${micros("driverCpuSeconds")}`,
    `machine ${typical("machineCpuPercent")} % busy`,
    `largest server ${typical("residentMiB")} MiB`,
  ];
  if (total("failedCalls") > 0) parts.push(`${total("failedCalls")} failed calls`);
  if (total("emptyReceives") > 0) parts.push(`${total("emptyReceives")} empty receives`);
  return parts.join("; ");
}
