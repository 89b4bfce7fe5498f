/**
 * Builds the Dockerfile and runs the image. Each container has its own network namespace, so the node runs with the
 * image's listen addresses, and a client cannot reach it at the loopback address that it advertises.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, type TestContext, test } from "vitest";
import { ROOT } from "../../../scripts/bootstrap.mjs";
import { startCluster } from "../harness/fixture.ts";
import { httpRequest } from "../harness/http-request.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { namespacesUnavailable } from "../lab/capabilities.ts";
import { NamespaceNetwork } from "../lab/namespace-network.ts";
import { certificates } from "../sdk/scenario.ts";
import { run } from "../tools/run.ts";
import { Buildah, type ImageSettings, outputOf, requireBaseImageParts } from "./buildah.ts";

const DOCKERFILE = readFileSync(join(ROOT, "deploy/docker/Dockerfile"), "utf8");

/** The number of each container's network namespace. */
const HOSTS = { first: 1, second: 2, client: 3 } as const;
type ContainerName = keyof typeof HOSTS;

/** Prints the URL of the queue `orders`, and sends a message to the host in that URL, as several AWS SDKs do. */
const SQS_CLIENT = `
  const call = async (url, action, input) => {
    const headers = { "content-type": "application/x-amz-json-1.0", "x-amz-target": "AmazonSQS." + action };
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(input) });
    if (!response.ok) throw new Error(await response.text());
    return await response.json();
  };
  const [endpoint, MessageBody] = process.argv.slice(1);
  const { QueueUrl } = await call(endpoint, "CreateQueue", { QueueName: "orders" });
  await call(QueueUrl, "SendMessage", { QueueUrl, MessageBody });
  console.log(QueueUrl);`;

/** The built image, with the network and the volume of its containers. */
interface Deployment extends ImageSettings {
  readonly buildah: Buildah;
  readonly network: NamespaceNetwork;
  readonly volume: string;
  /** Returns a command prefix that runs a program in a container and in its network namespace. */
  enter(name: ContainerName, ...flags: readonly string[]): readonly string[];
}

async function buildImage(skip: TestContext["skip"]): Promise<Deployment> {
  const reason = namespacesUnavailable();
  if (reason !== undefined) skip(reason);
  const parts = requireBaseImageParts(skip);
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-image-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const buildah = new Buildah(folder);
  const settings = await buildah.build(parts);
  const network = await NamespaceNetwork.create(Object.values(HOSTS));
  onTestFinished(() => network.close());
  const enter: Deployment["enter"] = (name, ...flags) => [
    ...network.enter(HOSTS[name]),
    ...buildah.enter(name, ...flags),
  ];
  return { ...settings, buildah, network, volume: join(folder, "volume"), enter };
}

/** Runs `action` while a new container serves from the volume. It then stops the container and removes it. */
async function withNode(
  deployment: Deployment,
  name: ContainerName,
  action: () => Promise<void>,
): Promise<void> {
  const { buildah, network, volume, entryPoint, defaultArguments, healthCheck } = deployment;
  await buildah.create(name);
  const enter = deployment.enter(name, "--volume", `${volume}:/data`, "--env", "KQUEUEY_AUTH=off");
  const [program, ...args] = [...entryPoint, ...defaultArguments];
  const container = new Program(args, { enter, program });
  onTestFailed(() => console.log(container.output));
  onTestFinished(async () => {
    if (container.running) process.kill(await mainProcessOf(container.pid), "SIGKILL");
    await container.kill();
  });
  const statusOf = async (path: string): Promise<number> => {
    const url = `http://${network.hostOf(HOSTS[name])}:9324${path}`;
    return (await httpRequest(url, { signal: AbortSignal.timeout(15_000) })).status;
  };
  await until(async () => !container.running || (await statusOf("/readyz")) === 200, {
    what: `the container ${name} to be ready`,
  });
  expect(await statusOf("/console/queues")).toBe(200);
  expect(await outputOf(...enter, ...healthCheck)).toBe("");
  const pid = await mainProcessOf(container.pid);
  expect(readFileSync(`/proc/${pid}/status`, "utf8")).toMatch(/^Uid:(\t1000){4}$/m);
  expect(await outputOf("nsenter", `--target=${pid}`, "--uts", "uname", "-n")).toBe(name);

  await action();

  process.kill(pid, "SIGTERM");
  expect((await container.ended()).code).toBe(0);
  expect(container.output.split("\n").filter((line) => !/^(\{|$)/.test(line))).toEqual([]);
  await buildah.remove(name);
}

/** Returns the first descendant of buildah that is not one of its helpers. A container engine signals that process. */
async function mainProcessOf(pid: number): Promise<number> {
  if (!readFileSync(`/proc/${pid}/cmdline`, "utf8").startsWith("buildah")) return pid;
  return await mainProcessOf(Number(await outputOf("pgrep", "--oldest", "--parent", String(pid))));
}

test("the last stage runs no command, so that it builds for another architecture without an emulator", () => {
  expect(DOCKERFILE.split(/^FROM /m).at(-1)).not.toMatch(/^RUN /m);
});

test("the image runs without root, stops on SIGTERM, and keeps its messages under another host name", {
  timeout: 1_200_000,
}, async ({ skip }) => {
  const deployment = await buildImage(skip);
  const { buildah, network, volume, entryPoint } = deployment;
  const clientRoot = await buildah.create(
    "client",
    ...["--add-host", `queue:${network.hostOf(HOSTS.first)}`],
    ...["--add-host", `sqs:${network.hostOf(HOSTS.second)}`],
  );
  expect(DOCKERFILE).toMatch(/^VOLUME \/data$/m);
  // Docker initialises a new volume with the contents and the owner of the image's folder.
  await outputOf("cp", "-a", join(clientRoot, "data"), volume);
  const inClient = (...command: string[]) => outputOf(...deployment.enter("client"), ...command);
  const send = async (endpoint: string, body: string): Promise<void> => {
    const url = await inClient("node", "--input-type=module", "-e", SQS_CLIENT, endpoint, body);
    expect(url).toBe(`${endpoint}/000000000000/orders`);
  };

  await withNode(deployment, "first", () => send("http://queue:9324", "old message"));
  await withNode(deployment, "second", async () => {
    const endpoint = "http://sqs:9324";
    const flags = ["--ack", "--wait", "20s", "--endpoint", endpoint];
    const receive = () => inClient(...entryPoint, "receive", "orders", ...flags);
    expect(await receive()).toContain("old message");
    await send(endpoint, "new message");
    expect(await receive()).toContain("new message");
  });
});

test.for(["http", "https"])(
  "the health check passes only while a node serves %s",
  async (scheme) => {
    const tls = scheme === "https" ? { certificates: await certificates() } : {};
    const cluster = await startCluster({ nodes: 1, ...tls });
    const script = /^HEALTHCHECK .*"-e", "(.*)"\]$/m.exec(DOCKERFILE)?.[1] ?? "";
    const env = { KQUEUEY_CLIENT_LISTEN: `0.0.0.0:${cluster.node(1).clientPort}` };
    const check = () => run(process.execPath, ["-e", script], { env });
    expect(await check()).toEqual({ ok: true, output: "" });
    await cluster.kill(1);
    expect(await check()).toEqual({ ok: false, output: "" });
  },
);
