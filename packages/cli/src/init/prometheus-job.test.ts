/** Tests the Prometheus job among the files of a new cluster. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { generateClusterFiles } from "./cluster-files.ts";
import { parseNodeAddresses } from "./node-addresses.ts";

test("the job has every node as a target, and a key that can only read metrics", async () => {
  const nodes = parseNodeAddresses(["kq1", "[fd00::1]:7000"]);
  const { files } = await generateClusterFiles({ clusterId: "prod", nodes });
  expect(JSON.parse(files.get("prometheus/targets.json") ?? "")).toEqual([
    { targets: ["kq1:9324", "[fd00::1]:7000"] },
  ]);
  const [id, secret] = files.get("prometheus/metrics.key")?.split(":") ?? [];
  expect(files.get("node-2/access-keys.yaml")).toContain(
    `${id}: { secret: "${secret}", allow: [metrics] }`,
  );
});

test("the alert rules are written beside the job, which stays valid under scrape_config_files", async () => {
  const nodes = parseNodeAddresses(["kq1"]);
  const { files } = await generateClusterFiles({ clusterId: "prod", nodes });
  const source = new URL("../../../../deploy/prometheus/alerts.yaml", import.meta.url);
  expect(files.get("prometheus/alerts.yaml")).toBe(readFileSync(source, "utf8"));
  expect(files.get("prometheus/prometheus.yml")).not.toContain("rule_files");
});
