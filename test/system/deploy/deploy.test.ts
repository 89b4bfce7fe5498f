/** What this machine can't run, judged by the tools that come with it: the chart by helm, the alerts by Prometheus. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { run, works } from "../sdk/tool-chain.ts";
import { findJudge } from "./judge.ts";

const DEPLOY = fileURLToPath(new URL("../../../deploy", import.meta.url));
const CHART = join(DEPLOY, "helm/kqueuey");
const JUDGE_TIMEOUT_MS = 400_000;

test("helm and Kubernetes find nothing wrong with the chart and the workers", {
  timeout: JUDGE_TIMEOUT_MS,
}, async ({ skip }) => {
  const judge = await findJudge();
  if ("why" in judge) return skip(judge.why);
  const kinds = ["PodDisruptionBudget", "Service", "Service", "StatefulSet"];
  const secured = "tls.clientSecret=clients,tls.peerSecret=peers,serviceMonitor.enabled=true";
  expect(await judge.chart(CHART, ["", secured])).toEqual([
    { kinds, faults: [] },
    { kinds: [...kinds, "ServiceMonitor"].toSorted(), faults: [] },
  ]);
  expect(await judge.files([join(DEPLOY, "keda/workers.yaml")])).toEqual([
    { kinds: ["ScaledObject"], faults: [] },
  ]);

  const folder = mkdtempSync(join(tmpdir(), "kqueuey-chart-"));
  try {
    cpSync(CHART, folder, { recursive: true });
    const nodes = join(folder, "templates/nodes.yaml");
    writeFileSync(nodes, readFileSync(nodes, "utf8").replace("replicas:", "replica:"));
    const [verdict] = await judge.chart(folder, [""]);
    expect(verdict?.faults.join(), "a slip in a field's name is found").toContain(
      "'replica' not allowed",
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("Prometheus takes the alerts", async ({ skip }) => {
  if (!(await works("promtool", "--version")))
    return skip("no promtool: apt-get install prometheus");
  const { output } = await run(
    "promtool",
    ["check", "rules", join(DEPLOY, "prometheus/alerts.yaml")],
    {},
  );
  expect(output).toContain("SUCCESS");
});

test("systemd takes the unit", async ({ skip }) => {
  const unit = join(DEPLOY, "systemd/kqueuey.service");
  if (!(await works("systemd-analyze", "--version"))) return skip("no systemd-analyze");
  expect(await run("systemd-analyze", ["verify", unit], {})).toEqual({ ok: true, output: "" });
});
