/**
 * Resizes and backs up a secured release with Helm on a real Kubernetes control plane, while `Kubelet` runs its pods as
 * processes.
 */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { createAdminClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, type TestContext, test } from "vitest";
import { startMinio } from "../harness/minio.ts";
import { Program } from "../harness/node-process.ts";
import { untilReady } from "../harness/pacing.ts";
import { at, listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { ControlPlane } from "./control-plane.ts";
import { Kubelet } from "./kubelet.ts";
import { CERTIFICATES, CHART, parseObjects } from "./manifests.ts";

const NAMESPACE = "prod";
const ACCESS_KEY = { id: "emergency", secret: "0123456789abcdef0123456789abcdef" };
const VALUES = [
  "accessKeysSecret=keys,sealingKeySecret=keys,tls.clientSecret=node-1,tls.peerSecret=node-1",
  "drainNotice=0s,config.KQUEUEY_WAL_SEGMENT_BYTES=16MiB",
].join();
const BACKLOG_MESSAGES = 100;
const WAIT_MS = 300_000;

test("a secured release grows from 3 to 5 nodes, shrinks to 3, grows to 4 and rolls back without losing a message", {
  timeout: 1_200_000,
}, async ({ skip }) => {
  const release = await openRelease(skip);
  const { admin, helm, kubelet, resize, members, waitForNodes } = release;
  await resize(3);
  await waitForNodes(3);
  const firstPods = await release.podIds();
  const live = await release.fillQueue("live");
  live.workload().startSenders();
  live.workload().startWorkers();
  const backlogs = [await release.fillQueue("early-1"), await release.fillQueue("early-2")];

  await resize(5);
  await waitForNodes(5);
  // New queues go to the groups with the fewest queues, which are those of the new nodes.
  backlogs.push(await release.fillQueue("late-1"), await release.fillQueue("late-2"));

  kubelet.suspended.add("orders-1");
  await until(async () => (await admin.listMembers()).nodes[1]?.healthy === false, {
    what: "node 2 to be down",
  });
  // With a rolling update, the chart would refuse the upgrade before the hook could.
  await expect(resize(3, "OnDelete")).rejects.toThrow("pre-upgrade hooks failed");
  expect([...kubelet.output.values()].join()).toContain("first repair orders-1 (node 2)");
  expect(await release.podIds()).toHaveLength(5);
  expect((await admin.listMembers()).nodes.map(({ role }) => role)).not.toContain("leaving");
  kubelet.suspended.clear();
  await waitForNodes(5);

  await resize(3);
  expect(await members()).toEqual([1, 2, 3]);
  await waitForNodes(3);

  // The volume of orders-3 still holds the data of a removed node.
  await resize(4);
  await waitForNodes(4);
  expect(await members()).toEqual([1, 2, 3, 6]);

  await helm("rollback", "orders");
  expect(await members()).toEqual([1, 2, 3]);
  await waitForNodes(3);

  expect(await release.podIds(), "a resize restarts no pod").toEqual(firstPods);
  await expectCleanDrain(live, ...backlogs);
});

test("after a release has grown from one node, pod 0 joins with a new volume despite a lost DNS query", {
  timeout: 900_000,
}, async ({ skip }) => {
  const { admin, fillQueue, kubelet, members, replacePod, resize, waitForNodes } =
    await openRelease(skip);
  await resize(1);
  await waitForNodes(1);
  const backlog = await fillQueue("jobs");
  await resize(3);
  await waitForNodes(3);

  kubelet.replacedClaims.add("data-orders-0");
  kubelet.loseQuery(`orders.${NAMESPACE}.svc`);
  await replacePod("orders-0");
  await waitForNodes(3);
  expect(await members()).toEqual([2, 3, 4]);

  await replacePod("orders-0");
  await waitForNodes(3);
  expect(await members(), "a pod that keeps its volume keeps its id").toEqual([2, 3, 4]);
  const zones = (await admin.listMembers()).nodes.map(({ zone }) => zone);
  expect(zones.sort()).toEqual(["zone-0", "zone-1", "zone-2"]);
  await expectCleanDrain(backlog);
});

test("a release backs up to a bucket with the credentials of a Secret, and then to a shared volume", {
  timeout: 600_000,
}, async ({ skip }) => {
  if (!existsSync("/dev/shm")) skip("the shared volume needs a second file system, /dev/shm");
  const share = mkdtempSync("/dev/shm/kqueuey-share-");
  onTestFinished(() => rmSync(share, { recursive: true, maxRetries: 5 }));
  const { helm, kubelet } = await openRelease(skip);
  const backUpWith = async (location: string, values: readonly string[]): Promise<void> => {
    await helm(
      "upgrade",
      "--install",
      "orders",
      CHART,
      "--set",
      [VALUES, "nodes=1", ...values].join(),
    );
    const completed = new RegExp(`backup\\.completed.*${location}`);
    await until(() => completed.test(kubelet.output.get("orders-0") ?? ""), {
      what: `a backup to ${location}`,
      timeoutMs: WAIT_MS,
    });
  };

  const { url, env } = await startMinio(kubelet.folder, skip);
  mkdirSync(join(kubelet.folder, "s3"));
  for (const [name, value] of Object.entries(env))
    writeFileSync(join(kubelet.folder, "s3", name), value);
  await backUpWith("s3://backups/orders", [
    "backupTo=s3://backups/orders,envFrom[0].secretRef.name=s3",
    // Even if the Secret does not reach the pod, the AWS SDK must contact nothing but MinIO.
    `config.AWS_ENDPOINT_URL_S3=${url},config.AWS_EC2_METADATA_DISABLED=true`,
  ]);

  symlinkSync(share, join(kubelet.folder, "shared-claim"));
  await backUpWith("shared-claim", [
    "backupTo=/backups,extraVolumeMounts[0].name=share,extraVolumeMounts[0].mountPath=/backups",
    "extraVolumes[0].name=share,extraVolumes[0].persistentVolumeClaim.claimName=shared-claim",
  ]);
  expect(existsSync(join(share, "backups"))).toBe(true);
});

/** Starts a control plane and a kubelet, and returns the commands that operate on the release `orders`. */
async function openRelease(skip: TestContext["skip"]) {
  if (process.platform !== "linux") skip("only Linux has more than one loopback address");
  const program = join(requireTool(TOOLS.helm, skip), "env", "bin", "helm");
  const plane = new ControlPlane(requireTool(TOOLS.controlPlane, skip));
  const kubelet = new Kubelet(plane, NAMESPACE);
  onTestFinished(() => kubelet.stop().finally(() => plane.stop()));
  onTestFailed(() => {
    for (const [name, output] of kubelet.output) console.log(`--- ${name}\n${output}`);
  });
  await plane.start();
  await plane.kubectl("create", "namespace", NAMESPACE);
  const ca = await writeSecrets(kubelet);
  kubelet.start();

  const endpoints = [0, 1, 2]
    .flatMap((at) => kubelet.addressesOf(`orders-${at}`))
    .map((address) => `https://${address}:9324`);
  const access = { endpoints, accessKey: ACCESS_KEY };
  // The nodes advertise names that only the pods can resolve.
  const admin = createAdminClient({ ...access, tls: { ca }, discover: false });
  const helm = async (...args: string[]): Promise<void> => {
    const { ok, output } = await plane.run(program, [...args, "--namespace", NAMESPACE]);
    if (!ok) throw new Error(output);
  };
  const podIds = async (): Promise<string[]> => {
    const flags = ["--selector=app.kubernetes.io/name=kqueuey", `--namespace=${NAMESPACE}`];
    const format = "--output=jsonpath={.items[*].metadata.uid}";
    return (await plane.kubectl("get", "pods", format, ...flags)).split(" ");
  };
  const isReady = async (name: string): Promise<boolean> => {
    const pod = await plane.request(`/api/v1/namespaces/${NAMESPACE}/pods/${name}`);
    return listAt(at(pod, "status"), "conditions").some((each) => at(each, "status") === "True");
  };
  return {
    admin,
    helm,
    kubelet,
    podIds,
    /** Deletes a pod, and waits until its successor is ready at another address. */
    replacePod: async (name: string) => {
      const address = kubelet.addressOf(name);
      await plane.kubectl("delete", "pod", name, `--namespace=${NAMESPACE}`);
      await until(async () => kubelet.addressOf(name) !== address && (await isReady(name)), {
        what: `${name} to be ready`,
        timeoutMs: WAIT_MS,
        intervalMsMin: 500,
      });
    },
    resize: (nodes: number, strategy = "RollingUpdate") =>
      helm(
        "upgrade",
        "--install",
        "orders",
        CHART,
        "--set",
        `${VALUES},nodes=${nodes},updateStrategy=${strategy}`,
      ),
    members: async () => (await admin.listMembers()).nodes.map(({ id }) => id),
    /** Waits until the release has this many ready pods and healthy members, and no replica has to move. */
    waitForNodes: (count: number) =>
      untilReady(
        async () => {
          const { nodes } = await admin.listMembers();
          if (nodes.length !== count || nodes.some(({ healthy }) => !healthy)) return false;
          for (let at = 0; at < count; at++) if (!(await isReady(`orders-${at}`))) return false;
          const { running, next } = await admin.getPlan();
          return running.length + next.length === 0 && (await podIds()).length === count;
        },
        { what: `${count} healthy nodes`, timeoutMs: WAIT_MS },
      ),
    fillQueue: async (name: string) => {
      const queue = { name, batchMax: 9, sendPauseMs: 150, leaseMs: 10_000 };
      const idle = { senders: false, workers: false };
      const load = await startLoad({ ...access, ca, discover: false }, [queue], idle);
      await load.workload().send(BACKLOG_MESSAGES);
      return load;
    },
  };
}

/** Writes the Secrets `keys` and `node-1`, whose certificate serves all pods, and returns the CA's certificate. */
async function writeSecrets(kubelet: Kubelet): Promise<Buffer> {
  const keys = join(kubelet.folder, "keys");
  mkdirSync(keys);
  writeFileSync(join(keys, "access-keys.yaml"), `${ACCESS_KEY.id}: ${ACCESS_KEY.secret}\n`);
  writeFileSync(join(keys, "sealing.key"), Buffer.alloc(32, "sealing").toString("base64"));
  const recommended = Object.values(parseObjects(readFileSync(CERTIFICATES, "utf8")));
  const names = [
    ...recommended.flatMap((object) => listAt(at(object, "spec"), "dnsNames")),
    ...[0, 1, 2, 3, 4].flatMap((at) => kubelet.addressesOf(`orders-${at}`)),
  ];
  const certs = new Program(["certs", `1=${names.join()}`, "--out", kubelet.folder]);
  expect((await certs.ended()).code, certs.output).toBe(0);
  return readFileSync(join(kubelet.folder, "ca.crt"));
}
