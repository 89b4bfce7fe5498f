/** Tests where the real Kubernetes scheduler puts the chart's pods. Machines are Node objects, and no pod runs. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, type TestContext, test } from "vitest";
import { at, listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { ControlPlane } from "./control-plane.ts";
import { CHART } from "./manifests.ts";

interface Machine {
  /** The share of its CPU and memory that other pods have requested. */
  readonly usedPercent: number;
  readonly zone?: string;
  readonly isTainted?: boolean;
}

/** Without any rule, the scheduler would put all three pods on the first of these machines. */
const UNEVEN: readonly Machine[] = [20, 40, 40].map((usedPercent) => ({ usedPercent }));
const ONE_FULL: readonly Machine[] = [20, 40, 97].map((usedPercent) => ({ usedPercent }));
const ONE_WORKER: readonly Machine[] = [{ usedPercent: 20 }, { usedPercent: 0, isTainted: true }];
const ZONES: readonly Machine[] = [..."xyzx"].map((zone, at) => ({
  zone,
  usedPercent: [10, 30, 30, 20][at] ?? 0,
}));
const REQUIRED = "hostSpread=required";

let plane: ControlPlane | undefined;
let started: Promise<void> | undefined;
let pools = 0;
afterAll(() => plane?.stop());

test.for<readonly [string, readonly Machine[], string, string]>([
  ["three machines without zones get one pod each", UNEVEN, "", "0 1 2"],
  ["the pods are spread even without topologyKeys", UNEVEN, "topologyKeys=null", "0 1 2"],
  ["a required spread needs no zone labels", UNEVEN, REQUIRED, "0 1 2"],
  ["three zones get one pod each", ZONES, "", "0 1 2"],
  ["a required spread gives three zones one pod each", ZONES, REQUIRED, "0 1 2"],
  [
    "a required spread leaves a pod pending if a machine is full",
    ONE_FULL,
    REQUIRED,
    "0 1 pending",
  ],
  ["by default, pods share a machine if another is full", ONE_FULL, "", "0 0 1"],
  ["a required spread ignores a machine with a taint", ONE_WORKER, REQUIRED, "0 0 0"],
])("%s", { timeout: 400_000 }, async ([, machines, values, expected], { skip }) => {
  expect(await place(machines, values, skip)).toBe(expected);
});

/** Installs a release on machines of its own, and returns the sorted numbers of the pods' machines. */
async function place(
  machines: readonly Machine[],
  values: string,
  skip: TestContext["skip"],
): Promise<string> {
  const helm = join(requireTool(TOOLS.helm, skip), "env", "bin", "helm");
  plane ??= new ControlPlane(requireTool(TOOLS.controlPlane, skip));
  started ??= plane.start().then(() => plane?.startScheduler());
  await started;
  pools += 1;
  const pool = `pool${pools}`;
  const items = [
    ...machines.flatMap((machine, number) => machineObjects(pool, number, machine)),
    ...[0, 1, 2].map((number) => volumeObject(pool, number)),
  ].map((item) => ({ apiVersion: "v1", ...item }));
  writeFileSync(
    join(plane.folder, "pool.json"),
    JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  );
  await plane.kubectl("create", "--validate=false", "--filename=pool.json");
  const settings = `--set=nodeSelector.pool=${pool},storage.className=${pool},auth=off,${values}`;
  const flags = [`--namespace=${pool}`, "--create-namespace", settings];
  expect(await plane.run(helm, ["install", "orders", CHART, ...flags])).toMatchObject({ ok: true });
  return until(
    async () => {
      const pods = listAt(await plane?.request(`/api/v1/namespaces/${pool}/pods`), "items");
      const places = pods.flatMap((pod) => placeOf(pod) ?? []);
      return places.length === 3 && places.sort().join(" ");
    },
    { what: "the scheduler's decisions", timeoutMs: 120_000, intervalMsMin: 250 },
  );
}

function placeOf(pod: unknown): string | undefined {
  const isRefused = JSON.stringify(at(pod, "status")).includes("topology spread constraints");
  return textAt(at(pod, "spec"), "nodeName").at(-1) ?? (isRefused ? "pending" : undefined);
}

function machineObjects(
  pool: string,
  number: number,
  { usedPercent, zone, isTainted }: Machine,
): object[] {
  const name = `${pool}-${number}`;
  const labels = { pool, "kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone };
  const taints = isTainted === true ? [{ key: "control-plane", effect: "NoSchedule" }] : [];
  const capacity = { cpu: "10", memory: "30000Mi", pods: "100" };
  const requests = { cpu: `${usedPercent * 100}m`, memory: `${usedPercent * 300}Mi` };
  const containers = [{ name: "other", image: "other", resources: { requests } }];
  return [
    { kind: "Node", metadata: { name, labels }, spec: { taints }, status: { capacity } },
    { kind: "Pod", metadata: { name }, spec: { nodeName: name, containers } },
  ];
}

function volumeObject(pool: string, number: number): object {
  const name = `${pool}-${number}`;
  const spec = {
    storageClassName: pool,
    capacity: { storage: "10Gi" },
    accessModes: ["ReadWriteOnce"],
    csi: { driver: "test", volumeHandle: name },
  };
  return { kind: "PersistentVolume", metadata: { name }, spec };
}
