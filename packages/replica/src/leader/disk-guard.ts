/**
 * Decides which commands a leader admits when disk space is low. See docs/internals/disk-space.md.
 *
 * - A *send* brings new messages into the cluster. It is refused when its queue is above its share, and on full disks.
 * - A *transfer* stores messages in order to delete others: an acknowledgement with follow-up messages, or a delivery
 *   from an outbox. Draining needs transfers, so full disks admit them down to a floor of room.
 *
 * The floors are ordered so that the transfers which use up room stop before those which lead to more room. Below the
 * lowest floor, the WAL still has space for receives and plain acknowledgements.
 */
import type { CommandKind, QueueId, QueueMachine } from "@kqueuey/queue";
import { queueId } from "@kqueuey/queue";
import { diskShareOf, WAL_SEGMENTS } from "@kqueuey/storage";
import { type Failure, failure } from "../api/engine-request.ts";
import { ChargeLedger } from "../budgets/charge-ledger.ts";
import type { DiskSpace } from "../health/disk-space.ts";
import type { FullDiskPolicy } from "../health/full-disk-policy.ts";

/**
 * The room, in WAL segments, that each kind of transfer must leave on full disks. With two segments, a node can always
 * start another segment and compact the previous one, so it can log lease renewals for as long as workers wait.
 */
const FLOOR = {
  /** It stores more than it frees. */
  growing: 2.5,
  /** It stores no more than it frees, although the space returns only after compaction. */
  neutral: 2,
  /** It frees twice what it stores, or its targets are almost empty and their workers may be waiting for it. */
  draining: 1,
} as const;
/** The same for a send to a queue that is within its share. */
const SEND_FLOOR = WAL_SEGMENTS - 0.5;
/** The room that a growing transfer to an oversized queue must leave while the disks are not full. */
const OVERSIZED_FLOOR = WAL_SEGMENTS + 0.5;
/** The same for a move task, whose shipments in flight are not yet reflected in the room. */
const MOVE_FLOOR = OVERSIZED_FLOOR + 1;
/** A target that holds less than this part of a segment is almost empty. */
const ALMOST_EMPTY = 1 / 64;
/** The room does not reflect commands in flight, so on full disks a leader has at most this part of a segment. */
const IN_FLIGHT_MAX = 1 / 16;
const MIB = 1_048_576;

/** The error for a command that full disks have no room for. */
export const DISKS_FULL: Failure = failure(
  "STORAGE_FULL",
  "the disk is full on the leader or on a node needed for a quorum: drain queues, free disk space or add capacity",
);
const NO_ROOM_FOR_OUTPUTS = failure(
  "STORAGE_FULL",
  "the disks have no room yet for the follow-up messages or the result: keep the lease and repeat this call, while workers drain the target queues",
);
/** The error for a command that may fit once the commands in flight have been written, or under another leader. */
export const DISKS_BUSY: Failure = failure(
  "THROTTLED",
  "the cluster's disks are almost full: retry shortly",
);

type CompletionSize = ReturnType<QueueMachine["disk"]["measureCompletion"]>;

/** A validated command that stores message bodies or a result. */
export interface StoringCommand {
  readonly kind: CommandKind;
  readonly queueId: QueueId | 0;
  readonly command: Uint8Array;
  /** True for a send that delivers a message from an outbox. */
  readonly isTransfer: boolean;
}

/** The collaborators of {@link DiskGuard}. */
export interface DiskGuardDeps {
  readonly space: DiskSpace;
  readonly disks: Pick<
    FullDiskPolicy,
    "acceptsSends" | "canHandOver" | "quorumRoom" | "leaderRoom"
  >;
  machine(): QueueMachine;
  /** Returns this node's copy of group 0. */
  metadata(): QueueMachine | undefined;
  /** Returns the bytes of this leader's accepted commands that are not yet applied. */
  proposedBytes(): number;
}

/** The disk limits of one period of leadership. */
export class DiskGuard {
  readonly charges: ChargeLedger;
  readonly #deps: DiskGuardDeps;

  constructor(deps: DiskGuardDeps) {
    this.#deps = deps;
    this.charges = new ChargeLedger({
      restricted: deps.space.restricted.disk,
      machine: () => deps.machine(),
      metadata: () => deps.metadata(),
      isShort: () => !deps.space.isAmple,
      shareBytes: () => diskShareOf(deps.disks.quorumRoom),
      heldBytes: (queue) => deps.space.bytesOf(queue),
      isLocal: (queue) => deps.machine().disk.bytesOf(queue) > 0,
      costOf: (flow) => flow.bodyBytes,
    });
  }

  /** True if no command needs to be checked. */
  get isAmple(): boolean {
    return this.#deps.space.isAmple && this.#deps.disks.acceptsSends;
  }

  /** A shipment cannot be split once it is logged, so it must fit between two floors, also with very small segments. */
  get transferBytesMax(): number {
    const segmentBytes = this.#deps.space.ownRoom?.segmentBytes ?? Number.POSITIVE_INFINITY;
    return (FLOOR.growing - FLOOR.neutral) * segmentBytes;
  }

  /** Returns the error for a command that there is no room for, or undefined if it may be proposed. */
  check(storing: StoringCommand): Failure | undefined {
    const { kind, queueId: id, command } = storing;
    const { disk } = this.#deps.machine();
    if (kind === "complete")
      return this.#checkCompletion(storing, disk.measureCompletion(id, command));
    if (kind === "deliver") return this.#checkDelivery(command, disk.targetsOfDelivery(command));
    if (storing.isTransfer) return this.#checkDelivery(command, [id]);
    // A full leader is about to transfer leadership if the other voters have space, so the cluster is not full.
    if (this.#isFullForSends) return this.#deps.disks.canHandOver ? DISKS_BUSY : DISKS_FULL;
    return id === 0 ? undefined : this.#checkShare(storing);
  }

  /**
   * Returns true if a move task would take the room of other queues by filling this one. A move frees as much as it
   * stores, but only after compaction. Full disks have no room left to protect, and admit it like any other transfer.
   */
  holdsMovesTo(queue: number): boolean {
    const { disks, space } = this.#deps;
    if (this.isAmple || space.restricted.disk.exceededShareOf(queue) === undefined) return false;
    const { roomBytes, segmentBytes } = disks.quorumRoom;
    return disks.acceptsSends && roomBytes < MOVE_FLOOR * segmentBytes;
  }

  /** A node with enough room briefly reports a full disk if a compaction has raced with its preallocation. */
  get #isFullForSends(): boolean {
    const { acceptsSends, leaderRoom } = this.#deps.disks;
    const roomBytes = leaderRoom.roomBytes - this.#deps.proposedBytes();
    return !acceptsSends && roomBytes < SEND_FLOOR * leaderRoom.segmentBytes;
  }

  #checkShare(send: StoringCommand): Failure | undefined {
    const { disks, space } = this.#deps;
    const queue = this.#publicId(send.queueId);
    const heldBytes = space.bytesOf(queue);
    if (this.charges.review(queue, heldBytes)) return shareReached(heldBytes);
    if (this.charges.isOvercharged(queue, send.kind, send.command)) return TARGET_OVERSIZED;
    // A burst must not take the room of the other queues before the share reflects it.
    const { roomBytes, segmentBytes } = disks.quorumRoom;
    const inFlight = this.#deps.proposedBytes();
    const share = diskShareOf({ roomBytes: roomBytes - inFlight, segmentBytes });
    if (inFlight > IN_FLIGHT_MAX * segmentBytes && heldBytes + inFlight > share) return DISKS_BUSY;
    return undefined;
  }

  #checkCompletion(storing: StoringCommand, size: CompletionSize): Failure | undefined {
    const { disks, space } = this.#deps;
    const source = this.#publicId(storing.queueId);
    const others = [...size.targets].filter(([target]) => target !== source);
    let storedBytes = size.resultBytes;
    for (const bytes of size.targets.values()) storedBytes += bytes;
    const isGrowing = storedBytes > size.freedBytes;
    if (size.targets.size === 0 && !isGrowing) return undefined;
    for (const [target] of others) this.charges.reviewIfLocal(target);
    if (!disks.acceptsSends) {
      const floor = this.#floorOf(size, storedBytes);
      if (!this.#fits(storing.command, floor)) return NO_ROOM_FOR_OUTPUTS;
    } else if (isGrowing) {
      // Larger follow-up messages must not make an oversized queue fill the disks for the others.
      const { roomBytes, segmentBytes } = disks.quorumRoom;
      const isAlmostFull = roomBytes - this.#deps.proposedBytes() < OVERSIZED_FLOOR * segmentBytes;
      if (
        isAlmostFull &&
        others.some(([target]) => space.restricted.disk.exceededShareOf(target) !== undefined)
      )
        return NO_ROOM_FOR_OUTPUTS;
    }
    return undefined;
  }

  #floorOf({ freedBytes, targets, inTransit }: CompletionSize, storedBytes: number): number {
    if (2 * storedBytes <= freedBytes) return FLOOR.draining;
    // No worker can free the space of a result, so a result never counts as draining.
    if (targets.size === 0) return FLOOR.neutral;
    const waitingBytes = inTransit * storedBytes + this.#deps.proposedBytes();
    if ([...targets.keys()].every((target) => this.#isAlmostEmpty(target, waitingBytes)))
      return FLOOR.draining;
    return storedBytes > freedBytes ? FLOOR.growing : FLOOR.neutral;
  }

  /** A shipment is stored whole, so one target that waits for it decides for all. */
  #checkDelivery(command: Uint8Array, targets: readonly number[]): Failure | undefined {
    const queues = targets.map((target) => this.#publicId(target));
    for (const queue of queues) this.charges.review(queue);
    if (this.#deps.disks.acceptsSends) return undefined;
    const isAwaited = queues.length === 0 || queues.some((queue) => this.#isAlmostEmpty(queue, 0));
    const floor = isAwaited ? FLOOR.draining : FLOOR.neutral;
    return this.#fits(command, floor) ? undefined : DISKS_FULL;
  }

  #fits(command: Uint8Array, floor: number): boolean {
    const { roomBytes, segmentBytes } = this.#deps.disks.leaderRoom;
    const inFlight = this.#deps.proposedBytes();
    if (inFlight > IN_FLIGHT_MAX * segmentBytes) return false;
    return roomBytes - inFlight - command.length >= floor * segmentBytes;
  }

  #isAlmostEmpty(queue: number, waitingBytes: number): boolean {
    const { disks, space } = this.#deps;
    return space.bytesOf(queue) + waitingBytes < ALMOST_EMPTY * disks.leaderRoom.segmentBytes;
  }

  #publicId(id: number): number {
    return id === 0 ? 0 : (this.#deps.machine().partitions.parentOf(queueId(id)) ?? id);
  }
}

const TARGET_OVERSIZED = failure(
  "STORAGE_FULL",
  "disk space is low, and the copies, follow-up messages or dead letters of this queue or topic are filling a queue that has exceeded its share: drain the largest queue that kqueuey doctor names, or add disk space",
);

function shareReached(heldBytes: number): Failure {
  return failure(
    "STORAGE_FULL",
    `disk space is low, and this queue or topic has reached its share at ${Math.ceil(heldBytes / MIB)} MiB: drain or purge it, or add disk space`,
  );
}
