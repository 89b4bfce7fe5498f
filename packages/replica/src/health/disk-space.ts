/**
 * What a node knows about the disk space of the cluster: its own room, the room of its peers, and the *oversized*
 * queues, which hold more than their share. Only a node whose space is low has a report, and nothing here visits all
 * queues, because a leader marks a queue as oversized when a command addresses it.
 */
import type { NodeId } from "@kqueuey/base";
import type { DiskRoom } from "@kqueuey/storage";
import type { SpaceReport } from "../wire/space-report.ts";

/** The maximum number of oversized queues in a report. */
const REPORTED_QUEUES_MAX = 256;
/** The node notifies its peers at once when its available space has changed by this fraction. */
const URGENT_CHANGE = 1 / 64;

/** The parts of the node that {@link DiskSpace} reads. */
export interface DiskSpaceDeps {
  /** Returns this node's room, or undefined while it has ample space. */
  room(): DiskRoom | undefined;
  /** Returns the ids of a queue's partitions, if it has any. */
  partitionsOf(queue: number): readonly { readonly queueId: number }[] | undefined;
  replicas(): Iterable<{ readonly machine: { readonly disk: { bytesOf(id: number): number } } }>;
}

const NO_STORAGE: DiskSpaceDeps = {
  room: () => undefined,
  partitionsOf: () => undefined,
  replicas: () => [],
};

/** The disk space of the cluster, as one node sees it. */
export class DiskSpace {
  /** For each leader on this node, the shares that its oversized queues have exceeded. */
  readonly leaders: Set<ReadonlyMap<number, number>> = new Set();
  readonly #deps: DiskSpaceDeps;
  readonly #peers = new Map<NodeId, SpaceReport>();
  #reported: SpaceReport | undefined;

  constructor(deps: DiskSpaceDeps = NO_STORAGE) {
    this.#deps = deps;
  }

  /** Records a peer's report, or that it has none. */
  onReport(from: NodeId, report: SpaceReport | undefined): void {
    if (report === undefined) this.#peers.delete(from);
    else this.#peers.set(from, report);
  }

  /** True if no node is known to be low on space. It is cheap enough for every request. */
  get isAmple(): boolean {
    return this.#peers.size === 0 && this.ownRoom === undefined;
  }

  get ownRoom(): DiskRoom | undefined {
    return this.#deps.room();
  }

  roomOf(peer: NodeId): DiskRoom | undefined {
    return this.#peers.get(peer);
  }

  /** Returns the bytes that a queue or topic holds on this node, in all of its partitions. */
  bytesOf(queue: number): number {
    const partitions = this.#deps.partitionsOf(queue) ?? [{ queueId: queue }];
    let bytes = 0;
    for (const { machine } of this.#deps.replicas())
      for (const { queueId } of partitions) bytes += machine.disk.bytesOf(queueId);
    return bytes;
  }

  /** Returns the share that a queue has exceeded according to any leader, or undefined if it is not oversized. */
  exceededShareOf(queue: number): number | undefined {
    for (const oversized of this.leaders) if (oversized.has(queue)) return oversized.get(queue);
    for (const { oversized } of this.#peers.values())
      if (oversized.has(queue)) return oversized.get(queue);
    return undefined;
  }

  /** True if the peers must not wait for the next periodic report. */
  get hasUrgentChange(): boolean {
    const [now, before] = [this.#build(), this.#reported];
    if (now === undefined || before === undefined) return now !== before;
    const step = URGENT_CHANGE * Math.max(before.roomBytes, before.segmentBytes);
    if (Math.abs(now.roomBytes - before.roomBytes) > step) return true;
    if (now.oversized.size !== before.oversized.size) return true;
    return [...now.oversized.keys()].some((queue) => !before.oversized.has(queue));
  }

  /** Returns the report to send to the peers, if there is anything to report. */
  takeReport(): SpaceReport | undefined {
    this.#reported = this.#build();
    return this.#reported;
  }

  #build(): SpaceReport | undefined {
    if (this.isAmple) return undefined;
    const oversized = new Map<number, number>();
    for (const ofLeader of this.leaders)
      for (const [queue, shareBytes] of ofLeader)
        if (oversized.size < REPORTED_QUEUES_MAX) oversized.set(queue, shareBytes);
    // A leader with ample space has oversized queues if its followers are low.
    const room = this.ownRoom ?? (oversized.size > 0 ? AMPLE_ROOM : undefined);
    return room && { oversized, ...room };
  }
}

/** Stands for the room of a node that is not low on space. */
export const AMPLE_ROOM: DiskRoom = { roomBytes: Number.MAX_SAFE_INTEGER, segmentBytes: 1 };
