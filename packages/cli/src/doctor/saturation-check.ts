/**
 * The check of `kqueuey doctor` for leaders that are saturated while other nodes have room. The cluster never corrects
 * this by itself, because a queue stays in its Raft group, and the planner ignores traffic.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterClient, ClusterStatus, QueueDescription } from "@kqueuey/client";
import { dataGroupsOf, KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import { formatCount } from "../render/table.ts";
import { type Finding, formatNames } from "./finding.ts";
import { parseMetrics } from "./metric-checks.ts";

/** What the check reads from the cluster. */
export interface SaturationCheckDeps {
  readonly client: Pick<ClusterClient, "describeQueue" | "listQueueStats">;
  readonly status: ClusterStatus;
  /** Returns a node's metrics, or "" if they cannot be read. */
  metricsOf(node: number): Promise<string>;
  readonly signal: AbortSignal;
}

/** One of the busiest queues, or one of its partitions, with its leader and its sends per second. */
interface Traffic {
  readonly queue: QueueDescription;
  readonly leader: number | undefined;
  readonly rate: number;
}

/** Below this number of sends per second in the whole cluster, the queues are not the reason why a node is busy. */
const BUSY_RATE_MIN = 200;
/** A node must be saturated in this many consecutive samples, so that a short spike is not reported. */
const SAMPLES = 4;
const SAMPLE_MS = 1_000;
/** A node is saturated above this utilization of its event loop, and has room below the second one. */
const SATURATED = 0.8;
const HAS_ROOM = 0.5;
/** The number of queues, the busiest first, whose leaders are looked up. */
const EXAMINED_MAX = 50;

/** Returns a note for each saturated leader. */
export async function checkSaturation(
  deps: SaturationCheckDeps,
  sampleMs: number = SAMPLE_MS,
): Promise<readonly Finding[]> {
  const { client, status, signal } = deps;
  // A node that leads no group, such as a drained one, cannot take over any traffic.
  const leaders = [...new Set(dataGroupsOf(status).flatMap(({ leader }) => leader ?? []))];
  if (leaders.length < 2) return [];
  const order = { sort: "sent", descending: true, limit: EXAMINED_MAX } as const;
  const { queues, total } = await client.listQueueStats({ ...order, omitManaged: true, signal });
  if (total.sentPerSecond < BUSY_RATE_MIN) return [];
  const { saturated, idle } = await findImbalance(deps, sampleMs);
  const spare = idle.filter((node) => leaders.includes(node));
  if (saturated.length === 0 || spare.length === 0) return [];
  const busy = queues.filter(({ sentPerSecond }) => sentPerSecond > 0);
  const traffic = await Promise.all(
    busy.map(({ name, sentPerSecond }) => trafficOf(deps, name, sentPerSecond)),
  ).then((all) => all.flat().sort((one, other) => other.rate - one.rate));
  const ledBy = (node: number): Traffic[] => traffic.filter(({ leader }) => leader === node);
  const rateOf = (node: number): number => ledBy(node).reduce((sum, { rate }) => sum + rate, 0);
  const room = `${spare.length === 1 ? "node" : "nodes"} ${formatNames(spare.map(String))}`;
  const count = Math.min(dataGroupsOf(status).length, RELAXED_LIMITS.partitions.max);
  return saturated.map((node) => {
    // Partitions help only if the node leads clearly more traffic than one that has room.
    const leadsMore = rateOf(node) > 1.5 * Math.min(...spare.map(rateOf));
    const busiest = ledBy(node).find(({ queue }) => (queue.attributes.partitions ?? 1) < count);
    const what = `node ${node} is saturated while there is room on ${room}`;
    const note = { severity: "ok", where: "queues" } as const;
    if (!leadsMore || busiest === undefined)
      return { ...note, what, next: "spread the clients over all nodes, or give it more CPU" };
    const cause = `it leads ${busiest.queue.name}, where it gets ${formatCount(busiest.rate)} messages per second`;
    return { ...note, what: `${what}: ${cause}`, next: adviceFor(busiest.queue, count) };
  });
}

/** Returns the nodes that were saturated in every sample, and those that had room in every sample. */
async function findImbalance(
  deps: SaturationCheckDeps,
  sampleMs: number,
): Promise<{ readonly saturated: readonly number[]; readonly idle: readonly number[] }> {
  const nodes = deps.status.nodes.filter(({ healthy }) => healthy).map(({ id }) => id);
  const read = () => Promise.all(nodes.map((node) => readLoopSeconds(deps, node)));
  let [saturated, idle] = [nodes, nodes];
  let before = await read();
  for (let sample = 0; sample < SAMPLES && saturated.length > 0 && idle.length > 0; sample++) {
    await sleep(sampleMs, undefined, { signal: deps.signal });
    const after = await read();
    const utilizationOf = (node: number): number => {
      const [from, to] = [before[nodes.indexOf(node)], after[nodes.indexOf(node)]];
      return from && to ? (to.active - from.active) / (to.total - from.total) : Number.NaN;
    };
    saturated = saturated.filter((node) => utilizationOf(node) >= SATURATED);
    idle = idle.filter((node) => utilizationOf(node) <= HAS_ROOM);
    before = after;
  }
  return { saturated, idle };
}

async function readLoopSeconds(
  deps: SaturationCheckDeps,
  node: number,
): Promise<{ readonly active: number; readonly total: number } | undefined> {
  const value = parseMetrics(await deps.metricsOf(node));
  const active = value('kqueuey_loop_seconds_total\\{state="active"\\}');
  const idle = value('kqueuey_loop_seconds_total\\{state="idle"\\}');
  return active === undefined || idle === undefined ? undefined : { active, total: active + idle };
}

/** Divides a queue's sends evenly among the partitions that take new messages. */
async function trafficOf(
  { client, status, signal }: SaturationCheckDeps,
  name: string,
  sentPerSecond: number,
): Promise<readonly Traffic[]> {
  const queue = await client.describeQueue(name, { signal }).catch((error: unknown) => {
    // The queue may have been deleted while the nodes were sampled.
    if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return undefined;
    throw error;
  });
  if (queue === undefined) return [];
  const open = queue.partitions?.filter(({ isDraining }) => !isDraining) ?? [queue];
  return open.map(({ raftGroup = 0 }) => ({
    queue,
    leader: status.groups?.find(({ id }) => id === raftGroup)?.leader,
    rate: sentPerSecond / open.length,
  }));
}

function adviceFor({ name, attributes }: QueueDescription, count: number): string {
  if ((attributes.limit ?? attributes.maxMessages) !== undefined)
    return "a queue with limit or maxMessages cannot have partitions: remove that attribute, or partition the node's other queues";
  const needsScope = attributes.fifo?.deduplicationScope === "queue";
  return `spread that queue over the nodes: kqueuey queue set ${name} --partitions ${count}${needsScope ? " --deduplication-scope messageGroup" : ""}`;
}
