/** Tests what the chart renders for individual values, and what its start script passes to the node. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { at, listAt } from "../harness/rpc.ts";
import { run } from "../tools/run.ts";
import { CHART, renderObjects } from "./manifests.ts";

const templateOf = (object: unknown): unknown => at(at(object, "spec"), "template");
const podOf = (object: unknown): unknown => at(templateOf(object), "spec");
const NO_PEER_CHOICE = /set tls.peerSecret, or set peerAuth: off.*without downtime/;

/** Returns the values that the nodes' container has for the variable `name`. */
function valuesOf(name: string, objects: Readonly<Record<string, unknown>>): unknown[] {
  const env = listAt(listAt(podOf(objects["StatefulSet/orders"]), "containers")[0], "env");
  return env.filter((each) => at(each, "name") === name).map((each) => at(each, "value"));
}

test.for([
  ["accessKeySecret", "accessKeysSecret"],
  ["accessKeySecrets", "accessKeysSecret"],
  ["access_keys_secret", "accessKeysSecret"],
  ["accessKeysSecretName", "accessKeysSecret"],
  ["saelingKeySecret", "sealingKeySecret"],
  ["peersAuth", "peerAuth"],
  ["tls.clientsSecret", "tls.clientSecret"],
])("the value %s is refused as a near miss of %s", async ([name, meant], { skip }) => {
  await expect(renderObjects(`${name}=x`, skip)).rejects.toThrow(`${name}: did you mean ${meant}?`);
});

test.for([
  ["auth=off", ["off"]],
  ["auth=false", ["off"]],
  ["auth=all,envFrom[0].secretRef.name=keys", ["all"]],
  ["accessKeysSecret=keys", ["all"]],
  ["auth=null,config.KQUEUEY_AUTH=all", ["all"]],
  ["auth=null,extraEnv[0].name=KQUEUEY_AUTH,extraEnv[0].value=all", ["all"]],
] as const)("the values %s give the nodes the mode %s", async ([values, modes], { skip }) => {
  const objects = await renderObjects(`${values},tls.peerSecret=peers`, skip);
  expect(valuesOf("KQUEUEY_AUTH", objects)).toEqual(modes);
});

test.for([
  ["auth=off", []],
  ["auth=off,peerAuth=off", ["off"]],
  ["accessKeysSecret=keys,tls.peerSecret=peers", []],
  ["accessKeysSecret=keys,tls.peerSecret=peers,image.tag=2.0.0", []],
  ["accessKeysSecret=keys,config.KQUEUEY_PEER_TLS_DIRECTORY=/own", []],
  ["accessKeysSecret=keys,peerAuth=off", ["off"]],
  ["accessKeysSecret=keys,peerAuth=false,tls.peerSecret=peers", ["off"]],
  ["accessKeysSecret=keys,config.KQUEUEY_PEER_AUTH=false", ["off"]],
  ["accessKeysSecret=keys,extraEnv[0].name=KQUEUEY_PEER_AUTH,extraEnv[0].value=off", ["off"]],
] as const)(
  "the values %s give the nodes the peerAuth %j, and the chart generates no certificate",
  async ([values, expected], { skip }) => {
    const objects = await renderObjects(values, skip);
    expect(valuesOf("KQUEUEY_PEER_AUTH", objects)).toEqual(expected);
    expect(Object.keys(objects).filter((name) => name.startsWith("Secret/"))).toEqual([]);
  },
);

test.for([
  ["auth=null", /accessKeysSecret.*auth: off/],
  ["auth=null,envFrom[0].secretRef.name=s3", /accessKeysSecret.*auth: off/],
  ["auth=null,initialNodes=3,accessKeySecret=keys", /did you mean accessKeysSecret/],
  ["auth=off,accessKeysSecret=keys", /accessKeysSecret is set but auth is off/],
  ["auth=keys", /auth must be off or all/],
  ["auth=true", /auth must be off or all/],
  ["accessKeysSecret=keys", NO_PEER_CHOICE],
  ["accessKeysSecret=keys,tls.clientSecret=clients,networkPolicy=true", NO_PEER_CHOICE],
  ["auth=all,envFrom[0].secretRef.name=keys", NO_PEER_CHOICE],
  ["config.KQUEUEY_AUTH=all", NO_PEER_CHOICE],
  ["extraEnv[0].name=KQUEUEY_AUTH,extraEnv[0].value=all", NO_PEER_CHOICE],
  ["peerAuth=true", /peerAuth must be off or empty/],
  ["peerAuth=off,image.tag=2.0.0", /use the chart of 2.0.0/],
  ["networkPolicy.enabled=false", /networkPolicy must be true or false/],
] as const)("a new release does not render with the values %s", async ([values, why], { skip }) => {
  await expect(renderObjects(values, skip)).rejects.toThrow(why);
});

test("the NetworkPolicy admits only the release's nodes to the peer port, and can be turned off", async ({
  skip,
}) => {
  const objects = await renderObjects("", skip);
  const nodes = at(at(objects["StatefulSet/orders"], "spec"), "selector");
  expect(at(objects["NetworkPolicy/orders-peers"], "spec")).toEqual({
    podSelector: nodes,
    policyTypes: ["Ingress"],
    ingress: [
      { ports: [9324, 9326].map((port) => ({ port, protocol: "TCP" })) },
      { ports: [{ port: 9325, protocol: "TCP" }], from: [{ podSelector: nodes }] },
    ],
  });
  const without = await renderObjects("networkPolicy=false", skip);
  expect(without).not.toHaveProperty("NetworkPolicy/orders-peers");
});

test("every name in values.yaml is protected against near misses", async ({ skip }) => {
  const names = readFileSync(join(CHART, "values.yaml"), "utf8").match(/^\w+/gm) ?? [];
  const error = await renderObjects(names.map((name) => `${name}x=1`).join(), skip).catch(String);
  for (const name of names) expect(error).toContain(`did you mean ${name}?`);
});

test("the values of parent charts and other tools are ignored", async ({ skip }) => {
  const values =
    "global.a=b,enabled=true,tags.a=true,serviceAccount.create=true,image.digest=x,_=1";
  expect(await renderObjects(values, skip)).toEqual(await renderObjects("", skip));
});

test("all pods take podLabels, and can leave their user id to OpenShift", async ({ skip }) => {
  const ids = "podSecurityContext.runAsUser=null,podSecurityContext.fsGroup=null";
  const labels = "podLabels.team=7,podLabels.app\\.kubernetes\\.io/instance=other";
  const objects = await renderObjects(`initialNodes=3,${ids},${labels}`, skip);
  for (const object of [objects["StatefulSet/orders"], objects["Job/orders-scale-down"]]) {
    expect(at(podOf(object), "securityContext")).toEqual({
      runAsNonRoot: true,
      fsGroupChangePolicy: "OnRootMismatch",
      seccompProfile: { type: "RuntimeDefault" },
    });
    expect(at(at(templateOf(object), "metadata"), "labels")).toMatchObject({
      team: "7",
      "app.kubernetes.io/instance": "orders",
    });
  }
});

test("helm template adds preferred anti-affinity to the user's rules, unless hostSpread is required", async ({
  skip,
}) => {
  const render = async (values: string) =>
    podOf((await renderObjects(values, skip))["StatefulSet/orders"]);
  const field = "preferredDuringSchedulingIgnoredDuringExecution";
  const pod = await render(`affinity.podAntiAffinity.${field}[0].weight=1`);
  expect(at(pod, "affinity")).toMatchObject({
    podAntiAffinity: { [field]: [{ weight: 1 }, { weight: 100 }] },
  });
  expect(JSON.stringify(pod)).not.toContain("DoNotSchedule");
  expect(JSON.stringify(await render("hostSpread=required"))).toContain("DoNotSchedule");
  await expect(render("hostSpread=true")).rejects.toThrow("required or preferred");
});

test("Argo CD runs a hook that needs Secrets in their wave, and before the StatefulSet", async ({
  skip,
}) => {
  expect(
    await renderObjects("initialNodes=3,accessKeysSecret=keys,peerAuth=off", skip),
  ).toMatchObject({
    "Job/orders-scale-down": { metadata: { annotations: { "argocd.argoproj.io/hook": "Sync" } } },
    "StatefulSet/orders": { metadata: { annotations: { "argocd.argoproj.io/sync-wave": "1" } } },
  });
});

test.for<readonly [Record<string, string>, string]>([
  [
    { CHART_POD_IP: "10.0.0.1", CHART_POD_ZONE: "" },
    "0.0.0.0:9324 0.0.0.0:9325 0.0.0.0:9326 unset",
  ],
  [{ CHART_POD_IP: "fd00::1", CHART_POD_ZONE: "a" }, "[::]:9324 [::]:9325 [::]:9326 a"],
  [{ CHART_POD_IP: "fd00::1", KQUEUEY_PEER_LISTEN: "own:1" }, "[::]:9324 own:1 [::]:9326 unset"],
  [{ CHART_POD_ZONE: "a", KQUEUEY_ZONE: "own" }, "0.0.0.0:9324 0.0.0.0:9325 0.0.0.0:9326 own"],
])(
  "a pod with %j gives its node the addresses and zone %s",
  async ([variables, expected], { skip }) => {
    const [container] = listAt(
      podOf((await renderObjects("", skip))["StatefulSet/orders"]),
      "containers",
    );
    const folder = mkdtempSync(join(tmpdir(), "kqueuey-script-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const program = `#!/bin/sh\necho "$1 $KQUEUEY_CLIENT_LISTEN $KQUEUEY_PEER_LISTEN $KQUEUEY_PROBE_LISTEN \${KQUEUEY_ZONE-unset}"\n`;
    writeFileSync(join(folder, "kqueuey"), program, { mode: 0o755 });
    const image =
      readFileSync(join(CHART, "../../docker/Dockerfile"), "utf8").match(/\w+_LISTEN=\S+/g) ?? [];
    const env = {
      ...Object.fromEntries(image.map((each) => each.split("="))),
      PATH: folder,
      POD_NAME: "orders-0",
      ...variables,
    };
    const { output } = await run("/bin/sh", ["-c", listAt(container, "args").join()], { env });
    expect(output).toBe(`statefulset ${expected}\nserve ${expected}\n`);
  },
);

test("the scale-down Job takes the node affinity, and annotations become strings", async ({
  skip,
}) => {
  const affinity = "affinity.nodeAffinity.a=b,affinity.podAntiAffinity.c=d";
  const objects = await renderObjects(
    `initialNodes=3,${affinity},podAnnotations.scrape=true`,
    skip,
  );
  expect(at(podOf(objects["Job/orders-scale-down"]), "affinity")).toEqual({
    nodeAffinity: { a: "b" },
  });
  const metadata = at(templateOf(objects["StatefulSet/orders"]), "metadata");
  expect(at(metadata, "annotations")).toEqual({ scrape: "true" });
});
