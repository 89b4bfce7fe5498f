/** Starts and grows the clusters of the workloads `scaling` and `hot-queue`, in which every node leads one data group. */
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { Program } from "../../../test/system/harness/node-process.ts";
import { until } from "../../../test/system/harness/until.ts";
import type { Measurements } from "../load-protocol.ts";
import { allocatedBytes } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import type { Subject } from "../subject.ts";
import type { System } from "../systems/system.ts";

const REPLICAS = 3;
/** Timeouts are long, because a throttled node pauses for most of each period. Small segments resolve the disk use. */
const FLAGS = [
  ...["--election-timeout-ms", "3s", "--request-timeout-ms", "60s"],
  ...["--wal-segment-bytes", "16MiB"],
];
const BALANCE_TIMEOUT_MS = 300_000;
/** The number of queues divides evenly among three and nine groups. */
const BACKLOG_QUEUES = 72;
/** Preallocation has finished when the mean size of a data directory changes by less than this in a second. */
const STABLE_BYTES = 65_536;

/** Starts a cluster with three replicas per group, and waits until its groups are placed evenly. */
export async function startBalanced(run: Run, system: System, nodes: number): Promise<Subject> {
  const subject = await run.start(system, { nodes, edges: 0, flags: FLAGS });
  await balanceGroups(subject);
  return subject;
}

/** Adds nodes until the cluster has this many, and waits until its groups are placed evenly again. */
export async function growBalanced(subject: Subject, nodes: number): Promise<void> {
  await subject.running.growTo?.(nodes);
  await balanceGroups(subject);
}

/** Measures growth instead of size, because an empty node already has preallocated WAL segments and a reserve file. */
export async function measureDisk(subject: Subject, batches: number): Promise<Measurements> {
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
