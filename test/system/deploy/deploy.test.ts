/** Checks the files in `deploy/` with the tools that consume them: Helm, Kubernetes schemas, Prometheus and systemd. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { run, succeeds } from "../tools/run.ts";
import { renderChart, validateManifest } from "./manifests.ts";

const DEPLOY = fileURLToPath(new URL("../../../deploy", import.meta.url));
const CHART = join(DEPLOY, "helm/kqueuey");
const KINDS = ["PodDisruptionBudget", "Service", "Service", "StatefulSet"];

test.for([
  { values: "", kinds: KINDS },
  {
    values: "tls.clientSecret=clients,tls.peerSecret=peers,serviceMonitor.enabled=true",
    kinds: [...KINDS, "ServiceMonitor"].toSorted(),
  },
])(
  "the chart renders valid manifests with the values $values",
  async ({ values, kinds }, { skip }) => {
    const validator = requireTool(TOOLS.manifestValidator, skip);
    const rendered = await renderChart(requireTool(TOOLS.helm, skip), CHART, values);
    expect(await validateManifest(validator, rendered)).toEqual({ kinds, errors: [] });
  },
);

test("a misspelled field in the chart fails validation", async ({ skip }) => {
  const validator = requireTool(TOOLS.manifestValidator, skip);
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-chart-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(CHART, folder, { recursive: true });
  const nodes = join(folder, "templates/nodes.yaml");
  writeFileSync(nodes, readFileSync(nodes, "utf8").replace("replicas:", "replica:"));
  const rendered = await renderChart(requireTool(TOOLS.helm, skip), folder, "");
  expect(await validateManifest(validator, rendered)).toMatchObject({
    errors: [expect.stringContaining("'replica' not allowed")],
  });
});

test("the KEDA example is a valid ScaledObject", async ({ skip }) => {
  const validator = requireTool(TOOLS.manifestValidator, skip);
  const report = await validateManifest(validator, join(DEPLOY, "keda/workers.yaml"));
  expect(report).toEqual({ kinds: ["ScaledObject"], errors: [] });
});

test("promtool accepts the alert rules", async ({ skip }) => {
  if (!(await succeeds("promtool", "--version")))
    return skip("no promtool: apt-get install prometheus");
  const { output } = await run("promtool", [
    "check",
    "rules",
    join(DEPLOY, "prometheus/alerts.yaml"),
  ]);
  expect(output).toContain("SUCCESS");
});

test("systemd accepts the unit file", async ({ skip }) => {
  const unit = join(DEPLOY, "systemd/kqueuey.service");
  if (!(await succeeds("systemd-analyze", "--version"))) return skip("no systemd-analyze");
  expect(await run("systemd-analyze", ["verify", unit])).toEqual({ ok: true, output: "" });
});
