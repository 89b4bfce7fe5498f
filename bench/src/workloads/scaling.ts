/**
 * Measures the workload `scaling`. Nodes on one machine share its cores, so each node gets an equal CPU quota.
 * The warm-up runs without the quota, under which it would take much longer.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import type { Cluster } from "../../../test/system/harness/cluster.ts";
import { Program } from "../../../test/system/harness/node-process.ts";
import { until } from "../../../test/system/harness/until.ts";
import { type CpuQuota, QUOTA_PERIOD_MS } from "../cpu-quota.ts";
import type { Measurements, QueuesSpec } from "../load-protocol.ts";
import { printProgress } from "../report.ts";
import { allocatedBytes } from "../resource-usage.ts";
import { median } from "../results.ts";
import type { Run } from "../run.ts";
import { type Series, sampleInTurns, seriesOf, warmUp } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import type { System } from "../systems/system.ts";

const REPLICAS = 3;
/** Each node leads one group. The load grows with the cluster, so that a group's batches are as large at every size. */
const BUSY_QUEUES_PER_NODE = 8;
/** The number of queues divides evenly among three and nine groups. */
const BACKLOG_QUEUES = 72;
const BACKLOG_BATCHES = 15;
/** Timeouts are long, because a throttled node pauses for most of each period. Small segments resolve the disk use. */
const FLAGS = [
  ...["--election-timeout-ms", "3s", "--request-timeout-ms", "60s"],
  ...["--wal-segment-bytes", "16MiB"],
];
/** Preallocation has finished when the mean size of a data directory changes by less than this in a second. */
const STABLE_BYTES = 65_536;

interface ScalingCase {
  readonly subject: Subject;
  /** The quota of each node, by its process id. */
  readonly quotas: ReadonlyMap<number, CpuQuota>;
  readonly title: string;
  readonly load: QueuesSpec;
  readonly disk?: Measurements;
}

/** Compares three nodes with nine. */
export async function measureScaling(run: Run): Promise<void> {
  const cases: ScalingCase[] = [];
  for (const system of run.systems) {
    for (const nodes of [3, 9]) {
      const started = await startCluster(run, system, nodes);
      printProgress(`storing a backlog on ${nodes} nodes`);
      const disk = await measureDisk(started.subject, run.scaled(BACKLOG_BATCHES));
      const queues = nodes * BUSY_QUEUES_PER_NODE;
      const load = {
        kind: "queues",
        name: "busy",
        queues,
        callersPerQueue: 4,
      } as const;
      cases.push({ title: `${nodes} nodes`, load, disk, ...started });
    }
  }
  await compareUnderQuota(run, cases);
}

async function startCluster(
  run: Run,
  system: System,
  nodes: number,
): Promise<Pick<ScalingCase, "subject" | "quotas">> {
  const subject = await run.start(system, { nodes, edges: 0, flags: FLAGS });
  const quotas = run.createQuotas(subject);
  printProgress(`balancing the data groups of ${nodes} nodes`);
  await balanceGroups(subject.cluster);
  return { subject, quotas };
}

async function compareUnderQuota(run: Run, cases: readonly ScalingCase[]): Promise<void> {
  printProgress("warming up without the quota");
  // The nodes of a cluster share the cores, so a cluster of three times the size needs three turns in each round.
  const nodesMin = Math.min(...cases.map(({ quotas }) => quotas.size));
  const turns = cases.flatMap(({ subject, quotas, load, title }) =>
    Array.from({ length: quotas.size / nodesMin }, () => seriesOf(subject, load, title)),
  );
  await warmUp(run, turns);
  // Queues are created without the quota, even if there was no warm-up.
  for (const { subject, load } of cases) await subject.apply(load, 0);
  for (const [pid, quota] of cases.flatMap(({ quotas }) => [...quotas])) quota.add(pid);
  await sampleInTurns(run, cases.map(throttledSeries));
}

function throttledSeries({ subject, quotas, title, load, disk }: ScalingCase): Series {
  const read = (): number[] => [...quotas.values()].map((quota) => quota.throttledPeriods());
  const sample = async (ms: number): Promise<Measurements> => {
    const [before, startedMs] = [read(), performance.now()];
    const values = await subject.sample(load, ms);
    const periods = (performance.now() - startedMs) / QUOTA_PERIOD_MS;
    const shares = read().map((count, index) => (count - (before[index] ?? 0)) / periods);
    return { throttledPercent: 100 * median(shares), ...disk, ...values };
  };
  return { system: subject.system, caseTitle: title, sample };
}

/** Measures growth instead of size, because an empty node already has preallocated WAL segments and a reserve file. */
async function measureDisk(subject: Subject, batches: number): Promise<Measurements> {
  const { nodes } = subject.cluster;
  const meanBytes = (): number =>
    nodes.reduce((sum, { directory }) => sum + allocatedBytes(directory), 0) / nodes.length;
  const readIfStable = async (): Promise<number | undefined> => {
    const bytes = meanBytes();
    await pause(1_000);
    return Math.abs(meanBytes() - bytes) < STABLE_BYTES ? bytes : undefined;
  };
  const what = "the data directories to stop growing";
  const emptyBytes = await until(readIfStable, { what });
  const { storedBytes = 0 } = await subject.fill({
    kind: "fill-queues",
    queues: BACKLOG_QUEUES,
    batches,
  });
  return { diskShare: ((await until(readIfStable, { what })) - emptyBytes) / storedBytes };
}

/** Sets the replication factor, and waits until every node leads one data group and has an equal share of replicas. */
async function balanceGroups(cluster: Cluster): Promise<void> {
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  // A cluster that five or more nodes found starts with five replicas per group.
  const args = ["cluster", "plan", "--replicas", String(REPLICAS), "--endpoint", cluster.url(1)];
  await until(async () => (await new Program(args).ended()).code === 0, {
    what: `"kqueuey ${args.join(" ")}" to succeed`,
  });
  let state = "";
  await until(
    async () => {
      const { groups = [] } = await client.clusterStatus();
      const data = groups.filter(({ id }) => id !== 0);
      state = data.map(({ id, leader, ready }) => `${id}: ${leader} of ${ready.join()}`).join("; ");
      const isStable = data.every(
        ({ isFounding, joining, leaving, ready }) =>
          !isFounding && joining.length + leaving.length === 0 && ready.length === REPLICAS,
      );
      const isEven = cluster.nodes.every(
        ({ id }) =>
          data.filter(({ leader }) => leader === id).length === 1 &&
          data.filter(({ ready }) => ready.includes(id)).length === REPLICAS,
      );
      return isStable && isEven;
    },
    { what: () => `an even placement of the data groups (${state})` },
  );
}
