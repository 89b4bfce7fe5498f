/** Renders the Helm chart, and validates Kubernetes manifests against the published schemas of their kinds. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { onTestFinished, type TestContext } from "vitest";
import { parseAllDocuments } from "yaml";
import { at, textAt } from "../harness/rpc.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";

/** The chart's folder. */
export const CHART: string = fileURLToPath(
  new URL("../../../deploy/helm/kqueuey", import.meta.url),
);
/** The manifests for cert-manager that the manual recommends. */
export const CERTIFICATES: string = join(CHART, "../../cert-manager/certificates.yaml");

/** The value without which a release that has no access keys does not render. */
export const OPEN = "auth=off";

/** Returns the objects of a manifest under keys such as `Service/orders`. */
export function parseObjects(text: string): Readonly<Record<string, unknown>> {
  const objects = parseAllDocuments(text).map((document): unknown => document.toJS());
  return Object.fromEntries(
    objects.map((each) => [
      `${textAt(each, "kind")}/${textAt(at(each, "metadata"), "name")}`,
      each,
    ]),
  );
}

/** Renders the release `orders` with `values`, and returns its objects as `parseObjects` does. */
export async function renderObjects(
  values: string,
  skip: TestContext["skip"],
): Promise<Readonly<Record<string, unknown>>> {
  const helm = join(requireTool(TOOLS.helm, skip), "env", "bin", "helm");
  return parseObjects(await outputOf(helm, ["template", "orders", CHART, ...valueFlags(values)]));
}

/** Returns the Service that the ServiceMonitor selects. The Prometheus Operator puts its name in the label `service`. */
export async function scrapedService(skip: TestContext["skip"]): Promise<string> {
  const objects = await renderObjects("serviceMonitor.enabled=true", skip);
  const selector = at(at(objects["ServiceMonitor/orders"], "spec"), "selector");
  const wanted = Object.entries(at(selector, "matchLabels") ?? {});
  return Object.values(objects)
    .filter((each) => textAt(each, "kind") === "Service")
    .map((each) => at(each, "metadata"))
    .filter((metadata) =>
      wanted.every(([name, value]) => at(at(metadata, "labels"), name) === value),
    )
    .map((metadata) => textAt(metadata, "name"))
    .join();
}

/** Lints the chart, renders it with `values` (such as "a=1,b=2"), and returns the path of the result. */
export async function renderChart(
  helmFolder: string,
  chart: string,
  values: string,
): Promise<string> {
  const helm = join(helmFolder, "env", "bin", "helm");
  const settings = valueFlags(values);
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

/** Turns authentication off, unless `values` make a choice. */
function valueFlags(values: string): string[] {
  return [...(values.includes("accessKeysSecret=") ? [] : [`--set=${OPEN}`]), `--set=${values}`];
}

async function outputOf(command: string, args: readonly string[]): Promise<string> {
  const { ok, output } = await run(command, args);
  if (!ok) throw new Error(output);
  return output;
}
