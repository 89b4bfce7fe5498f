/**
 * Adds up the memory of all replicas on this node, and derives the *share* of the budget that one queue may use.
 *
 * The share is a multiple of the memory that is still free. One queue can therefore use most of the budget but never
 * all of it, and as memory fills up, the share falls below the largest queues first. Followers store the same state as
 * their leader, so the nodes report their use to each other, and the fullest member of a Raft group decides.
 *
 * Two kinds of member do not decide: one that is down, and a *small* one, which has clearly less memory than a quorum
 * of running voters. A small node suspends its replicas when it is full (see suspended-replicas.ts).
 * docs/internals/budgets.md describes the classes of memory.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import { bytesToEvict, type MemoryMeter, type QueueId } from "@kqueuey/queue";
import { majoritySize } from "@kqueuey/raft";
import { STATUS_EVERY_MS } from "../health/peer-status.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import { ArchiveEvictor, archivedBytes } from "./archive-evictor.ts";
import { isLarger, type StateSize } from "./state-size.ts";

const MEASURE_EVERY_MS = 100;
const AMPLE_BYTES = 128 * 1_048_576;
/** While memory is ample, the queues that no command has named are measured only once in this many measurements. */
const AMPLE_SWEEP_UPDATES = 5;
/** The ratio of the share to the free memory. A single queue gets four fifths of the budget. */
export const SHARE_FACTOR = 4;
/** A node that has exceeded its budget by this part is *exhausted*, and must not grow any further. */
export const EXHAUSTED_OVERDRAFT: number = 1 / 2;
/** Parts of the budget. */
const PART = {
  /** When no memory is free, the queues still divide this much, so that small ones keep working. */
  reserve: 1 / 32,
  /** Results and history are evicted to keep this much free. The share is then the whole budget. */
  keptFree: 1 / SHARE_FACTOR,
  /** Results and history always keep this much. */
  evictableMin: 1 / 16,
  /** Archived ids always keep this much, because a full node must still recognise retries. */
  archivedMin: 1 / 8,
  /** State that draining cannot free counts as at most this much, so that a drained node accepts sends. */
  fixedMax: 3 / 4,
  /** A small node cannot suspend group 0, so it limits that group once the group alone uses this much. */
  metadata: 1 / 2,
  /** Above this much, the request ledgers are limited to their smaller size. */
  ledgers: 1 / 4,
  /** Once a node is this far above its budget, a send must fit into its queue's share, and fan-outs may wait. */
  overdraft: 1 / 4,
} as const;
/** Archives below this size are not worth the loss of any id. */
const ARCHIVED_BYTES_MIN = 1_048_576;
/** A peer that has not reported for this long counts as down. */
const REPORT_VALID_MS = 10_000;

/** The memory budget of one node, and what counts against it. */
export interface NodeUsage {
  readonly budgetBytes: number;
  readonly usedBytes: number;
  /** The configured budget. Only a node that can suspend its replicas reports it. */
  readonly capacity?: StateSize;
}

/** The voters of a Raft group. */
export interface Voters {
  readonly others: readonly NodeId[];
  /** It includes this node if this node votes. */
  readonly count: number;
}

/** The collaborators of {@link MemoryMonitor}. */
export interface MemoryMonitorDeps {
  /** Updates and returns the meter of each replica on this node. */
  measure(sweepUpdates: number): ReadonlyMap<GroupId, MemoryMeter>;
  otherMembers(group: GroupId): readonly NodeId[];
  /** Returns undefined if the group's membership is not known yet. */
  voters(group: GroupId): Voters | undefined;
  isConnected(peer: NodeId): boolean;
  /** Sends this node's budget and use to its peers. */
  report(usage: NodeUsage): void;
}

/** The memory of the fullest member of a Raft group, in bytes. */
export interface Headroom {
  readonly budget: number;
  /** It is negative if the node has exceeded its budget. */
  readonly free: number;
  /** What the backlog of one queue may use. */
  readonly share: number;
  /** Undefined if this node is the fullest. */
  readonly peer?: NodeId | undefined;
}

/** The last report of a peer. While the peer is down, only its capacity is used. */
interface PeerReport extends NodeUsage {
  /** How much more the peer used than this node. The difference stays valid while both apply the same entries. */
  readonly extraBytes: number;
  readonly atMs: number;
}

/** The memory of one node, as of its last measurement. */
export class MemoryMonitor {
  /** It is below the configured budget if the heap would fill first with the present mix of state. */
  budgetBytes: number;
  usedBytes = 0;
  /** The memory that eviction cannot free. */
  retainedBytes = 0;
  definitionBytes = 0;
  /** Whether the leaders on this node must keep fewer recent request ids. */
  hasLargeLedgers = false;
  /** Whether a node that is not small is far above its budget, which dead letters and follow-ups can cause. */
  isOverdrawn = false;
  /** Whether a node that is not small is exhausted. */
  isExhausted = false;
  /** Whether every node has so much free memory that less frequent measurements are enough. */
  isAmple = true;
  /** The number of measurements so far. */
  measurements = 0;
  /** The configured budget. */
  readonly capacity: StateSize;
  readonly #deps: MemoryMonitorDeps;
  readonly #evictor = new ArchiveEvictor();
  readonly #peers = new Map<NodeId, PeerReport>();
  #meters: ReadonlyMap<GroupId, MemoryMeter> = new Map();
  #nowMs = 0;
  #measureAtMs = 0;
  #reportAtMs = 0;

  constructor(bytesMax: number | undefined, deps: MemoryMonitorDeps, heapBytesMax?: number) {
    const bytes = bytesMax ?? Number.POSITIVE_INFINITY;
    this.capacity = { bytes, heapBytes: heapBytesMax ?? bytes };
    this.budgetBytes = bytes;
    this.#deps = deps;
  }

  /** Measures, evicts archived ids and reports, as far as each is due. A node without a budget does none of that. */
  tick(nowMs: number): void {
    if (!Number.isFinite(this.capacity.bytes)) return;
    this.#nowMs = nowMs;
    if (nowMs >= this.#measureAtMs) {
      this.#measureAtMs = nowMs + MEASURE_EVERY_MS;
      this.#measure();
    }
    this.#evictor.tick();
    if (nowMs < this.#reportAtMs) return;
    this.#reportAtMs = nowMs + STATUS_EVERY_MS;
    const { budgetBytes, usedBytes, capacity } = this;
    this.#deps.report({ budgetBytes, usedBytes, capacity });
  }

  /** The monotonic time of the last tick. */
  get nowMs(): number {
    return this.#nowMs;
  }

  get isEvicting(): boolean {
    return this.#evictor.isEvicting;
  }

  /** Makes the next tick measure. */
  invalidate(): void {
    this.#measureAtMs = 0;
  }

  onReport(from: NodeId, usage: NodeUsage): void {
    if (this.measurements === 0) return;
    const extraBytes = usage.usedBytes - this.usedBytes;
    this.#peers.set(from, { ...usage, extraBytes, atMs: this.#nowMs });
  }

  /** Returns one figure of a queue, summed over its partitions and schedules on this node. */
  bytesOf(publicId: QueueId, part: "backlog" | "fullLanes"): number {
    let bytes = 0;
    for (const meter of this.#meters.values()) bytes += meter.bytesOf(publicId, part);
    return bytes;
  }

  isTopic(publicId: QueueId): boolean {
    return [...this.#meters.values()].some((meter) => meter.listsTopic(publicId));
  }

  /** Whether a quorum of the group's voters is running and has clearly more memory than `node`. */
  isSmallIn(group: GroupId, node: NodeUsage = this): boolean {
    const voters = this.#deps.voters(group);
    if (voters === undefined) return false;
    const capacities = voters.others.map((id) => this.#currentReport(id)?.capacity);
    if (voters.count > voters.others.length) capacities.push(this.capacity);
    const larger = capacities.filter((capacity) => isLarger(capacity, node.capacity));
    return larger.length >= majoritySize(voters.count);
  }

  /** Whether this node could be small if all voters were running. It is true until enough of them have reported. */
  mayBeSmallIn(group: GroupId): boolean {
    const voters = this.#deps.voters(group);
    if (voters === undefined) return true;
    const larger = voters.others
      .map((id) => this.#peers.get(id))
      .filter((report) => report === undefined || isLarger(report.capacity, this.capacity));
    return larger.length >= majoritySize(voters.count);
  }

  headroomOf(group: GroupId): Headroom {
    let budget = this.budgetBytes;
    let free = this.#freeBytes(group, this, 0);
    let peer: NodeId | undefined;
    for (const member of this.#deps.otherMembers(group)) {
      const report = this.#currentReport(member);
      if (report === undefined) continue;
      const left = this.#freeBytes(group, report, report.extraBytes);
      if (left < free) [budget, free, peer] = [report.budgetBytes, left, member];
    }
    const holders = this.#sum((meter) => meter.holders.size);
    const reserved = (budget * PART.reserve) / Math.max(1, holders);
    return { budget, free, peer, share: Math.max(SHARE_FACTOR * free, reserved) };
  }

  /** Returns the evictable bytes that each queue must give up for the fullest member. Each leader does its own part. */
  evictionsFor({ budget, free, peer }: Headroom): ReadonlyMap<number, number> {
    const sizes = new Map<number, number>();
    const shortage = budget * PART.keptFree - free;
    if (shortage <= 0) return sizes;
    const meters = [...this.#meters].flatMap(([group, meter]) =>
      peer === undefined || this.#deps.otherMembers(group).includes(peer) ? [meter] : [],
    );
    const evictable = meters.reduce((sum, { totals }) => sum + totals.evictable, 0);
    const excess = Math.min(shortage, evictable - budget * PART.evictableMin);
    if (excess <= 0) return sizes;
    for (const { holders } of meters)
      for (const queue of holders.values())
        if (queue.evictable > 0) sizes.set(queue.queueId, queue.evictable);
    return bytesToEvict(sizes, excess);
  }

  #currentReport(peer: NodeId): PeerReport | undefined {
    const report = this.#peers.get(peer);
    const isRecent = report !== undefined && this.#nowMs - report.atMs < REPORT_VALID_MS;
    return isRecent && this.#deps.isConnected(peer) ? report : undefined;
  }

  /** Returns the memory that a node leaves to a group, which is infinite if the node does not limit that group. */
  #freeBytes(group: GroupId, node: NodeUsage, extraBytes: number): number {
    if (!this.isSmallIn(group, node)) return node.budgetBytes - this.usedBytes - extraBytes;
    const metadata = group === METADATA_GROUP ? (this.#meters.get(group)?.totals.total ?? 0) : 0;
    return metadata > node.budgetBytes * PART.metadata ? node.budgetBytes - metadata : Infinity;
  }

  #measure(): void {
    this.measurements += 1;
    this.#meters = this.#deps.measure(this.isAmple ? AMPLE_SWEEP_UPDATES : 1);
    const archives = [...this.#meters.values()].flatMap((meter) => meter.archives);
    const archived = archivedBytes(archives);
    const ledgers = this.#sum((meter) => meter.ledgerBytes);
    const backlog = this.#sum(({ totals }) => totals.backlog);
    const evictable = this.#sum(({ totals }) => totals.evictable);
    this.definitionBytes = this.#sum(({ totals }) => totals.definitions);
    const fixed = this.definitionBytes + ledgers;
    const budget = this.#budgetFor(backlog + evictable + fixed + archived);
    const required = backlog + Math.min(fixed, budget * PART.fixedMax);
    const archivedMin = budget * PART.archivedMin;
    // Archived ids may use all free memory, but they displace results and history only from half of the room.
    const claimed = Math.max(archivedMin, (budget * (1 - PART.keptFree) - required) / 2);
    this.budgetBytes = budget;
    this.usedBytes = Math.ceil(required + evictable + Math.min(archived, claimed));
    const kept = Math.min(evictable, budget * PART.evictableMin) + Math.min(archived, archivedMin);
    this.retainedBytes = Math.ceil(backlog + fixed + kept);
    this.hasLargeLedgers = ledgers > budget * PART.ledgers;
    const peers = [...this.#peers.keys()].flatMap((id) => this.#currentReport(id) ?? []);
    this.isAmple = [this, ...peers].every(
      (node) => node.budgetBytes - node.usedBytes > AMPLE_BYTES,
    );
    const isAnyOverBy = (part: number): boolean =>
      [this, ...peers].some(
        (node) =>
          node.usedBytes > node.budgetBytes * (1 + part) && !this.isSmallIn(METADATA_GROUP, node),
      );
    this.isOverdrawn = isAnyOverBy(PART.overdraft);
    this.isExhausted = isAnyOverBy(EXHAUSTED_OVERDRAFT);
    const unused = budget - backlog - fixed - evictable;
    this.#evictor.limit(archives, Math.max(ARCHIVED_BYTES_MIN, claimed, unused));
  }

  /** Returns the size that the state can reach with its present proportion of heap objects to typed arrays. */
  #budgetFor(totalBytes: number): number {
    const heap = this.#sum(({ totals }) => totals.heap);
    const ratio = heap === 0 ? 1 : totalBytes / heap;
    return Math.floor(Math.min(this.capacity.bytes, this.capacity.heapBytes * ratio));
  }

  #sum(figure: (meter: MemoryMeter) => number): number {
    let sum = 0;
    for (const meter of this.#meters.values()) sum += figure(meter);
    return sum;
  }
}
