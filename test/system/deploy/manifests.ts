/** Renders the Helm chart, and validates Kubernetes manifests against the published schemas of their kinds. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { run } from "../tools/run.ts";

/** Lints the chart, renders it with `values` (such as "a=1,b=2"), and returns the path of the result. */
export async function renderChart(
  helmFolder: string,
  chart: string,
  values: string,
): Promise<string> {
  const helm = join(helmFolder, "env", "bin", "helm");
  const settings = values === "" ? [] : ["--set", values];
  await outputOf(helm, ["lint", "--strict", chart, ...settings]);
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-rendered-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "chart.yaml");
  writeFileSync(path, await outputOf(helm, ["template", "orders", chart, ...settings]));
  return path;
}

/** Returns `{ kinds, errors }`: the sorted kinds of the objects in the file, and their schema violations. */
export async function validateManifest(validatorFolder: string, path: string): Promise<unknown> {
  const args = ["validate", join(validatorFolder, "schemas"), path];
  return JSON.parse(await outputOf(join(validatorFolder, "validator"), args));
}

async function outputOf(command: string, args: readonly string[]): Promise<string> {
  const { ok, output } = await run(command, args);
  if (!ok) throw new Error(output);
  return output;
}
