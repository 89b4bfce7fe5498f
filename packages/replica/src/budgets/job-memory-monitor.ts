/**
 * Adds up the job state of all replicas on this node, and derives the *share* of memory that one queue may use.
 *
 * The share is a multiple of the memory that is still free. One queue can therefore use most of the budget but never
 * all of it, and as memory fills up, the share falls below the largest queues first. Followers store the same state as
 * their leader, so the nodes report their free memory to each other, and the fullest member of a Raft group decides.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { JobMemory, QueueId } from "@kqueuey/queue";
import { STATUS_EVERY_MS } from "../health/peer-status.ts";

const MEASURE_EVERY_MS = 100;
/** The ratio of the share to the free memory. A single queue gets four fifths of the budget. */
export const SHARE_FACTOR = 4;
/** When no memory is free, the queues still divide this part of the budget, so that small ones keep working. */
const RESERVE = 1 / 32;

/** The memory for job state on one node. */
export interface NodeUsage {
  readonly budgetBytes: number;
  readonly usedBytes: number;
}

/** The collaborators of {@link JobMemoryMonitor}. */
export interface JobMemoryMonitorDeps {
  /** Returns the job state of each replica on this node. */
  measure(): ReadonlyMap<GroupId, readonly JobMemory[]>;
  otherMembers(group: GroupId): readonly NodeId[];
  /** Sends this node's budget and use to its peers. */
  report(usage: NodeUsage): void;
}

/** The job state of a queue, summed over its partitions and schedules on this node. */
export type QueueUsage = Readonly<Record<"bytes" | "resultBytes" | "fullLaneBytes", number>>;

/** The memory that the members of a Raft group have for job state, in bytes. */
export interface Headroom {
  /** The smallest budget of any member. */
  readonly budget: number;
  /** The free memory of the fullest member. It is negative if that node has exceeded its budget. */
  readonly free: number;
  /** What one queue may use. */
  readonly share: number;
}

const UNUSED: QueueUsage = { bytes: 0, resultBytes: 0, fullLaneBytes: 0 };

/** The job memory of one node, as of its last measurement. */
export class JobMemoryMonitor {
  readonly budgetBytes: number;
  usedBytes = 0;
  /** The number of measurements so far. */
  measurements = 0;
  readonly #deps: JobMemoryMonitorDeps;
  #groups: ReadonlyMap<GroupId, readonly JobMemory[]> = new Map();
  #queues = new Map<QueueId, QueueUsage>();
  /**
   * How much less each peer had free than this node when it last reported. Unlike the reported figure, the difference
   * stays valid while both apply the same entries. It is kept while a peer is down, because that peer will catch up.
   */
  readonly #deficits = new Map<NodeId, number>();
  readonly #peerBudgets = new Map<NodeId, number>();
  #measureAtMs = 0;
  #reportAtMs = 0;

  constructor(budgetBytes: number | undefined, deps: JobMemoryMonitorDeps) {
    this.budgetBytes = budgetBytes ?? Number.POSITIVE_INFINITY;
    this.#deps = deps;
  }

  /** Measures and reports, if either is due. A node without a budget does neither. */
  tick(nowMs: number): void {
    if (!Number.isFinite(this.budgetBytes)) return;
    if (nowMs >= this.#measureAtMs) {
      this.#measureAtMs = nowMs + MEASURE_EVERY_MS;
      this.#measure();
    }
    if (nowMs < this.#reportAtMs) return;
    this.#reportAtMs = nowMs + STATUS_EVERY_MS;
    this.#deps.report({ budgetBytes: this.budgetBytes, usedBytes: this.usedBytes });
  }

  /** Makes the next tick measure. */
  invalidate(): void {
    this.#measureAtMs = 0;
  }

  onReport(from: NodeId, { budgetBytes, usedBytes }: NodeUsage): void {
    if (!Number.isFinite(this.budgetBytes)) return;
    this.#peerBudgets.set(from, budgetBytes);
    this.#deficits.set(from, this.budgetBytes - this.usedBytes - (budgetBytes - usedBytes));
  }

  queuesOf(group: GroupId): readonly JobMemory[] {
    return this.#groups.get(group) ?? [];
  }

  usageOf(publicId: QueueId): QueueUsage {
    return this.#queues.get(publicId) ?? UNUSED;
  }

  headroomOf(group: GroupId): Headroom {
    const peers = this.#deps.otherMembers(group);
    const deficit = Math.max(0, ...peers.map((peer) => this.#deficits.get(peer) ?? 0));
    const budget = Math.min(
      this.budgetBytes,
      ...peers.flatMap((peer) => this.#peerBudgets.get(peer) ?? []),
    );
    const free = this.budgetBytes - this.usedBytes - deficit;
    const reserved = (budget * RESERVE) / Math.max(1, this.#queues.size);
    return { budget, free, share: Math.max(SHARE_FACTOR * free, reserved) };
  }

  #measure(): void {
    this.measurements += 1;
    this.#groups = this.#deps.measure();
    this.#queues = new Map();
    this.usedBytes = 0;
    for (const queues of this.#groups.values()) {
      for (const { publicId, bytes, resultBytes, fullLaneBytes = 0 } of queues) {
        const sum = this.usageOf(publicId);
        this.#queues.set(publicId, {
          bytes: sum.bytes + bytes,
          resultBytes: sum.resultBytes + resultBytes,
          fullLaneBytes: sum.fullLaneBytes + fullLaneBytes,
        });
        this.usedBytes += bytes;
      }
    }
  }
}
