/**
 * The check of `kqueuey doctor` for leaders that are saturated while other nodes have room. The cluster never corrects
 * this by itself, because a queue stays in its Raft group, and the planner ignores traffic.
 *
 * The advice follows the benchmarks `scaling` and `hot-queue`. Spreading queues shows no clear gain while every node
 * replicates every queue. Partitions make every call more expensive, so only a queue that dominates its node gets one
 * more. Other queues are moved whole, which has been measured to help if they are used in batches.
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
/** A move goes through two partitions to one, and all three count when the cluster places the next. */
const PARTITIONS_PER_MOVE = 3;
const MOVED_MAX = 10;
const GENERAL_ADVICE = "send in batches, spread the clients over all nodes, or give it more CPU";

/** Returns a note for each saturated leader. `described` are the cluster's queues, whether or not they are busy. */
export async function checkSaturation(
  deps: SaturationCheckDeps,
  described: readonly QueueDescription[],
): Promise<readonly Finding[]> {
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
  const partitionsMax = Math.min(dataGroupsOf(status).length, RELAXED_LIMITS.partitions.max);
  const movesMax =
    countVacancies(status, described, spare) / PARTITIONS_PER_MOVE / saturated.length;
  const hasMoreNodesThanReplicas = status.groups?.some(
    ({ id, replicasWanted }) => id !== 0 && replicasWanted < status.nodes.length,
  );
  return saturated.map((node) => {
    const what = `node ${node} is saturated while there is room on ${room}`;
    const note = { severity: "ok", where: "queues", what, next: GENERAL_ADVICE } as const;
    if (hasMoreNodesThanReplicas !== true) return note;
    const [busiest] = ledBy(node);
    // Spreading queues helps only if the node leads clearly more traffic than one that has room.
    if (busiest === undefined || rateOf(node) <= 1.5 * Math.min(...spare.map(rateOf))) return note;
    if (busiest.rate > rateOf(node) / 2) {
      const cause = `it leads ${busiest.queue.name}, where it gets ${formatCount(busiest.rate)} messages per second`;
      return {
        ...note,
        what: `${what}: ${cause}`,
        next: adviseOnHotQueue(busiest.queue, partitionsMax),
      };
    }
    const excess = (rateOf(node) * spare.length) / (spare.length + saturated.length);
    const names = chooseMoves(ledBy(node), excess).slice(
      0,
      Math.min(Math.floor(movesMax), MOVED_MAX),
    );
    return { ...note, what: `${what}: no single queue dominates it`, next: adviseOnMove(names) };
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

/**
 * Returns how many new partitions the nodes with room would get before any other node gets one. The cluster places each
 * in the group that has the fewest, and counts the draining ones too.
 */
function countVacancies(
  status: ClusterStatus,
  queues: readonly QueueDescription[],
  spare: readonly number[],
): number {
  const placed = queues.flatMap(
    ({ partitions, raftGroup }) => partitions?.map((each) => each.raftGroup) ?? raftGroup,
  );
  const sizesOf = (hasRoom: boolean): number[] =>
    dataGroupsOf(status)
      .filter(({ leader }) => leader !== undefined && spare.includes(leader) === hasRoom)
      .map(({ id }) => placed.filter((group) => group === id).length);
  const smallestOther = Math.min(...sizesOf(false));
  return sizesOf(true).reduce((sum, size) => sum + Math.max(0, smallestOther - size), 0);
}

/** Returns the busiest queues that can move without another change, and together have at most the rate `excess`. */
function chooseMoves(traffic: readonly Traffic[], excess: number): string[] {
  const names: string[] = [];
  let left = excess;
  for (const { queue, rate } of traffic) {
    const isWhole = (queue.attributes.partitions ?? 1) === 1;
    if (rate > left || !isWhole || hasQueueLimit(queue) || needsGroupScope(queue)) continue;
    names.push(queue.name);
    left -= rate;
  }
  return names;
}

function adviseOnHotQueue(queue: QueueDescription, partitionsMax: number): string {
  const count = (queue.attributes.partitions ?? 1) + 1;
  if (count > partitionsMax) return GENERAL_ADVICE;
  if (hasQueueLimit(queue))
    return `a queue with limit or maxMessages cannot have partitions: ${GENERAL_ADVICE}`;
  const scope = needsGroupScope(queue) ? " --deduplication-scope messageGroup" : "";
  return `give that queue one more partition: kqueuey queue set ${queue.name} --partitions ${count}${scope}`;
}

/** One command changes all queues, because moving them one by one would send every one to the same few groups. */
function adviseOnMove(names: readonly string[]): string {
  if (names.length === 0) return GENERAL_ADVICE;
  const command = `kqueuey queue set ${names.join(" ")} --partitions`;
  return `if its queues are used in batches, move some to other nodes, which weakens their priorities and order until their backlogs have drained: ${command} 2 && ${command} 1`;
}

function hasQueueLimit({ attributes }: QueueDescription): boolean {
  return (attributes.limit ?? attributes.maxMessages) !== undefined;
}

function needsGroupScope({ attributes }: QueueDescription): boolean {
  return attributes.fifo?.deduplicationScope === "queue";
}
