/** Runs a three-node KQueuey cluster for the benchmark, either with an event-loop monitor or as a user would. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type Cluster,
  type ClusterOptions,
  createCluster,
  FIRST_DATA_GROUP,
} from "../../../test/system/harness/cluster.ts";
import { call, listAt } from "../../../test/system/harness/rpc.ts";
import { largestReadMiB, usageOf } from "../resource-usage.ts";
import { CREDENTIALS } from "../sqs/signer.ts";
import { QUEUE } from "../trial.ts";
import { eventually, type RunningSystem, type System } from "./system.ts";

const PROFILER = new URL("../profiler.mjs", import.meta.url).href;
const MONITOR = new URL("../loop-monitor.mjs", import.meta.url).href;

const BASE: Omit<System, "start"> = {
  name: "kqueuey",
  variant: "3 nodes, fsync on a quorum",
  fsync: true,
  startSeconds: 4,
  tunings: [
    { batch: 1_000, senders: 8, receivers: 8 },
    { batch: 500, senders: 8, receivers: 8 },
    { batch: 100, senders: 8, receivers: 8 },
  ],
  unavailableReason: () => undefined,
};

/** KQueuey with no additional server flags. */
export const kqueuey: System = kqueueyWith(() => []);

/** Returns KQueuey with additional server flags. `flags` receives the trial's temporary folder. */
export function kqueueyWith(flags: (folder: string) => readonly string[]): System {
  const env = (folder: string): Record<string, string> => ({
    NODE_OPTIONS: `--import ${MONITOR} --import ${PROFILER}`,
    LOOP_MONITOR_FOLDER: folder,
  });
  const findLeader = (cluster: Cluster): Promise<number> =>
    cluster.leader({ group: FIRST_DATA_GROUP });
  return { ...BASE, start: (folder) => start({ flags: flags(folder), env }, findLeader) };
}

/**
 * Returns the version in a built checkout, which starts with the benchmark's queue. Nothing is preloaded into its
 * nodes, because the monitor's timers would keep them from being idle.
 */
export function kqueueyAt(
  checkout: string,
  flags: (folder: string) => readonly string[] = () => [],
): System {
  const program = join(checkout, "packages/cli/bin/kqueuey.js");
  const createQueue = async (cluster: Cluster): Promise<number> => {
    const url = cluster.url(await cluster.leader());
    await eventually(`the creation of queue ${QUEUE}`, () =>
      call(url, "QueueService/CreateQueue", { queue: QUEUE }),
    );
    return await cluster.leader({ queue: QUEUE });
  };
  return { ...BASE, start: (folder) => start({ flags: flags(folder), program }, createQueue) };
}

/** Writes the benchmark's access key into `folder`, and returns the flags that make a node verify SQS signatures. */
export function signatureFlags(folder: string): readonly string[] {
  const file = join(folder, "access-keys.yaml");
  writeFileSync(file, `${CREDENTIALS.accessKeyId}: ${CREDENTIALS.secretAccessKey}\n`, {
    mode: 0o600,
  });
  return ["--auth", "keys", "--access-keys-file", file];
}

async function start(
  options: ClusterOptions,
  findLeader: (cluster: Cluster) => Promise<number>,
): Promise<RunningSystem> {
  // The harness would otherwise use smaller segments than the default.
  const flags = ["--wal-segment-bytes", "64MiB", ...(options.flags ?? [])];
  const cluster = await createCluster({ ...options, flags });
  try {
    cluster.startAll();
    return wrapCluster(cluster, await findLeader(cluster));
  } catch (error) {
    console.error(cluster.logs());
    await cluster.stop();
    throw error;
  }
}

/** Wraps a started cluster. The leader of its first queue comes first in the addresses and the process ids. */
function wrapCluster(cluster: Cluster, leader: number): RunningSystem {
  // Stall statistics are captured before a restart. A loading node serves no requests, and the restart time already
  // reports that cost.
  let beforeRestart: Readonly<Record<string, number>> | undefined;
  const ids = cluster.nodes.map(({ id }) => id);
  const ordered = [leader, ...ids.filter((id) => id !== leader)];
  const addresses = ordered.map((id) => cluster.url(id));
  const pids = (): number[] => ordered.map((id) => cluster.program(id).pid);
  const killAll = async (): Promise<void> => {
    await Promise.all(ids.map((id) => cluster.kill(id)));
  };
  return {
    target: { driver: "kqueuey", addresses, replicas: 3 },
    get pids() {
      return pids();
    },
    folder: cluster.folder,
    killLeader: async (queue) => {
      const leader = await cluster.leader({ queue });
      await cluster.kill(leader);
      return `node ${leader}`;
    },
    leaderIndex: async (queue) => ordered.indexOf(await cluster.leader({ queue })),
    killAll,
    restart: async (queue) => {
      beforeRestart = await collectLoopStats(cluster);
      await killAll();
      const startedMs = performance.now();
      cluster.startAll();
      await untilServed(cluster.url(leader), queue);
      return {
        restartMs: performance.now() - startedMs,
        restartReadMiB: largestReadMiB(pids()),
        restartCpuSeconds: usageOf(pids()).cpuSeconds,
      };
    },
    stats: async () => beforeRestart ?? (await collectLoopStats(cluster)),
    stop: async () => {
      if (process.env["PROFILE_FOLDER"] !== undefined) await writeProfiles(cluster, ordered);
      await cluster.stop();
    },
  };
}

/** Waits for a send and a delivery. A node can be ready before the queue's group has replayed its log. */
async function untilServed(url: string, queue: string): Promise<void> {
  await eventually(`a delivery from queue ${queue}`, async () => {
    await call(url, "QueueService/Send", { queue, messages: [{ text: "restarted" }] });
    return listAt(await call(url, "QueueService/Receive", { queue }), "messages")[0];
  });
}

/** Stops the nodes with SIGTERM, which makes `profiler.mjs` write its files. */
async function writeProfiles(cluster: Cluster, leaderFirst: readonly number[]): Promise<void> {
  const programs = leaderFirst.map((id) => cluster.program(id));
  console.log(`      profiles, leader first: ${programs.map(({ pid }) => pid).join(" ")}`);
  for (const program of programs) program.signal("SIGTERM");
  await Promise.all(programs.map((program) => program.ended()));
}

/** The contents of the file that `loop-monitor.mjs` writes. */
interface LoopStats {
  readonly longestMs: number;
  readonly longestInCheckpointMs: number;
  readonly checkpoints: number;
  readonly longestWorkMs: number;
  readonly p99Ms: number;
}

/**
 * Collects event-loop statistics from all nodes, starting two seconds after each node's start. CPU time is reported
 * separately from stall time, because with more processes than cores a stall includes waiting for a core.
 */
async function collectLoopStats(cluster: Cluster): Promise<Record<string, number>> {
  const stats = {
    longestStall: 0,
    longestStallInCheckpoint: 0,
    checkpoints: 0,
    longestStallWork: 0,
    longestTurnWork: 0,
    loopDelayP99: 0,
    syncsPerCommit: 0,
  };
  for (const { id, clientUrl } of cluster.nodes) {
    const file = join(cluster.folder, `loop-${cluster.program(id).pid}.json`);
    // Skip a node that the workload killed, or that has no monitor.
    if (!cluster.program(id).running || !existsSync(file)) continue;
    const loop: LoopStats = JSON.parse(readFileSync(file, "utf8"));
    const health = await fetch(`${clientUrl}/healthz`);
    const { longestTurn, log } = JSON.parse(await health.text());
    const recordMax = (name: keyof typeof stats, ms: number): void => {
      stats[name] = Math.max(stats[name], ms);
    };
    recordMax("longestStall", loop.longestMs);
    recordMax("longestStallInCheckpoint", loop.longestInCheckpointMs);
    stats.checkpoints += loop.checkpoints;
    recordMax("longestStallWork", loop.longestWorkMs);
    recordMax("longestTurnWork", Number(longestTurn.cpuMs));
    recordMax("loopDelayP99", loop.p99Ms);
    recordMax("syncsPerCommit", log.syncs / Math.max(1, await appliedEntries(cluster, id)));
  }
  return stats;
}

/** Returns the number of log entries that a node has applied in all its groups, which share one WAL. */
async function appliedEntries(cluster: Cluster, node: number): Promise<number> {
  let entries = 0;
  for (const { id } of (await cluster.status(node)).groups) {
    entries += (await cluster.progress(node, id)).appliedIndex;
  }
  return entries;
}
