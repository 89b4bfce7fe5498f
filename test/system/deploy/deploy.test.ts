/** Checks the files in `deploy/` with the tools that consume them: Helm, Kubernetes schemas, Prometheus and systemd. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { run, succeeds } from "../tools/run.ts";
import {
  CERTIFICATES,
  CHART,
  OPEN,
  parseObjects,
  renderChart,
  validateManifest,
} from "./manifests.ts";

const DEPLOY = fileURLToPath(new URL("../../../deploy", import.meta.url));
const KINDS = ["NetworkPolicy", "PodDisruptionBudget", "Service", "Service", "StatefulSet"];

test.for([
  { values: "", kinds: KINDS },
  { values: "initialNodes=3,nodes=5,accessKeysSecret=keys,peerAuth=off", kinds: ["Job", ...KINDS] },
  {
    values: "tls.clientSecret=clients,tls.peerSecret=peers,serviceMonitor.enabled=true",
    kinds: [...KINDS, "ServiceMonitor"].toSorted(),
  },
  {
    values: [
      "accessKeysSecret=keys,sealingKeySecret=keys,maintenance=true,nodeSelector.disk=ssd",
      "imagePullSecrets[0].name=registry,tolerations[0].operator=Exists,podAnnotations.a=b",
      "hostSpread=required,podLabels.a=b,tls.peerSecret=peers",
      "extraEnv[0].name=A,extraEnv[0].value=b,envFrom[0].secretRef.name=s3",
      "extraVolumes[0].name=v,extraVolumeMounts[0].name=v,extraVolumeMounts[0].mountPath=/v",
      "serviceMonitor.enabled=true,serviceMonitor.accessKeySecret=watch,serviceMonitor.queues={a}",
    ].join(),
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

test("the pods advertise their namespace, and config overrides the chart's settings unchanged", async ({
  skip,
}) => {
  const helm = join(requireTool(TOOLS.helm, skip), "env", "bin", "helm");
  const config = {
    KQUEUEY_AUTH: false,
    KQUEUEY_SQS_ACCOUNT: 123_456_789_012,
    KQUEUEY_DRAIN_TIMEOUT_MS: "20s",
  };
  const flags = ["--namespace", "prod", "--set-json", `config=${JSON.stringify(config)}`];
  const { output } = await run(helm, ["template", "orders", CHART, ...flags]);
  const settings = Array.from(output.matchAll(/name: KQUEUEY_(\w+), value: "(.*)"/g), (match) =>
    match.slice(1).join("="),
  );
  expect(settings).toEqual([
    "AUTH=off",
    "CLIENT_URL=http://$(POD_NAME).orders-nodes.prod.svc:9324",
    "CLUSTER_ID=orders",
    "DRAIN_NOTICE_MS=5s",
    "DRAIN_TIMEOUT_MS=20s",
    "PEERS=1@orders-0.orders-nodes:9325,2@orders-1.orders-nodes:9325,3@orders-2.orders-nodes:9325",
    "SQS_ACCOUNT=123456789012",
  ]);
});

test("without lookup, initialNodes keeps the pod template unchanged and adds the scale-down hook", async ({
  skip,
}) => {
  const helm = requireTool(TOOLS.helm, skip);
  const render = async (values: string) =>
    readFileSync(await renderChart(helm, CHART, values), "utf8");
  const [before, after] = [await render("nodes=5"), await render("initialNodes=5,nodes=3")];
  expect(before).not.toContain("kind: Job");
  expect(after).toContain(before.replace("replicas: 5", "replicas: 3").trim());
  expect(after).toContain("helm.sh/hook: pre-rollback,pre-upgrade");
  await expect(render("initialNodes=5,nodes=2")).rejects.toThrow("cannot shrink below 3");
});

test("the scale-down Job has its own annotations, so the nodes' sidecar does not keep it running", async ({
  skip,
}) => {
  const values = "initialNodes=3,podAnnotations.sidecar=inject,scaleDownPodAnnotations.team=ops";
  const rendered = await renderChart(requireTool(TOOLS.helm, skip), CHART, values);
  const kindsWith = (text: string) =>
    readFileSync(rendered, "utf8")
      .split(/^---$/m)
      .filter((manifest) => manifest.includes(text))
      .map((manifest) => /^kind: (\w+)/m.exec(manifest)?.[1]);
  expect(kindsWith('"sidecar": "inject"')).toEqual(["StatefulSet"]);
  expect(kindsWith('"team": "ops"')).toEqual(["Job"]);
});

test("no pod mounts the token of the default service account", async ({ skip }) => {
  const rendered = await renderChart(requireTool(TOOLS.helm, skip), CHART, "initialNodes=3");
  const settings = readFileSync(rendered, "utf8").match(/automountServiceAccountToken: false/g);
  expect(settings).toHaveLength(2);
});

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

test("the manifests for cert-manager are valid, and their two CAs keep their keys at a renewal", async ({
  skip,
}) => {
  const validator = requireTool(TOOLS.manifestValidator, skip);
  expect(await validateManifest(validator, CERTIFICATES)).toMatchObject({ errors: [] });
  const objects = parseObjects(readFileSync(CERTIFICATES, "utf8"));
  for (const name of ["orders-clients", "orders-peers"]) {
    const ca = `${name}-ca`;
    expect(objects).toMatchObject({
      [`Certificate/${name}`]: { spec: { secretName: name, issuerRef: { name: ca } } },
      [`Issuer/${ca}`]: { spec: { ca: { secretName: ca } } },
      [`Certificate/${ca}`]: {
        spec: { isCA: true, secretName: ca, privateKey: { rotationPolicy: "Never" } },
      },
    });
  }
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

test("systemd accepts the unit file, and rates its exposure at most 2.5", async ({ skip }) => {
  const unit = join(DEPLOY, "systemd/kqueuey.service");
  if (!(await succeeds("systemd-analyze", "--version"))) return skip("no systemd-analyze");
  expect(await run("systemd-analyze", ["verify", unit])).toEqual({ ok: true, output: "" });
  const rating = await run("systemd-analyze", [
    "security",
    "--offline=yes",
    "--threshold=25",
    unit,
  ]);
  expect(rating).toMatchObject({ ok: true });
});

test.for([
  { config: "# storageDirectory: /elsewhere\n", directory: "/var/lib/kqueuey" },
  { config: "storageDirectory: /elsewhere\n", directory: "" },
])(
  "the unit sets the data directory '$directory' for the configuration $config",
  async ({ config, directory }) => {
    const folder = mkdtempSync(join(tmpdir(), "kqueuey-unit-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, "config.yaml"), config);
    const unit = readFileSync(join(DEPLOY, "systemd/kqueuey.service"), "utf8");
    const script = (/^ExecStart=\/bin\/sh -c '(.*)'$/m.exec(unit)?.[1] ?? "")
      .replaceAll("$$", "$")
      .replace("/etc/kqueuey.yaml", "config.yaml")
      .replace(/exec kqueuey .*/, "printenv KQUEUEY_STORAGE_DIRECTORY");
    expect((await run("sh", ["-c", script], { cwd: folder })).output.trim()).toBe(directory);
  },
);

test("a numeric image tag keeps its digits", async ({ skip }) => {
  const helm = join(requireTool(TOOLS.helm, skip), "env", "bin", "helm");
  const { output } = await run(helm, [
    "template",
    "orders",
    CHART,
    `--set=${OPEN}`,
    "--set-json",
    "image.tag=20270102",
  ]);
  expect(output).toContain('image: "kqueuey:20270102"');
});
