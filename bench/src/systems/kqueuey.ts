/** Runs KQueuey clusters: this checkout, the same with edge processes, or the version in another checkout. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Cluster, createCluster } from "../../../test/system/harness/cluster.ts";
import { startedEdges } from "../../../test/system/harness/log-events.ts";
import { freePorts } from "../../../test/system/harness/ports.ts";
import { call } from "../../../test/system/harness/rpc.ts";
import { until } from "../../../test/system/harness/until.ts";
import { DEFAULT_ATTEMPTS } from "../default-queue.ts";
import { QUEUE, type Target } from "../load-protocol.ts";
import { ACCESS_KEY } from "../sqs/signer.ts";
import { AddedNodes } from "./added-nodes.ts";
import { issueCertificates } from "./certificates.ts";
import type { RunningSystem, StartOptions, System } from "./system.ts";

const PROFILER = new URL("../profiler.mjs", import.meta.url).href;
const MONITOR = new URL("../loop-monitor.mjs", import.meta.url).href;
const PROBE_FLAG = "--probe-listen";

/** The version in this checkout, with default settings. */
export const kqueuey: System = {
  name: "kqueuey",
  title: "KQueuey",
  variant: "3 nodes, fsync on a quorum",
  unavailableReason: () => undefined,
  start,
};

/** The same version with two edge processes per node. */
export const kqueueyWithEdges: System = {
  ...kqueuey,
  name: "kqueuey-edges",
  title: "KQueuey with edges",
  start: (folder, options) => start(folder, { ...options, edges: 2 }),
};

/** Returns the version in a built checkout, which runs its own server and its own client library. */
export function baselineAt(checkout: string): System {
  const baseline: System = {
    ...kqueuey,
    name: "baseline",
    title: "Baseline",
    checkout,
    start: (folder, options) => start(folder, options, programOf(baseline)),
  };
  return baseline;
}

/** Returns the `kqueuey` program of a version, or undefined for the one in this checkout. */
export function programOf({ checkout }: System): string | undefined {
  return checkout === undefined ? undefined : join(checkout, "packages/cli/bin/kqueuey.js");
}

async function start(
  folder: string,
  options: StartOptions,
  program?: string,
): Promise<RunningSystem> {
  const { nodes = 3, edges = 0 } = options;
  const certificates = join(folder, "certificates");
  const ca = options.security === "tls" ? await issueCertificates(certificates) : undefined;
  const flags = serverFlags(folder, options);
  const accessKey = options.security === undefined ? undefined : ACCESS_KEY;
  const cluster = await createCluster({
    nodes,
    flags,
    env: profilerVariables,
    links: options.createLinks,
    directory: (id) => join(folder, `node-${id}`),
    ...(program !== undefined && { program }),
    ...(ca !== undefined && { certificates }),
    accessKey,
  });
  try {
    const ids = cluster.nodes.map(({ id }) => id);
    const probeAddresses =
      options.hasProbeListener === true && knowsProbeFlag(program)
        ? (await freePorts(nodes)).map((port) => `127.0.0.1:${port}`)
        : undefined;
    for (const [index, id] of ids.entries()) {
      const peerTls = { KQUEUEY_PEER_TLS_DIRECTORY: join(certificates, `node-${id}`) };
      const probeAddress = probeAddresses?.[index];
      const probeFlags = probeAddress === undefined ? [] : [PROBE_FLAG, probeAddress];
      cluster.start(id, ca === undefined ? {} : peerTls, [], probeFlags);
    }
    const url = cluster.url(await cluster.leader());
    const access = { accessKey, ...(ca !== undefined && { ca: Buffer.from(ca) }) };
    const queue = { queue: QUEUE, attributes: { jobs: { attempts: DEFAULT_ATTEMPTS } } };
    await until(() => call(url, "QueueService/CreateQueue", queue, access), {
      what: `the creation of queue ${QUEUE}`,
    });
    await until(() => ids.every((id) => startedEdges(cluster, id).length >= edges), {
      what: "the edges to start",
    });
    const leader = await cluster.leader({ queue: QUEUE });
    const leaderFirst = [leader, ...ids.filter((id) => id !== leader)];
    const probeUrls = probeAddresses?.map((address) => `http://${address}`) ?? cluster.endpoints;
    const added = new AddedNodes(cluster, { folder, flags, program });
    return Object.assign(wrapCluster(cluster, leaderFirst, ca, added), { probeUrls });
  } catch (error) {
    console.error(cluster.logs());
    await cluster.stop();
    throw error;
  }
}

/** A baseline may be older than the listener for probes, and would then reject its flag. */
function knowsProbeFlag(program: string | undefined): boolean {
  if (program === undefined) return true;
  const help = spawnSync(process.execPath, [program, "serve", "--help"], { encoding: "utf8" });
  return help.stdout.includes(PROBE_FLAG);
}

function serverFlags(folder: string, { security, edges, flags = [] }: StartOptions): string[] {
  // The harness would otherwise use smaller segments than the default.
  const all = ["--wal-segment-bytes", "64MiB", ...flags];
  if (edges !== undefined) all.push("--edges", String(edges));
  if (security === undefined) return all;
  const file = join(folder, "access-keys.yaml");
  writeFileSync(file, `${ACCESS_KEY.id}: ${ACCESS_KEY.secret}\n`, { mode: 0o600 });
  return [...all, "--auth", "all", "--access-keys-file", file];
}

/** Nothing is preloaded without `--profile`, because the monitor's timers would keep the nodes from being idle. */
function profilerVariables(): Record<string, string> {
  const folder = process.env["PROFILE_FOLDER"];
  if (folder === undefined) return {};
  return { NODE_OPTIONS: `--import ${MONITOR} --import ${PROFILER}`, LOOP_MONITOR_FOLDER: folder };
}

function wrapCluster(
  cluster: Cluster,
  leaderFirst: readonly number[],
  ca: string | undefined,
  added: AddedNodes,
): RunningSystem {
  const addresses = leaderFirst.map((id) => cluster.url(id));
  return {
    get target(): Target {
      return { driver: "kqueuey", addresses: [...addresses, ...added.urls], replicas: 3, ca };
    },
    cluster,
    get pids() {
      return [...leaderFirst.map((id) => cluster.program(id).pid), ...added.pids];
    },
    growTo: async (nodes) => {
      while (addresses.length + added.urls.length < nodes) await added.add();
    },
    stop: async () => {
      if (process.env["PROFILE_FOLDER"] !== undefined) await writeProfiles(cluster, leaderFirst);
      await added.stop();
      await cluster.stop();
    },
  };
}

/** Stops the nodes with SIGTERM, which makes `profiler.mjs` write its files. */
async function writeProfiles(cluster: Cluster, leaderFirst: readonly number[]): Promise<void> {
  const programs = leaderFirst.map((id) => cluster.program(id));
  console.log(
    `Profiles, leader of queue ${QUEUE} first: ${programs.map(({ pid }) => pid).join(" ")}`,
  );
  for (const program of programs) program.signal("SIGTERM");
  await Promise.all(programs.map((program) => program.ended()));
}
