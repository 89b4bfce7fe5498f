/** Installs and upgrades the Helm chart on a real Kubernetes control plane. Each test has its own namespace. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, expect, type TestContext, test } from "vitest";
import { until } from "../harness/until.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { releaseOf } from "../versions/releases.ts";
import { ControlPlane } from "./control-plane.ts";
import { OPEN } from "./manifests.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const CHART = "deploy/helm/kqueuey";
/** Release 0.2.0, whose chart used the release's name as the cluster id. */
const EARLIER_COMMIT = releaseOf("0.2.0").commit;
/** Release 1.3.0, whose chart needed no choice of authentication and had no NetworkPolicy. */
const OPEN_COMMIT = releaseOf("1.3.0").commit;
const PODS = ["orders-0", "orders-1", "orders-2"];
const POD_SPEC = "{.spec.template.spec}";
const NO_CHOICE = "choose how clients authenticate";
const NO_PEER_CHOICE = "choose how the nodes authenticate each other";
const WAIT_MS = 120_000;

let started: Promise<ControlPlane> | undefined;
let running: ControlPlane | undefined;
afterAll(() => running?.stop());

async function startPlane(folder: string): Promise<ControlPlane> {
  running = new ControlPlane(folder);
  await running.start();
  return running;
}

/** Creates a namespace, and returns the commands that operate on the release `orders` in it. */
async function openNamespace(namespace: string, skip: TestContext["skip"]) {
  const program = join(requireTool(TOOLS.helm, skip), "env", "bin", "helm");
  started ??= startPlane(requireTool(TOOLS.controlPlane, skip));
  const plane = await started;
  await plane.kubectl("create", "namespace", namespace);
  const kubectl = (...args: string[]) => plane.kubectl("--namespace", namespace, ...args);
  const helm = async (...args: string[]): Promise<string> => {
    const { ok, output } = await plane.run(program, [...args, "--namespace", namespace]);
    if (!ok) throw new Error(output);
    return output;
  };
  const upgrade = (...flags: string[]) => helm("upgrade", "orders", join(ROOT, CHART), ...flags);
  const read = (object: string, path: string) => kubectl("get", object, "-o", `jsonpath=${path}`);
  const status = (value: string) =>
    JSON.stringify({
      status: {
        phase: "Running",
        conditions: [{ type: "Ready", status: value, lastTransitionTime: "2020-01-01T00:00:00Z" }],
      },
    });
  return {
    plane,
    kubectl,
    helm,
    read,
    upgrade,
    deploy: (...flags: string[]) => upgrade("--install", `--set=${OPEN}`, ...flags),
    /** Installs the chart of an earlier commit, or skips the test if the git history lacks that commit. */
    installEarlier: async (commit: string, values: string) => {
      const folder = mkdtempSync(join(plane.folder, "chart-"));
      const archive = join(folder, "chart.tar");
      const archived = await run("git", ["archive", "-o", archive, commit, CHART], { cwd: ROOT });
      if (!archived.ok) skip(`the git history does not have ${commit}`);
      await run("tar", ["-xf", archive], { cwd: folder });
      await helm("install", "orders", join(folder, CHART), `--set=${values}`);
    },
    setting: (name: string) =>
      read(
        "statefulset/orders",
        `{.spec.template.spec.containers[0].env[?(@.name=="${name}")].value}`,
      ),
    /** Waits for the pods to exist, and reports their readiness in place of the kubelet. */
    report: async (isReady: boolean, pods: readonly string[]) => {
      const patch = ["--subresource=status", "--patch", status(isReady ? "True" : "False")];
      await until(() => kubectl("patch", "pod", ...pods, ...patch), {
        what: `the pods ${pods.join(", ")}`,
        timeoutMs: WAIT_MS,
      });
    },
    /** Waits until the StatefulSet controller has acted on the latest change. */
    reconciled: () =>
      until(
        async () => {
          const path = "{.metadata.generation} {.status.observedGeneration}";
          const [wanted, observed] = (await read("statefulset/orders", path)).split(" ");
          return wanted === observed;
        },
        { what: "the StatefulSet controller", timeoutMs: WAIT_MS },
      ),
  };
}

test("an upgrade fails while a pod is down, and succeeds when repeated later", async ({ skip }) => {
  const { deploy, read, report, reconciled, plane, kubectl } = await openNamespace("held", skip);
  await deploy();
  await report(true, PODS);
  await report(false, ["orders-0"]);
  const pods = () => read("pods", "{.items[*].metadata.uid}");
  const before = await pods();
  await expect(deploy("--set", "image.tag=next")).rejects.toThrow(
    /not ready: orders-0\..*updateStrategy: OnDelete/,
  );
  for (const value of ["maintenance=true", "updateStrategy=OnDelete"]) {
    expect(await deploy("--set", `image.tag=next,${value}`)).toContain("not ready: orders-0.");
    await reconciled();
  }
  expect(await pods()).toBe(before);

  const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name: "orders-2" } };
  writeFileSync(join(plane.folder, "eviction.json"), JSON.stringify(eviction));
  const path = "/api/v1/namespaces/held/pods/orders-2/eviction";
  await expect(kubectl("create", "--raw", path, "-f", "eviction.json")).rejects.toThrow(
    "disruption budget",
  );

  await report(true, ["orders-0"]);
  expect(await deploy("--set", "image.tag=next")).not.toContain("WARNING");
  const image = () => read("pod/orders-2", "{.spec.containers[0].image}");
  await until(async () => (await image()) === "kqueuey:next", {
    what: "the new image",
    timeoutMs: WAIT_MS,
  });
  // The updated pod never becomes ready. Replacing it stops no other pod, so a corrected upgrade is not refused.
  expect(await deploy("--set", "image.tag=fixed")).not.toContain("WARNING");
  await until(async () => (await image()) === "kqueuey:fixed", {
    what: "the corrected image",
    timeoutMs: WAIT_MS,
  });
});

test("an upgrade with OnDelete reverts a pod that is down without stopping another", async ({
  skip,
}) => {
  const { deploy, kubectl, read, report, reconciled } = await openNamespace("reverted", skip);
  await deploy("--set", "image.tag=bad");
  await report(true, PODS);
  await report(false, ["orders-0"]);
  await deploy("--set", "image.tag=good,updateStrategy=OnDelete");
  await reconciled();
  await kubectl("delete", "pod", "orders-0");
  await report(true, ["orders-0"]);
  expect(await read("pods", "{.items[*].spec.containers[0].image}")).toBe(
    "kqueuey:good kqueuey:bad kqueuey:bad",
  );
});

test("deleting the pods ends maintenance mode, although no pod is ready", async ({ skip }) => {
  const { deploy, kubectl, read, report, reconciled } = await openNamespace("restored", skip);
  const commands = () => read("pods", "{.items[*].spec.containers[0].args}");
  await deploy("--set", "maintenance=true");
  await report(false, PODS);
  expect(await commands()).not.toContain("kqueuey serve");
  await deploy("--set", "maintenance=false");
  await reconciled();
  await kubectl("delete", "pods", "--selector", "app.kubernetes.io/instance=orders");
  await report(false, PODS);
  expect((await commands()).match(/kqueuey serve/g)).toHaveLength(PODS.length);
});

test("a new release keeps its cluster id, peers and spread through a scale-up, a volume resize and a reinstallation", async ({
  skip,
}) => {
  const { deploy, helm, kubectl, read, report, setting } = await openNamespace("prod", skip);
  await deploy("--set", "hostSpread=required");
  await report(true, PODS);
  expect(await setting("KQUEUEY_CLUSTER_ID")).toBe("orders.prod");
  await expect(deploy("--set", "nodes=2")).rejects.toThrow("cannot shrink below 3");
  const peers = await setting("KQUEUEY_PEERS");
  await deploy("--set", "nodes=4");
  await report(true, ["orders-3"]);

  const pods = () => read("pods", "{.items[*].metadata.uid}");
  const before = await pods();
  expect(await deploy("--set", "nodes=4,storage.size=50Gi")).toContain("Grow the volumes");
  await kubectl("delete", "statefulset", "orders", "--cascade=orphan");
  expect(await deploy("--set", "nodes=4,storage.size=50Gi")).not.toContain("WARNING");
  const size = "{.spec.volumeClaimTemplates[0].spec.resources.requests.storage}";
  expect(await read("statefulset/orders", size)).toBe("50Gi");
  expect(await setting("KQUEUEY_CLUSTER_ID")).toBe("orders.prod");
  expect(await pods()).toBe(before);

  await helm("uninstall", "orders");
  await expect(deploy("--set", "nodes=3")).rejects.toThrow("data-orders-3 exists");
  await deploy("--set", "nodes=4");
  expect(await setting("KQUEUEY_PEERS")).toBe(peers);
  expect(await setting("KQUEUEY_CLUSTER_ID")).toBe("orders.prod");
  expect(await read("statefulset/orders", POD_SPEC)).toContain("DoNotSchedule");
});

test("an open release of 1.3.0 stays open and gets no NetworkPolicy through upgrades", async ({
  skip,
}) => {
  const { installEarlier, read, setting, upgrade } = await openNamespace("open", skip);
  await installEarlier(OPEN_COMMIT, "");
  for (const flag of ["--reuse-values", "--reset-values"]) {
    await upgrade(flag);
    expect(await setting("KQUEUEY_AUTH")).toBe("off");
    expect(await read("networkpolicies", "{.items[*].metadata.name}")).toBe("");
  }
  // The chart's own variable would override a mode in the Secret.
  await expect(upgrade("--set=envFrom[0].secretRef.name=keys")).rejects.toThrow(NO_CHOICE);
});

test.for([
  ["secret", "accessKeysSecret=keys", "all"],
  ["config", "config.KQUEUEY_AUTH=all", "all"],
  ["env-from", "envFrom[0].secretRef.name=keys", ""],
  ["file", "config.KQUEUEY_CONFIG=/etc/kqueuey.yaml", ""],
] as const)(
  "an upgrade does not open a release of 1.3.0 that is closed through %s",
  async ([name, values, mode], { skip }) => {
    const { installEarlier, setting, upgrade } = await openNamespace(`closed-${name}`, skip);
    await installEarlier(OPEN_COMMIT, values);
    await expect(upgrade("--reset-values")).rejects.toThrow(NO_CHOICE);
    await expect(upgrade(`--set=${values}`)).rejects.toThrow(NO_PEER_CHOICE);
    await upgrade(`--set=${values},peerAuth=off`);
    expect(await setting("KQUEUEY_AUTH")).toBe(mode);
  },
);

test("a release of 2.0.0 with access keys changes no pod until it has a peer setting, and gets peer TLS in two upgrades", async ({
  skip,
}) => {
  const { helm, installEarlier, read, setting, upgrade } = await openNamespace("peers", skip);
  await installEarlier(releaseOf("2.0.0").commit, "accessKeysSecret=keys");
  const before = await read("statefulset/orders", POD_SPEC);
  await expect(upgrade("--reuse-values")).rejects.toThrow(NO_PEER_CHOICE);
  await expect(upgrade("--reuse-values", "--set=tls.peerSecret=peers")).rejects.toThrow(
    "the running nodes have no peer certificate",
  );
  expect(await read("statefulset/orders", POD_SPEC)).toBe(before);

  await upgrade("--reuse-values", "--set=peerAuth=off");
  expect(await setting("KQUEUEY_PEER_AUTH")).toBe("off");
  // The image of 2.0.0 would exit if the rollback left the variable in place.
  await helm("rollback", "orders", "1", "--no-hooks");
  expect(await read("statefulset/orders", POD_SPEC)).toBe(before);

  await upgrade("--reuse-values", "--set=tls.peerSecret=peers,peerAuth=off");
  await upgrade("--reuse-values", "--set=peerAuth=");
  expect(await setting("KQUEUEY_PEER_TLS_DIRECTORY")).toBe("/tls/peers");
  expect(await setting("KQUEUEY_PEER_AUTH")).toBe("");
});

test("a new release needs a choice of authentication, and keeps its NetworkPolicy until it is turned off", async ({
  skip,
}) => {
  const { deploy, read, upgrade } = await openNamespace("new", skip);
  const policies = () => read("networkpolicies", "{.items[*].metadata.name}");
  await expect(upgrade("--install")).rejects.toThrow(NO_CHOICE);
  await deploy();
  await deploy();
  expect(await policies()).toBe("orders-peers");
  await deploy("--set=networkPolicy=false");
  expect(await policies()).toBe("");
});

test("a release of the earlier chart keeps its cluster id, its peers and the names in its certificate", async ({
  skip,
}) => {
  const { deploy, helm, installEarlier, read, report, setting } = await openNamespace(
    "earlier",
    skip,
  );
  await installEarlier(EARLIER_COMMIT, "tls.clientSecret=clients");
  await report(true, PODS);
  await report(false, ["orders-1"]);
  const peers = await setting("KQUEUEY_PEERS");

  await expect(deploy("--set", "nodes=5")).rejects.toThrow("Upgrade it with nodes=3 first");
  // With this flag, the values that the chart has gained since then have no defaults.
  await expect(deploy("--reuse-values")).rejects.toThrow("not ready: orders-1.");
  await deploy("--reuse-values", "--set", "updateStrategy=OnDelete");
  expect(await read("statefulset/orders", POD_SPEC)).toMatch(/podAntiAffinity.*"fsGroup":1000/);
  const strategy = (field: string) => read("statefulset/orders", `{.spec.updateStrategy.${field}}`);
  expect(await strategy("rollingUpdate.partition")).toBe("3");
  await deploy("--reuse-values");
  expect(await strategy("type")).toBe("OnDelete");
  expect(await setting("KQUEUEY_CLUSTER_ID")).toBe("orders");
  await deploy("--reuse-values", "--set", "nodes=5");
  expect(await setting("KQUEUEY_PEERS")).toBe(peers);
  expect(await setting("KQUEUEY_CLIENT_URL")).toBe("https://$(POD_NAME).orders-nodes:9324");

  await helm("uninstall", "orders");
  await deploy("--set", "nodes=5,initialNodes=3");
  expect(await setting("KQUEUEY_PEERS")).toBe(peers);
  expect(await setting("KQUEUEY_CLUSTER_ID")).toBe("orders");
  expect(await read("statefulset/orders", POD_SPEC)).not.toContain("DoNotSchedule");
  await deploy("--set", "nodes=5,hostSpread=required");
  expect(await read("statefulset/orders", POD_SPEC)).toContain("DoNotSchedule");
});
