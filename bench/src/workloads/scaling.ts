/**
 * Measures the workloads `scaling` and `hot-queue`. Nodes on one machine share its cores, so each node gets an equal CPU
 * quota. Cases that are compared get the same load, and differ only in their cluster and in their queues' partitions.
 * The warm-up runs without the quota, under which it would take much longer.
 */
import type { ClusterClient } from "@kqueuey/client";
import { type CpuQuota, QUOTA_PERIOD_MS } from "../cpu-quota.ts";
import { ensureDefaultQueue } from "../default-queue.ts";
import { connectKqueuey } from "../drivers/kqueuey.ts";
import type { Load, Measurements } from "../load-protocol.ts";
import { printProgress } from "../report.ts";
import { median } from "../results.ts";
import type { Run } from "../run.ts";
import { type Series, sampleInTurns, warmUp } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import type { System } from "../systems/system.ts";
import { growBalanced, measureDisk, startBalanced } from "./balanced-cluster.ts";
import { assertHealthyFleet, DEFAULT_FLEET, SATURATE } from "./open-fleet.ts";

/** A cluster whose queues are created while it has only its founding nodes. */
interface ClusterSize {
  readonly founders: number;
  readonly nodes: number;
}

/** A load, and the place of its queues. */
interface Layout {
  /** The name that selects the case. A case without one is the reference of its load, and always runs. */
  readonly name?: string;
  readonly title: string;
  readonly load: "Batches" | "Single jobs";
  readonly size: ClusterSize;
  /** The partitions with which the queues are created. */
  readonly partitions?: number;
  /** The numbers of partitions that some of the queues get in turn, once the cluster has all its nodes. */
  readonly change?: { readonly queues: number; readonly partitions: readonly number[] };
}

/** What distinguishes the two workloads. */
interface Comparison {
  readonly queues: number;
  readonly layouts: readonly Layout[];
  /** The batches that each queue of a backlog gets to measure the disk use, if the workload reports it. */
  readonly backlogBatches?: number;
}

/** A case that is ready for its samples. It has a load process of its own. */
interface ScalingCase {
  readonly subject: Subject;
  /** The quota of each node, by its process id. The cases on one cluster share it. */
  readonly quotas: ReadonlyMap<number, CpuQuota>;
  readonly layout: Layout;
  readonly load: Load;
  /** The number of nodes that lead a busy queue. */
  readonly leaders: number;
  readonly disk: Measurements;
}

const THREE: ClusterSize = { founders: 3, nodes: 3 };
const NINE: ClusterSize = { founders: 9, nodes: 9 };
const GROWN: ClusterSize = { founders: 3, nodes: 9 };
/** The number of queues divides evenly among three and nine groups. */
const BUSY_QUEUES = 27;
const BATCH_CALLERS = 4 * BUSY_QUEUES;
/** Each of the nine nodes then leads three queues. */
const MOVE = { queues: 18, partitions: [2, 1] };
const MOVED_TITLE = `3 nodes grown to 9, ${MOVE.queues} queues moved`;

const SCALING: Comparison = {
  queues: BUSY_QUEUES,
  backlogBatches: 15,
  layouts: [
    { load: "Batches", title: "3 nodes", size: THREE },
    { name: "nine-nodes", load: "Batches", title: "9 nodes", size: NINE },
    { name: "grown", load: "Batches", title: "3 nodes grown to 9", size: GROWN },
    { name: "moved", load: "Batches", title: MOVED_TITLE, size: GROWN, change: MOVE },
    {
      name: "partitioned",
      load: "Batches",
      title: "3 nodes grown to 9, every queue in 9 partitions",
      size: GROWN,
      change: { queues: BUSY_QUEUES, partitions: [9] },
    },
    { load: "Single jobs", title: "3 nodes", size: THREE },
    { name: "moved-jobs", load: "Single jobs", title: MOVED_TITLE, size: GROWN, change: MOVE },
  ],
};

const HOT_QUEUE: Comparison = {
  queues: 1,
  layouts: [...hotLayouts("Batches", "hot-batches"), ...hotLayouts("Single jobs", "hot-jobs")],
};

/** The cases of `scaling` that `--cases` can select. */
export const SCALING_CASES = selectable(SCALING);

/** The cases of `hot-queue` that `--cases` can select. */
export const HOT_QUEUE_CASES = selectable(HOT_QUEUE);

/** Compares many busy queues on three nodes with the same queues on nine. */
export function measureScaling(run: Run): Promise<void> {
  return compare(run, SCALING);
}

/** Compares one busy queue without partitions with the same queue in two and three partitions. */
export function measureHotQueue(run: Run): Promise<void> {
  return compare(run, HOT_QUEUE);
}

function hotLayouts(load: Layout["load"], prefix: string): Layout[] {
  const partitioned = [THREE, NINE].flatMap((size) =>
    [2, 3].map((partitions) => ({
      name: `${prefix}-${size.nodes}-nodes`,
      load,
      title: `${size.nodes} nodes, ${partitions} partitions`,
      size,
      partitions,
    })),
  );
  return [{ load, title: "3 nodes, 1 partition", size: THREE }, ...partitioned];
}

function selectable({ layouts }: Comparison): { readonly name: string }[] {
  return [...new Set(layouts.flatMap(({ name }) => name ?? []))].map((name) => ({ name }));
}

async function compare(run: Run, comparison: Comparison): Promise<void> {
  const selected = comparison.layouts.filter(({ name = "" }) => run.settings.cases.includes(name));
  const layouts = comparison.layouts.filter((layout) =>
    layout.name === undefined
      ? selected.some(({ load }) => load === layout.load)
      : selected.includes(layout),
  );
  const cases: ScalingCase[] = [];
  for (const system of run.systems) {
    for (const size of new Set(layouts.map((layout) => layout.size)))
      cases.push(...(await prepare(run, system, size, { ...comparison, layouts })));
  }
  cases.sort((one, other) => layouts.indexOf(one.layout) - layouts.indexOf(other.layout));
  printProgress("warming up without the quota");
  await warmUp(run, warmUpTurns(cases));
  for (const [pid, quota] of cases.flatMap(({ quotas }) => [...quotas])) quota.add(pid);
  await sampleInTurns(run, cases.map(throttledSeries));
  for (const { subject, layout } of cases.filter(({ load }) => load === SATURATE)) {
    // A step without jobs only reads the fleet's counts.
    await run.attempt(titleOf(layout), async () =>
      assertHealthyFleet(await subject.apply({ kind: "fleet", step: "pace", jobs: 0 }, 0)),
    );
  }
}

/** Starts a cluster, creates the queues of its cases, lets it grow to its full size, and then changes the queues. */
async function prepare(
  run: Run,
  system: System,
  size: ClusterSize,
  { queues, layouts, backlogBatches }: Comparison,
): Promise<ScalingCase[]> {
  const { founders, nodes } = size;
  printProgress(`preparing a cluster of ${nodes} nodes, which ${founders} of them found`);
  const cluster = await startBalanced(run, system, founders);
  // Growth moves replicas between the disks, so their sizes would not show what a backlog adds.
  const hasBacklog = backlogBatches !== undefined && founders === nodes;
  const disk = hasBacklog ? await measureDisk(cluster, run.scaled(backlogBatches)) : {};
  cluster.stopLoadProcess();
  const planned = layouts
    .filter((layout) => layout.size === size)
    .map((layout, at) => {
      const prefix = `busy${at}`;
      const names = Array.from({ length: queues }, (_, index) => `${prefix}-${index}`);
      return { layout, prefix, names };
    });
  await using client = connectKqueuey(cluster.running.target);
  for (const { layout, names } of planned) {
    const { partitions } = layout;
    for (const name of names)
      await ensureDefaultQueue(client, name, partitions === undefined ? {} : { partitions });
  }
  if (nodes > founders) await growBalanced(cluster, nodes);
  const quotas = run.createQuotas(cluster.running.pids);
  const cases: ScalingCase[] = [];
  // Moves come first, because a move needs groups that have fewer queues than the one that the queue leaves.
  const movesFirst = planned.toSorted(
    (one, other) => Number(other.layout.change === MOVE) - Number(one.layout.change === MOVE),
  );
  for (const { layout, prefix, names } of movesFirst) {
    await changePartitions(client, names, layout);
    const subject = cluster.addLoadProcess();
    const load = await openLoad(subject, layout, { prefix, queues });
    const leaders = await countLeaders(client, names);
    cases.push({
      subject,
      quotas,
      layout,
      load,
      leaders,
      disk: layout.load === "Batches" ? disk : {},
    });
  }
  return cases;
}

/** Changes all queues before it takes the next step, as one `kqueuey queue set` with several names does. */
async function changePartitions(
  client: ClusterClient,
  names: readonly string[],
  { change }: Layout,
): Promise<void> {
  if (change === undefined) return;
  for (const partitions of change.partitions) {
    for (const name of names.slice(0, change.queues))
      await client.setQueueAttributes(name, { partitions });
  }
}

/** Returns the load of a case. The clients of a fleet connect now, and stay connected between its samples. */
async function openLoad(
  subject: Subject,
  layout: Layout,
  { prefix, queues }: { readonly prefix: string; readonly queues: number },
): Promise<Load> {
  if (layout.load === "Batches")
    return { kind: "queues", prefix, queues, callersPerQueue: BATCH_CALLERS / queues };
  await subject.apply(
    { kind: "fleet", step: "open", spec: { ...DEFAULT_FLEET, prefix, queues } },
    0,
  );
  return SATURATE;
}

async function countLeaders(client: ClusterClient, names: readonly string[]): Promise<number> {
  const { groups = [] } = await client.clusterStatus();
  const leaders = new Set<number | undefined>();
  for (const name of names) {
    const queue = await client.describeQueue(name);
    for (const { raftGroup } of queue.partitions?.filter(({ isDraining }) => !isDraining) ?? [
      queue,
    ])
      leaders.add(groups.find(({ id }) => id === raftGroup)?.leader);
  }
  return leaders.size;
}

/**
 * Returns the turns of one round of the warm-up. The nodes of a cluster share the cores, so nine nodes get three turns
 * of each load. Cases with the same cluster and load run mostly the same code, and take those turns in rotation.
 */
function warmUpTurns(cases: readonly ScalingCase[]): Series[] {
  return cases.flatMap((first) => {
    const { subject, layout } = first;
    const alike = cases.filter(
      (each) => each.subject.running === subject.running && each.layout.load === layout.load,
    );
    if (alike[0] !== first) return [];
    let turn = 0;
    const sample = (ms: number): Promise<Measurements> => {
      const next = alike[turn++ % alike.length] ?? first;
      return next.subject.sample(next.load, ms);
    };
    const series = { system: subject.system, caseTitle: titleOf(layout), sample };
    return Array.from({ length: layout.size.nodes / THREE.nodes }, () => series);
  });
}

function throttledSeries({ subject, quotas, layout, load, leaders, disk }: ScalingCase): Series {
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
  return { system: subject.system, caseTitle: titleOf(layout), loadTitle: layout.load, sample };
}

function titleOf({ load, title }: Layout): string {
  return `${load}: ${title}`;
}
