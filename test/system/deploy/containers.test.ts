/**
 * Runs the image with runc: as one container, as the Compose file wires it, and as the chart's pods. Each test has a
 * sandbox of its own, and changes neither the mounts, the network nor the control groups of the machine.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFailed, onTestFinished, type TestContext, test, vi } from "vitest";
import { Program } from "../harness/node-process.ts";
import { containersUnavailable } from "../lab/capabilities.ts";
import { type BaseImageParts, Buildah, requireBaseImageParts } from "./buildah.ts";
import { type Container, ContainerEngine, type Image } from "./container-engine.ts";
import { createComposeServices, renderPods } from "./container-options.ts";
import { BRIDGE, Sandbox } from "./sandbox.ts";

/** The exit codes of a container that SIGKILL or SIGTERM has ended without a graceful shutdown. */
const KILLED = 137;
const TERMINATED = 143;
/** Lets a command outlast an election on a busy machine. */
const PATIENT = ["--timeout", "60s"];
const RECEIVE = ["receive", "orders", "--ack", "--wait", "20s", ...PATIENT];
const OPEN = { KQUEUEY_AUTH: "off" };

// The first test that runs also builds the image.
vi.setConfig({ testTimeout: 1_200_000 });

const FOLDER = mkdtempSync(join(tmpdir(), "kqueuey-containers-"));
afterAll(() => rmSync(FOLDER, { recursive: true, force: true }));
let built: Promise<Image> | undefined;

test("one container serves as PID 1 without privileges, and its successor has its messages after SIGKILL", async ({
  skip,
}) => {
  const { engine, image, cli } = await openHost(skip);
  const volumes = { "/data": await engine.createVolume("data") };
  const url = "http://127.0.0.1:9324";
  await engine.publish(9324, "queue");
  const refused = await engine.start(() => ({ names: ["refused"], volumes }));
  expect(await refused.exited()).toBe(2);
  const first = await engine.start(() => ({ names: ["first", "queue"], env: OPEN, volumes }));
  await first.ready();
  expect(await first.exec("cat", "/proc/1/cmdline")).toContain("serve");
  const status = await first.exec("cat", "/proc/1/status");
  expect(status).toMatch(/^Uid:(\t1000){4}$/m);
  expect(status).toMatch(/^CapBnd:\t0+$/m);
  expect(await first.exec(...image.healthCheck)).toBe("");
  await cli(url, "queue", "create", "orders");
  await cli(url, "send", "orders", "from the host");
  await first.signal("SIGHUP");
  await first.exec("kqueuey", "send", "orders", "from the container");
  expect(await stop(first, "SIGKILL")).toBe(KILLED);

  const second = await engine.start(() => ({ names: ["second", "queue"], env: OPEN, volumes }));
  await second.ready();
  expect(await cli(url, ...RECEIVE)).toContain("from the host");
  expect(await cli(url, ...RECEIVE)).toContain("from the container");
  expect(await stop(second, "SIGTERM")).toBe(0);
  expect(second.process.output.split("\n").filter((line) => !line.startsWith("{"))).toEqual([]);
});

test("a container leaves the mounts, the network and the control groups of the machine unchanged", async ({
  skip,
}) => {
  const { engine, sandbox } = await openHost(skip);
  const volumes = { "/data": await engine.createVolume("data") };
  const container = await engine.start(() => ({ names: ["queue"], env: OPEN, volumes }));
  await container.ready();
  const own = (file: string): string => readFileSync(`/proc/self/${file}`, "utf8").trim();
  expect(await container.exec("cat", "/proc/1/cgroup")).toBe(own("cgroup"));
  // Other tests may change the machine at the same time, so this one looks only for its own entries.
  for (const [file, entry] of Object.entries({ mounts: FOLDER, "net/dev": BRIDGE })) {
    expect(await sandbox.run("cat", `/proc/self/${file}`)).toContain(entry);
    expect(own(file)).not.toContain(entry);
  }
});

test("the Compose cluster serves while any one node is down, and keeps its messages when all are recreated", async ({
  skip,
}) => {
  const { engine, cli } = await openHost(skip);
  const services = await createComposeServices(engine);
  const startAll = () => Promise.all(services.map(({ options }) => engine.start(() => options)));
  let nodes = await whenReady(await startAll());
  await nodes[0]?.exec("kqueuey", "queue", "create", "orders");
  // Inside a container, the URLs that the nodes advertise lead to no other node.
  await nodes[1]?.exec("kqueuey", "send", "orders", "from a container");
  for (const [at, { options }] of services.entries()) {
    const other = services.at(at - 1)?.url ?? "";
    expect(await stop(nodes[at], "SIGKILL")).toBe(KILLED);
    await cli(other, "send", "orders", `without node ${at + 1}`, ...PATIENT);
    nodes[at] = await engine.start(() => options);
    await whenReady(nodes);
  }
  expect(await Promise.all(nodes.map((node) => stop(node, "SIGTERM")))).toEqual([0, 0, 0]);

  nodes = await whenReady(await startAll());
  expect(await nodes[2]?.exec("kqueuey", ...RECEIVE)).toContain("from a container");
  for (const [at, { url }] of services.entries())
    expect(await cli(url, ...RECEIVE)).toContain(`without node ${at + 1}`);
});

test("the chart's pods serve with a read-only root, and keep their messages through a rolling restart", async ({
  skip,
}) => {
  const { engine, folder } = await openHost(skip);
  const podOf = await renderPods("drainNotice=0s", folder, skip);
  const startPod = (ordinal: number) => engine.start((address) => podOf(ordinal, address));
  const pods = await whenReady(await Promise.all([0, 1, 2].map(startPod)));
  await expect(pods[0]?.exec("touch", "/kqueuey/file")).rejects.toThrow("Read-only file system");
  expect(await pods[0]?.exec("cat", "/proc/1/status")).toMatch(/^NoNewPrivs:\t1$/m);
  await pods[0]?.exec("kqueuey", "queue", "create", "orders");
  for (const ordinal of [2, 1, 0]) {
    // The manual reloads a pod's keys in this way.
    await pods[ordinal]?.exec("sh", "-c", "kill -HUP 1");
    await pods[ordinal]?.exec("kqueuey", "send", "orders", `from pod ${ordinal}`, ...PATIENT);
    expect(await stop(pods[ordinal], "SIGTERM")).toBe(0);
    pods[ordinal] = await startPod(ordinal);
    await whenReady(pods);
  }
  for (const ordinal of [2, 1, 0])
    expect(await pods[1]?.exec("kqueuey", ...RECEIVE)).toContain(`from pod ${ordinal}`);
});

test("a pod that waits to join exits on SIGTERM", async ({ skip }) => {
  const { engine, folder } = await openHost(skip);
  const podOf = await renderPods("initialNodes=3,nodes=4", folder, skip);
  const { env, volumes } = pauseAtStart("join", folder);
  const pod = await engine.start((address) => {
    const options = podOf(3, address);
    return {
      ...options,
      env: { ...options.env, ...env },
      volumes: { ...options.volumes, ...volumes },
    };
  });
  // The join step is never resumed, so only the signal can end the pod.
  await pod.process.waitForOutput(/paused/);
  expect(await stop(pod, "SIGTERM")).toBe(TERMINATED);
});

test("a node that gets SIGTERM as PID 1 before it listens to signals exits without serving", async ({
  skip,
}) => {
  const { engine, folder } = await openHost(skip);
  const { env, volumes, resume } = pauseAtStart("serve", folder);
  const data = await engine.createVolume("data");
  const node = await engine.start(() => ({
    names: ["queue"],
    env: { ...OPEN, ...env },
    volumes: { "/data": data, ...volumes },
  }));
  await node.process.waitForOutput(/paused/);
  await node.signal("SIGTERM");
  resume();
  expect(await node.exited()).toBe(TERMINATED);
  expect(readdirSync(data)).toEqual([]);
});

test("a node of the Compose file exits on SIGTERM even before the program has been loaded", async ({
  skip,
}) => {
  const { engine, folder } = await openHost(skip);
  const { env, volumes } = pauseAtStart("serve", folder);
  const services = await createComposeServices(engine);
  expect(services).toHaveLength(3);
  for (const { options } of services) {
    const node = await engine.start(() => ({ ...options, env, volumes }));
    await node.process.waitForOutput(/paused/);
    expect(await stop(node, "SIGTERM")).toBe(TERMINATED);
  }
});

/** Returns the settings that pause the `kqueuey` command with this argument, before Node loads the program. */
function pauseAtStart(argument: string, folder: string) {
  const shared = join(folder, "pause");
  mkdirSync(shared);
  const script = `
    const { existsSync, writeSync } = require("node:fs");
    if (process.argv.includes("${argument}")) {
      writeSync(1, "paused\\n");
      while (!existsSync("/pause/resumed")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    }`;
  writeFileSync(join(shared, "pause.cjs"), script);
  return {
    env: { NODE_OPTIONS: "--require=/pause/pause.cjs" },
    volumes: { "/pause": shared },
    resume: () => writeFileSync(join(shared, "resumed"), ""),
  };
}

/** Opens a sandbox with an engine for the current test. */
async function openHost(skip: TestContext["skip"]) {
  const reason = containersUnavailable();
  if (reason !== undefined) skip(reason);
  built ??= buildImage(requireBaseImageParts(skip));
  const image = await built;
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const folder = mkdtempSync(join(FOLDER, "host-"));
  const engine = new ContainerEngine(sandbox, image, folder);
  onTestFailed(() => console.log(engine.output));
  /** Runs the command on the containers' host, and returns its output. */
  const cli = async (endpoint: string, ...args: readonly string[]): Promise<string> => {
    const program = new Program([...args, "--endpoint", endpoint], { enter: sandbox.enter });
    expect((await program.ended()).code, program.output).toBe(0);
    return program.stdout;
  };
  return { image, sandbox, folder, engine, cli };
}

async function buildImage(parts: BaseImageParts): Promise<Image> {
  const buildah = new Buildah(FOLDER);
  const settings = await buildah.build(parts);
  return { ...settings, root: await buildah.create("unpacked") };
}

async function whenReady(containers: Container[]): Promise<Container[]> {
  for (const container of containers) await container.ready();
  return containers;
}

/** Signals a container and returns its exit code. */
async function stop(container: Container | undefined, signal: NodeJS.Signals) {
  await container?.signal(signal);
  return await container?.exited();
}
