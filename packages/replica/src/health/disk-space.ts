/**
 * What a node knows about the disk space of the cluster: its own room, the room of its peers, and the queues that
 * leaders restrict. The restrictions for memory travel in the same report. A node with ample space whose leaders
 * restrict no queue has no report.
 */
import type { NodeId } from "@kqueuey/base";
import type { DiskRoom, NodeStorage } from "@kqueuey/storage";
import { NO_RESTRICTIONS, type SpaceReport } from "../wire/space-report.ts";
import { RestrictedQueues } from "./restricted-queues.ts";

/** The node notifies its peers at once when its available space has changed by this fraction. */
const URGENT_CHANGE = 1 / 64;
/** A node repeats its report at least every two seconds. A peer that is silent for this long counts as disconnected. */
export const REPORT_EXPIRES_MS = 10_000;

/** The parts of the node that {@link DiskSpace} reads. */
export interface DiskSpaceDeps {
  /** Returns this node's room, or undefined while it has ample space. */
  room(): DiskRoom | undefined;
  /** Returns undefined until the data directory is open. */
  storage(): Pick<NodeStorage, "snapshotRoomBytes" | "isErasureUrgent"> | undefined;
  /** Returns the ids of a queue's partitions, if it has any. */
  partitionsOf(queue: number): readonly { readonly queueId: number }[] | undefined;
  replicas(): Iterable<{ readonly machine: { readonly disk: { bytesOf(id: number): number } } }>;
}

/** The disk space of the cluster, as one node sees it. */
export class DiskSpace {
  readonly restricted: Readonly<Record<"disk" | "memory", RestrictedQueues>> = {
    disk: new RestrictedQueues(),
    memory: new RestrictedQueues(),
  };
  readonly #deps: DiskSpaceDeps;
  readonly #peers = new Map<NodeId, DiskRoom>();
  /** When the report of each peer that has one expires. The next tick sets the time. */
  readonly #expiries = new Map<NodeId, number | undefined>();
  #reportedRoom: DiskRoom | undefined;

  constructor(deps: DiskSpaceDeps) {
    this.#deps = deps;
  }

  /** Records a peer's report, or that it has none. */
  onReport(from: NodeId, report: SpaceReport | undefined): void {
    this.restricted.disk.onReport(from, report?.disk);
    this.restricted.memory.onReport(from, report?.memory);
    if (report === undefined || report.roomBytes === AMPLE_ROOM.roomBytes) this.#peers.delete(from);
    else this.#peers.set(from, report);
    if (report === undefined) this.#expiries.delete(from);
    else this.#expiries.set(from, undefined);
  }

  /** Forgets the room of a disconnected peer, and starts the handover of its restrictions. */
  onDown(peer: NodeId): void {
    this.restricted.disk.onDown(peer);
    this.restricted.memory.onDown(peer);
    this.#peers.delete(peer);
    this.#expiries.delete(peer);
  }

  tick(nowMs: number): void {
    for (const [peer, expiresMs] of this.#expiries) {
      if (expiresMs === undefined) this.#expiries.set(peer, nowMs + REPORT_EXPIRES_MS);
      else if (nowMs >= expiresMs) this.onDown(peer);
    }
    this.restricted.disk.tick(nowMs);
    this.restricted.memory.tick(nowMs);
  }

  /** True if no node is known to be low on space. It is cheap enough for every request. */
  get isAmple(): boolean {
    return this.#peers.size === 0 && this.restricted.disk.isEmpty && this.ownRoom === undefined;
  }

  get ownRoom(): DiskRoom | undefined {
    return this.#deps.room();
  }

  /** The size of the message bodies that a snapshot may have if it is to fit on this node's disk. */
  get snapshotRoomBytes(): number {
    return this.#deps.storage()?.snapshotRoomBytes ?? 0;
  }

  /** True while this node's erasure no longer waits for lagging peers. */
  get isErasureUrgent(): boolean {
    return this.#deps.storage()?.isErasureUrgent === true;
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

  /** True if the peers must not wait for the next periodic report. */
  get hasUrgentChange(): boolean {
    if (this.restricted.disk.hasChanged || this.restricted.memory.hasChanged) return true;
    const [now, before] = [this.ownRoom, this.#reportedRoom];
    if (now === undefined || before === undefined) return now !== before;
    const step = URGENT_CHANGE * Math.max(before.roomBytes, before.segmentBytes);
    return Math.abs(now.roomBytes - before.roomBytes) > step;
  }

  /** True while this node is short of space, or any node has restricted a queue. */
  get hasReport(): boolean {
    const { disk, memory } = this.restricted;
    return this.ownRoom !== undefined || !disk.isEmpty || !memory.isEmpty;
  }

  /** Returns the report to send to the peers, if there is anything to report. */
  takeReport(): SpaceReport | undefined {
    const room = this.ownRoom;
    const disk = this.restricted.disk.takeReport();
    const memory = this.restricted.memory.takeReport();
    this.#reportedRoom = room && { ...room };
    if ((room ?? disk ?? memory) === undefined) return undefined;
    return {
      disk: disk ?? NO_RESTRICTIONS,
      memory: memory ?? NO_RESTRICTIONS,
      ...(room ?? AMPLE_ROOM),
    };
  }
}

/** Stands for the room of a node that is not low on space. */
export const AMPLE_ROOM: DiskRoom = { roomBytes: Number.MAX_SAFE_INTEGER, segmentBytes: 1 };
