/**
 * Measures the workload `scaling`. Nodes on one machine share its cores, so each node gets an equal CPU quota.
 * The warm-up runs without the quota, under which it would take much longer.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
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

/** The clusters that are compared with one of three nodes. Each creates its queues with its founding nodes. */
export const LARGER_CLUSTERS = [
  { name: "nine-nodes", title: "9 nodes", founders: 9, nodes: 9 },
  { name: "grown", title: "3 nodes grown to 9, with the same queues", founders: 3, nodes: 9 },
] as const;

const SMALLEST = { title: "3 nodes", founders: 3, nodes: 3 } as const;
const BALANCE_TIMEOUT_MS = 300_000;

interface ScalingCase {
  readonly subject: Subject;
  /** The quota of each node, by its process id. */
  readonly quotas: ReadonlyMap<number, CpuQuota>;
  readonly title: string;
  readonly load: QueuesSpec;
  /** The number of nodes that lead a busy queue. */
  readonly leaders: number;
  readonly disk: Measurements;
}

/** Compares three nodes with the selected larger clusters. */
export async function measureScaling(run: Run): Promise<void> {
  const cases: ScalingCase[] = [];
  for (const system of run.systems) {
    for (const size of [SMALLEST, ...run.select(LARGER_CLUSTERS)])
      cases.push(await prepare(run, system, size));
  }
  printProgress("warming up without the quota");
  // The nodes of a cluster share the cores, so three times as many leaders need three turns in each round.
  const turns = cases.flatMap(({ subject, load, title }) =>
    Array.from({ length: load.queues / BUSY_QUEUES_PER_NODE / SMALLEST.nodes }, () =>
      seriesOf(subject, load, title),
    ),
  );
  await warmUp(run, turns);
  for (const [pid, quota] of cases.flatMap(({ quotas }) => [...quotas])) quota.add(pid);
  await sampleInTurns(run, cases.map(throttledSeries));
}

/** Starts a cluster, creates its queues, and then lets it grow to its full size. */
async function prepare(
  run: Run,
  system: System,
  { title, founders, nodes }: typeof SMALLEST | (typeof LARGER_CLUSTERS)[number],
): Promise<ScalingCase> {
  printProgress(`preparing the case "${title}"`);
  const subject = await run.start(system, { nodes: founders, edges: 0, flags: FLAGS });
  await balanceGroups(subject);
  // Growth moves replicas between the disks, so their sizes would not show what a backlog adds.
  const disk = founders === nodes ? await measureDisk(subject, run.scaled(BACKLOG_BATCHES)) : {};
  const queues = founders * BUSY_QUEUES_PER_NODE;
  const load = { kind: "queues", name: "busy", queues, callersPerQueue: 4 } as const;
  await subject.apply(load, 0);
  if (nodes > founders) {
    // The next load process gets the addresses of all nodes.
    subject.stopLoadProcess();
    await subject.running.growTo?.(nodes);
    await balanceGroups(subject);
  }
  const leaders = await countLeaders(subject, load);
  return { subject, quotas: run.createQuotas(subject.running.pids), title, load, leaders, disk };
}

function throttledSeries({ subject, quotas, title, load, leaders, disk }: ScalingCase): Series {
  const read = (): number[] => [...quotas.values()].map((quota) => quota.throttledPeriods());
  const sample = async (ms: number): Promise<Measurements> => {
    const [before, startedMs] = [read(), performance.now()];
    const values = await subject.sample(load, ms);
    const periods = (performance.now() - startedMs) / QUOTA_PERIOD_MS;
    const shares = read().map((count, index) => (count - (before[index] ?? 0)) / periods);
    // The leaders are the bottleneck, and a node that leads no busy queue does not need its whole quota.
    const busiest = shares.sort((a, b) => b - a).slice(0, leaders);
    return { throttledPercent: 100 * median(busiest), leaders, ...disk, ...values };
  };
  return { system: subject.system, caseTitle: title, sample };
}

async function countLeaders({ cluster }: Subject, { name, queues }: QueuesSpec): Promise<number> {
  const { groups } = await cluster.status(1);
  const leaders = new Set<number | undefined>();
  for (let index = 0; index < queues; index++) {
    const group = await cluster.groupOf(`${name}-${index}`);
    leaders.add(groups.find(({ id }) => id === group)?.leader);
  }
  return leaders.size;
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
async function balanceGroups({ cluster, running }: Subject): Promise<void> {
  const ids = running.pids.map((_, index) => index + 1);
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
      const isEven = ids.every(
        (id) =>
          data.filter(({ leader }) => leader === id).length === 1 &&
          data.filter(({ ready }) => ready.includes(id)).length === REPLICAS,
      );
      return isStable && isEven;
    },
    {
      what: () => `an even placement of the data groups (${state})`,
      timeoutMs: BALANCE_TIMEOUT_MS,
    },
  );
}
