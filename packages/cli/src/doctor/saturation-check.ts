/**
 * The check of `kqueuey doctor` for leaders that are saturated while other nodes have room. The cluster never corrects
 * this by itself, because a queue stays in its Raft group, and the planner ignores traffic.
 */
import type { ClusterClient, ClusterStatus, QueueDescription } from "@kqueuey/client";
import { dataGroupsOf, KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import { formatCount } from "../render/table.ts";
import { type Finding, formatNames } from "./finding.ts";
import type { NodeCheck } from "./node-check.ts";

/** What the check reads from the cluster. */
export interface SaturationCheckDeps {
  readonly client: Pick<ClusterClient, "describeQueue" | "listQueueStats">;
  readonly status: ClusterStatus;
  readonly nodes: readonly Pick<NodeCheck, "id" | "loopUtilization">[];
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
/** A node is saturated above this utilization of its event loop, and has room below the second one. */
const SATURATED = 0.8;
const HAS_ROOM = 0.5;
/** The number of queues, the busiest first, whose leaders are looked up. */
const EXAMINED_MAX = 50;

/** Returns a note for each saturated leader. */
export async function checkSaturation(deps: SaturationCheckDeps): Promise<readonly Finding[]> {
  const { client, nodes, status, signal } = deps;
  // A node that leads no group, such as a drained one, cannot take over any traffic.
  const leaders = [...new Set(dataGroupsOf(status).flatMap(({ leader }) => leader ?? []))];
  const saturated = nodes
    .filter(({ loopUtilization = 0 }) => loopUtilization >= SATURATED)
    .map(({ id }) => id);
  const spare = nodes
    .filter(({ id, loopUtilization = 1 }) => loopUtilization <= HAS_ROOM && leaders.includes(id))
    .map(({ id }) => id);
  if (leaders.length < 2 || saturated.length === 0 || spare.length === 0) return [];
  const order = { sort: "sent", descending: true, limit: EXAMINED_MAX } as const;
  const { queues, total } = await client.listQueueStats({ ...order, omitManaged: true, signal });
  if (total.sentPerSecond < BUSY_RATE_MIN) return [];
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
