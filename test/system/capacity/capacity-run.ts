/**
 * One run of the capacity test: it fills a new cluster of three nodes until every chosen kind of state is refused or
 * evicted, reads what monitoring and the console read, restarts all nodes, sends snapshots to a full node, and
 * drains the state.
 */
import { createClient } from "@kqueuey/client";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { httpRequest } from "../harness/http-request.ts";
import { call, listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { createLogFiller, forceSnapshots } from "./forced-snapshot.ts";
import { LimitedCluster, type MemoryOptions, type Stall } from "./limited-cluster.ts";
import { isRefusal, STATE_KINDS, type StateKind, type Target } from "./state-kinds.ts";

/** The three nodes and their load share one machine, which the default election timeout does not allow for. */
const FLAGS = ["--log-level", "warn", "--election-timeout-ms", "4000"];
const CALL_TIMEOUT_MS = 60_000;
/** The deduplication ids of a FIFO queue use memory for five minutes after their messages were sent. */
const RECOVERY_TIMEOUT_MS = 420_000;
/** No item is smaller, so a cluster that accepts more than fit into its memory has failed to report its limit. */
const ITEM_BYTES_MIN = 16;
const BATCHES_PER_SCRAPE = 5;

/** The settings of a run. */
export interface CapacityOptions extends MemoryOptions {
  /** The names of the kinds of state that are filled together. */
  readonly kinds: readonly string[];
  /** The part of each kind that is drained before it must be accepted again. */
  readonly drainPercent: number;
  /** Limits the batches, because a node with little CPU time seems unresponsive during a large one. */
  readonly batchSizeMax?: number;
  /** The number of edge processes of each node, which share its memory. The default is none. */
  readonly edges?: number;
  /** Whether a full node must install snapshots. This writes about 500 MB to each of the other nodes. */
  readonly hasSnapshots?: boolean;
  /** Stops the nodes at once. */
  readonly signal?: AbortSignal;
  onFull(kind: string, items: number, reason: string): void;
  onPhase(phase: PhaseReport): void;
}

/** The measurements of one phase, over all nodes. */
export interface PhaseReport {
  readonly name: "start" | "fill" | "inspect" | "restart" | "snapshot" | "drain";
  readonly peakMiB: number;
  readonly stalls: readonly Stall[];
}

/** The progress of one kind of state. */
interface Load extends Target {
  readonly kind: StateKind;
  /** The number of batches that were accepted completely. */
  batches: number;
}

/** Performs a run. It rejects if a node dies or exceeds its memory, or if draining does not restore service. */
export async function runCapacityTest(options: CapacityOptions): Promise<void> {
  const cluster = await createCluster({ flags: [...FLAGS, "--edges", String(options.edges ?? 0)] });
  const nodes = new LimitedCluster(cluster, options);
  options.signal?.addEventListener("abort", () => void cluster.stop());
  const client = createClient({ endpoints: cluster.endpoints, timeoutMs: CALL_TIMEOUT_MS });
  const checkNodes = (): number => {
    const peakMiB = nodes.peakMiB();
    if (peakMiB <= options.memoryMiB) return peakMiB;
    throw new Error(`a node used ${peakMiB} MiB, but it has only ${options.memoryMiB} MiB`);
  };
  const endPhase = (name: PhaseReport["name"]): void =>
    options.onPhase({ name, peakMiB: checkNodes(), stalls: nodes.takeStalls() });
  try {
    const loads = options.kinds.map(
      (name): Load => ({ name, client, kind: kindOf(name, options), batches: 0 }),
    );
    await nodes.restart();
    for (const load of loads) await load.kind.setUp(load);
    if (options.hasSnapshots === true) await createLogFiller(cluster, client);
    endPhase("start");
    // The kinds take turns, so that their shares do not depend on the speed of the machine.
    for (const open = new Set(loads); open.size > 0; checkNodes()) {
      for (const load of open) {
        const reason = await addBatch(cluster, load, options.memoryMiB);
        if (reason === undefined) continue;
        options.onFull(load.name, load.batches * load.kind.batchSize, reason);
        open.delete(load);
      }
    }
    endPhase("fill");
    for (const url of cluster.endpoints) await inspect(url);
    endPhase("inspect");
    await nodes.restart();
    endPhase("restart");
    if (options.hasSnapshots === true) {
      await forceSnapshots(cluster, nodes, client);
      endPhase("snapshot");
    }
    for (const load of loads) await drain(load, options.drainPercent);
    for (const load of loads) await untilAccepted(load);
    endPhase("drain");
  } catch (cause) {
    throw new Error(`the capacity test failed: ${String(cause)}\n${cluster.logs()}`, { cause });
  } finally {
    await client.close().finally(() => nodes.stop());
  }
}

function kindOf(name: string, { batchSizeMax = Infinity }: CapacityOptions): StateKind {
  const kind = STATE_KINDS[name];
  if (kind !== undefined) return { ...kind, batchSize: Math.min(kind.batchSize, batchSizeMax) };
  throw new Error(`${name} is not a kind of state: use ${Object.keys(STATE_KINDS).join(", ")}`);
}

function itemsOf({ kind: { batchSize } }: Load, batch: number): readonly number[] {
  return Array.from({ length: batchSize }, (_, at) => batch * batchSize + at);
}

/** Returns the reason for which the state has stopped growing, or undefined if it has not. */
async function addBatch(
  cluster: Cluster,
  load: Load,
  memoryMiB: number,
): Promise<string | undefined> {
  const { batchSize, evictions } = load.kind;
  if (load.batches * batchSize * ITEM_BYTES_MIN > memoryMiB * 2 ** 20)
    throw new Error(`the cluster has neither refused nor evicted any ${load.name}`);
  try {
    await load.kind.add(load, itemsOf(load, load.batches));
  } catch (error) {
    if (isRefusal(error)) return `${error.code}: ${error.message}`;
    throw error;
  }
  load.batches += 1;
  if (evictions === undefined || load.batches % BATCHES_PER_SCRAPE !== 0) return undefined;
  return evictions.test(await scrape(cluster.url(1))) ? "evicted" : undefined;
}

async function scrape(url: string): Promise<string> {
  const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
  const { status, text } = await httpRequest(`${url}/metrics`, { signal });
  if (status !== 200) throw new Error(`${url}/metrics responded with status ${status}`);
  return text;
}

/** Scrapes a node, and makes the calls of the console's pages. */
async function inspect(url: string): Promise<void> {
  const read = (method: string, request: object = {}): Promise<unknown> =>
    call(url, method, request, { timeoutMs: CALL_TIMEOUT_MS });
  await scrape(url);
  await read("ClusterService/Status");
  await read("InspectService/ListQueueStats", { sort: "oldest", descending: true, limit: 100 });
  await read("InspectService/ListQueueStats", { offset: 5_000, limit: 100 });
  await read("TopicService/ListTopics");
  await read("TopicService/ListSubscriptions");
  const listed = await read("InspectService/ListQueueStats", {
    sort: "available",
    descending: true,
    limit: 3,
  });
  for (const row of listAt(listed, "queues")) {
    const queue = textAt(row, "queue");
    await read("QueueService/DescribeQueue", { queue });
    await read("InspectService/PeekMessages", { queue });
    await read("TopicService/ListSubscriptions", { queue });
  }
}

async function drain(load: Load, percent: number): Promise<void> {
  for (let batch = 0; batch < (load.batches * percent) / 100; batch++)
    await load.kind.drain?.(load, itemsOf(load, batch));
}

/** Waits until the cluster accepts an item that it has not seen before. */
async function untilAccepted(load: Load): Promise<void> {
  const items = itemsOf(load, load.batches + 1).slice(0, 1);
  await until(() => load.kind.add(load, items).then(() => true), {
    what: `the cluster to accept ${load.name} again`,
    timeoutMs: RECOVERY_TIMEOUT_MS,
    intervalMsMin: 200,
  });
}
