/**
 * Tests the chart's spread with local volumes, which tie each pod to its first machine, and with the real Kubernetes
 * scheduler. Machines are Node objects, and no pod runs. Each test has its own namespace, machines and storage class.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, type TestContext, test, vi } from "vitest";
import { ROOT } from "../../../scripts/bootstrap.mjs";
import { at, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";
import { releaseOf } from "../versions/releases.ts";
import { ControlPlane } from "./control-plane.ts";
import { CHART } from "./manifests.ts";

const RELAXED = "hostSpread changes from required to preferred";
const PENDING = "pending";
const HOST_LABEL = "kubernetes.io/hostname";

vi.setConfig({ testTimeout: 600_000 });

let plane: ControlPlane | undefined;
let started: Promise<void> | undefined;
afterAll(() => plane?.stop());

test("the pods of a new release return to their volumes after a machine is added", async ({
  skip,
}) => {
  const release = await openRelease("new", skip);
  await release.addMachines("a");
  expect(await release.deploy(CHART)).toContain(
    "kubectl get pods --namespace new --selector app.kubernetes.io/instance=orders --output wide",
  );
  expect(await release.places()).toBe("a a a");
  await release.addMachines("b");
  await release.deletePods();
  expect(await release.places()).toBe("a a a");
});

test("a release of 1.2.0 with a machine for each pod keeps its required spread", async ({
  skip,
}) => {
  const release = await openRelease("healthy", skip);
  await release.addMachines("a", "b", "c");
  await release.deploy(await release.earlierChart());
  expect(await release.places()).toBe("a b c");
  expect(await release.deploy(CHART)).not.toContain("WARNING");
  expect(await release.spread()).toBe("required");

  // A pod that waits for its own machine does not share one.
  await release.kubectl("cordon", "healthy-c");
  await release.deletePods();
  expect(await release.places()).toBe(`a b ${PENDING}`);
  await release.deploy(CHART);
  expect(await release.spread()).toBe("required");
});

test("a release of 1.2.0 keeps its required spread while a new pod waits for a volume", async ({
  skip,
}) => {
  const release = await openRelease("waiting", skip);
  await release.addMachines("a", "b");
  await release.create([machine("waiting", "waiting-c")]);
  await release.deploy(await release.earlierChart());
  expect(await release.places()).toBe(`a b ${PENDING}`);
  await release.deploy(CHART);
  expect(await release.spread()).toBe("required");
});

test("a release of 1.2.0 whose pods share a machine gets a preferred spread, unless hostSpread is set", async ({
  skip,
}) => {
  const release = await openRelease("shared", skip);
  await release.addMachines("a");
  await release.deploy(await release.earlierChart());
  expect(await release.places()).toBe("a a a");
  expect(await release.deploy(CHART, "--set=hostSpread=required")).not.toContain(RELAXED);
  expect(await release.spread()).toBe("required");
  expect(await release.places()).toBe("a a a");

  expect(await release.deploy(CHART)).toContain(RELAXED);
  await release.addMachines("b");
  await release.deletePods();
  expect(await release.places()).toBe("a a a");
});

test("an upgrade schedules the pods that 1.2.0 has left pending, and later upgrades keep the preferred spread", async ({
  skip,
}) => {
  const release = await openRelease("stranded", skip);
  await release.addMachines("a");
  await release.deploy(await release.earlierChart());
  expect(await release.places()).toBe("a a a");
  await release.addMachines("b");
  await release.deletePods();
  expect(await release.places()).toBe(`a ${PENDING} ${PENDING}`);

  const flags = ["--reuse-values", "--set=updateStrategy=RollingUpdate"];
  expect(await release.deploy(CHART, ...flags)).toContain(RELAXED);
  await release.deletePods("--field-selector=spec.nodeName=");
  expect(await release.places()).toBe("a a a");

  // While the machine is drained, no pod shows that the volumes share it.
  await release.kubectl("cordon", "stranded-a");
  await release.deletePods();
  expect(await release.places()).toBe(`${PENDING} ${PENDING} ${PENDING}`);
  expect(await release.deploy(CHART)).not.toContain(RELAXED);
  expect(await release.spread()).toBe("preferred");
});

test("a stranded pod beside two running ones is repaired by an upgrade with OnDelete", async ({
  skip,
}) => {
  const release = await openRelease("running", skip);
  await release.addMachines("a");
  await release.deploy(await release.earlierChart());
  expect(await release.places()).toBe("a a a");
  await release.addMachines("b");
  await release.deletePods("--field-selector=metadata.name=orders-1");
  expect(await release.places()).toBe(`a a ${PENDING}`);
  const patch = JSON.stringify({ status: { conditions: [{ type: "Ready", status: "True" }] } });
  for (const pod of ["orders-0", "orders-2"])
    await release.kubectl("patch", "pod", pod, "--subresource=status", `--patch=${patch}`);

  await expect(release.deploy(CHART, "--set=updateStrategy=RollingUpdate")).rejects.toThrow(
    "upgrade with updateStrategy: OnDelete, and delete them",
  );
  expect(await release.deploy(CHART)).toContain(RELAXED);
  await release.deletePods("--field-selector=metadata.name=orders-1");
  expect(await release.places()).toBe("a a a");
});

test("a release that is installed over the claims of 1.2.0 returns to its volumes", async ({
  skip,
}) => {
  const release = await openRelease("again", skip);
  await release.addMachines("a");
  await release.deploy(await release.earlierChart());
  expect(await release.places()).toBe("a a a");
  await release.uninstall();
  await release.deletePods();
  await release.addMachines("b");
  await release.deploy(CHART);
  expect(await release.places()).toBe("a a a");
});

/** Returns the commands that operate on the release `orders` in the namespace `pool`. */
async function openRelease(pool: string, skip: TestContext["skip"]) {
  const helm = join(requireTool(TOOLS.helm, skip), "env", "bin", "helm");
  plane ??= new ControlPlane(requireTool(TOOLS.controlPlane, skip));
  const cluster = plane;
  started ??= cluster.start().then(() => cluster.startScheduler());
  await started;
  const kubectl = (...args: string[]) => cluster.kubectl(`--namespace=${pool}`, ...args);
  const create = async (items: readonly object[]): Promise<void> => {
    const list = { apiVersion: "v1", kind: "List", items };
    writeFileSync(join(cluster.folder, "items.json"), JSON.stringify(list));
    await kubectl("create", "--validate=false", "--filename=items.json");
  };
  const statefulSet = () => cluster.request(`/apis/apps/v1/namespaces/${pool}/statefulsets/orders`);
  await create([storageClass(pool)]);
  return {
    kubectl,
    create,
    addMachines: (...letters: string[]) =>
      create(letters.flatMap((letter) => machineWithVolumes(pool, `${pool}-${letter}`))),
    /** Returns the notes. Unless a flag replaces OnDelete, only the test deletes pods. */
    deploy: async (chart: string, ...flags: string[]): Promise<string> => {
      const values = `nodeSelector.pool=${pool},storage.className=${pool},updateStrategy=OnDelete`;
      const { ok, output } = await cluster.run(helm, [
        ...["upgrade", "--install", "orders", chart, `--set=auth=off,${values}`, ...flags],
        ...[`--namespace=${pool}`, "--create-namespace"],
      ]);
      if (!ok) throw new Error(output);
      await until(async () => isReconciled(await statefulSet()), { what: "the controller" });
      return output;
    },
    uninstall: async (): Promise<void> => {
      const { ok, output } = await cluster.run(helm, [
        "uninstall",
        "orders",
        `--namespace=${pool}`,
      ]);
      if (!ok) throw new Error(output);
    },
    earlierChart: async (): Promise<string> => {
      const { commit } = releaseOf("1.2.0");
      const [archive, path] = [join(cluster.folder, "earlier.tar"), "deploy/helm/kqueuey"];
      const { ok } = await run("git", ["archive", "-o", archive, commit, path], { cwd: ROOT });
      if (!ok) skip(`the git history does not have ${commit}`);
      await run("tar", ["-xf", archive], { cwd: cluster.folder });
      return join(cluster.folder, path);
    },
    deletePods: (selector = "--all") =>
      kubectl("delete", "pods", selector, "--force", "--grace-period=0"),
    spread: async () =>
      JSON.stringify(at(await statefulSet(), "spec")).includes("DoNotSchedule")
        ? "required"
        : "preferred",
    /** Waits until the scheduler has decided on each pod, and returns the sorted letters of their machines. */
    places: () =>
      until(
        async () => {
          const pods = listAt(await cluster.request(`/api/v1/namespaces/${pool}/pods`), "items");
          const places = pods.flatMap((pod) => placeOf(pod) ?? []);
          return places.length === 3 && places.sort().join(" ");
        },
        { what: "the scheduler's decisions", intervalMsMin: 250 },
      ),
  };
}

function isReconciled(set: unknown): boolean {
  const observed = numberAt(at(set, "status"), "observedGeneration");
  return observed === numberAt(at(set, "metadata"), "generation");
}

function placeOf(pod: unknown): string | undefined {
  const status = JSON.stringify(at(pod, "status"));
  const isRefused = /topology spread constraints|were unschedulable/.test(status);
  return textAt(at(pod, "spec"), "nodeName").at(-1) ?? (isRefused ? PENDING : undefined);
}

function storageClass(name: string): object {
  return {
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name },
    provisioner: "kubernetes.io/no-provisioner",
    volumeBindingMode: "WaitForFirstConsumer",
  };
}

function machineWithVolumes(pool: string, name: string): object[] {
  const term = { matchExpressions: [{ key: HOST_LABEL, operator: "In", values: [name] }] };
  const volumes = [0, 1, 2].map((number) => ({
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name: `${name}-${number}` },
    spec: {
      storageClassName: pool,
      capacity: { storage: "10Gi" },
      accessModes: ["ReadWriteOnce"],
      local: { path: `/disks/${number}` },
      nodeAffinity: { required: { nodeSelectorTerms: [term] } },
    },
  }));
  return [machine(pool, name), ...volumes];
}

function machine(pool: string, name: string): object {
  const metadata = { name, labels: { pool, [HOST_LABEL]: name } };
  const status = { capacity: { cpu: "10", memory: "30Gi", pods: "100" } };
  return { apiVersion: "v1", kind: "Node", metadata, status };
}
