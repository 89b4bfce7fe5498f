/** The tables of metrics, grouped by the node that reports them, and the table of alerts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { METRICS } from "../../packages/server/src/observe/metrics/catalogue.ts";
import { ROOT } from "../bootstrap.mjs";
import { code, codeList, table } from "./markdown.ts";

/** The remark in a help text that a heading replaces. It may continue after a comma. */
const REPORTER = / \(reported by (the (?:cluster|queue's|topic's) leader) only(?:, ([^)]+))?\)/;

/** One table of metrics and their descriptions for each kind of reporter. */
export function metricTables(): string {
  const rowsByHeading = new Map<string, string[][]>();
  for (const [name, metric] of Object.entries(METRICS)) {
    const [, reporter = "each node", remark] = REPORTER.exec(metric.help) ?? [];
    const series = "labels" in metric ? `${name}{${metric.labels.join(", ")}}` : name;
    const help = metric.help.replace(REPORTER, remark === undefined ? "" : ` (${remark})`);
    const impliedType = name.endsWith("_total") ? "counter" : "gauge";
    const type = metric.type === impliedType ? "" : ` (${metric.type})`;
    const heading = `### Reported by ${reporter}`;
    rowsByHeading.set(heading, [
      ...(rowsByHeading.get(heading) ?? []),
      [code(series) + type, help],
    ]);
  }
  return [...rowsByHeading]
    .flatMap(([heading, rows]) => [heading, table(["Metric", "Description"], rows)])
    .join("\n\n");
}

/** The names of the alerts of each severity. */
export function alertTable(): string {
  const file = readFileSync(join(ROOT, "deploy/prometheus/alerts.yaml"), "utf8");
  const namesBySeverity = new Map<string, string[]>();
  for (const rule of file.split("- alert: ").slice(1)) {
    const [, name, severity] = /^(\w+).*?severity: (\w+)/s.exec(rule) ?? [];
    if (name === undefined || severity === undefined)
      throw new Error(`an alert has no severity: ${rule}`);
    namesBySeverity.set(severity, [...(namesBySeverity.get(severity) ?? []), name]);
  }
  return table(
    ["Severity", "Alerts"],
    [...namesBySeverity].map(([severity, names]) => [severity, codeList(names)]),
  );
}
