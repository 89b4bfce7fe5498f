/**
 * `npm run docs`: rewrites the reference tables in the docs from the tables in the code. With `--check` it only
 * compares, and fails when a page is out of date. The text around a table is written by hand, in the page itself.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { regenerateManual } from "../../packages/cli/src/manual.ts";
import { ERRORS } from "../../packages/contract/src/errors.ts";
import { describeConfig } from "../../packages/server/src/config/print.ts";
import { METRICS } from "../../packages/server/src/observe/metrics/catalogue.ts";
import { BEHAVIOURS } from "../../packages/server/test/sqs/conformance/index.ts";
import { ROOT } from "../bootstrap.mjs";
import { ATTRIBUTE_NAMES, ATTRIBUTE_VALUES } from "./queue-attributes.ts";

const errors = table(
  ["Code", "HTTP", "Connect, gRPC", "Retryable", "Meaning"],
  Object.entries(ERRORS).map(([code, { http, rpc, retryable, doc }]) => [
    `\`${code}\``,
    String(http),
    `\`${rpc}\``,
    retryable ? "yes" : "no",
    doc,
  ]),
);

const metrics = table(
  ["Metric", "Type", "Labels", "Description"],
  Object.entries(METRICS).map(([name, metric]) => {
    const labels = "labels" in metric ? metric.labels.map((label) => `\`${label}\``) : [];
    return [`\`${name}\``, metric.type, labels.join(", "), metric.help];
  }),
);

const sqsDifferences = table(
  ["Action", "Case", "Amazon SQS", "KQueuey"],
  BEHAVIOURS.flatMap(({ action, behaviour, service, ours }) =>
    ours === undefined ? [] : [[action, behaviour, service, ours]],
  ),
);

const queueAttributes = [
  "## Ranges and defaults",
  table(["Attribute", "Description", "Values", "Default", "Queues"], ATTRIBUTE_VALUES),
  "## Names in each interface",
  table(["Native API", "SQS API", "Command line", "YAML"], ATTRIBUTE_NAMES),
].join("\n\n");

const PAGES: Readonly<Record<string, (page: string) => string | Promise<string>>> = {
  "docs/api/cli.md": regenerateManual,
  "docs/api/errors.md": withTable(errors),
  "docs/api/queue-attributes.md": withTable(queueAttributes),
  "docs/api/sqs.md": withTable(sqsDifferences),
  "docs/operate/config.md": withTable(describeConfig().trimEnd()),
  "docs/operate/metrics.md": withTable(metrics),
};

for (const [path, update] of Object.entries(PAGES)) {
  const current = readFileSync(join(ROOT, path), "utf8");
  const updated = await update(current);
  if (updated === current) continue;
  if (process.argv.includes("--check")) {
    console.log(`${path} is out of date; run npm run docs`);
    process.exitCode = 1;
  } else {
    writeFileSync(join(ROOT, path), updated);
    console.log(`updated ${path}`);
  }
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

/** Returns a function that puts `text` between the two marker comments of a page. */
function withTable(text: string): (page: string) => string {
  const [begin, end] = ["<!-- table: written by npm run docs -->", "<!-- end of table -->"];
  return (page) => {
    const [from, to] = [page.indexOf(begin), page.indexOf(end)];
    if (from < 0 || to < from) throw new Error(`a page lacks the markers ${begin} and ${end}`);
    return `${page.slice(0, from)}${begin}\n\n${text}\n\n${page.slice(to)}`;
  };
}
