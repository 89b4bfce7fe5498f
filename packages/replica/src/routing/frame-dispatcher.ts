/** Dispatches each frame from a peer to the engine component that handles its kind. */
import type { BufferPool, GroupId, MonotonicMs, NodeId } from "@kqueuey/base";
import type { Channel } from "../api/ports.ts";
import type { MemoryMonitor } from "../budgets/memory-monitor.ts";
import type { Replica } from "../group/replica.ts";
import type { ClusterHealth } from "../health/cluster-health.ts";
import type { PeerStatusTracker } from "../health/peer-status.ts";
import type { AddressBook } from "../membership/address-book.ts";
import type { PeerRepair } from "../repair/peer-repair.ts";
import type { PeerFeatures } from "../wire/features.ts";
import type { Frame } from "../wire/frame.ts";
import { decodeRaftMessage, newerRaftTag } from "../wire/raft-message.ts";
import { decodeRepairMessage } from "../wire/repair-message.ts";
import {
  decodeSnapshotMessage,
  newerSnapshotKind,
  type SnapshotMessage,
} from "../wire/snapshot-message.ts";
import type { ForwardedRequests } from "./forwarded-requests.ts";
import type { Router } from "./router.ts";

/** The methods of a replica that handle messages from peers. */
type GroupHandlers = Pick<Replica, "onMessage" | "onSnapshotMessage" | "onHash"> & {
  readonly dedupSync: Pick<Replica["dedupSync"], "onMessage">;
};

/** The components to which frames are dispatched. */
export interface FrameDispatcherDeps {
  readonly router: Pick<Router, "onReply"> & {
    readonly forwarded: Pick<ForwardedRequests, "onRequest" | "onCancel">;
  };
  readonly features: Pick<PeerFeatures, "record" | "hasReported">;
  readonly peers: Pick<PeerStatusTracker, "onStatus" | "onConditions" | "onNodeInfo"> & {
    readonly diskSpace: Pick<PeerStatusTracker["diskSpace"], "onReport">;
    readonly trips: Pick<PeerStatusTracker["trips"], "responded">;
  };
  readonly health: Pick<ClusterHealth, "recordFrame" | "onReport">;
  readonly memoryMonitor: Pick<MemoryMonitor, "onReport">;
  readonly addressBook: Pick<AddressBook, "recordAddresses">;
  readonly buffers: BufferPool | undefined;
  repair(): Pick<PeerRepair, "onMessage" | "peerAvailable">;
  replica(group: GroupId): GroupHandlers | undefined;
  /** Takes the snapshot messages of the groups that have no running replica. */
  readonly suspended: {
    onSnapshotMessage(
      source: { readonly from: NodeId; readonly group: GroupId },
      message: SnapshotMessage,
      nowMs: MonotonicMs,
    ): void;
  };
  /** Returns true if the peer's replica may be from before a recovery of the group, or this node's replica is. */
  isOfOtherEra(peer: NodeId, group: GroupId): boolean;
  onBackupMessage(from: NodeId, group: GroupId, message: Uint8Array): void;
  greeted(from: NodeId, frame: Extract<Frame, { kind: "greet" }>): void;
  groupsReported(from: NodeId, frame: Extract<Frame, { kind: "groups" }>): void;
  /** Called after a peer reported its status. */
  statusReceived(): void;
  /** Reports an undecodable message. `kind` is set if it is from a newer version, and undefined if it is malformed. */
  reportUnknownKind(from: NodeId, of: string, kind: number | undefined): void;
}

/** Decodes the payload of a frame and passes it to its handler. */
export class FrameDispatcher {
  readonly #deps: FrameDispatcherDeps;

  constructor(deps: FrameDispatcherDeps) {
    this.#deps = deps;
  }

  /** Passes a frame to its handler. Frames for groups that this node does not host are dropped. */
  dispatch(
    source: { readonly from: NodeId; readonly channel: Channel },
    frame: Frame,
    nowMs: MonotonicMs,
  ): void {
    const { from } = source;
    const { health, peers, replica, router } = this.#deps;
    if (source.channel === "main") health.recordFrame(from);
    if (isBetweenReplicas(frame) && this.#deps.isOfOtherEra(from, frame.group)) return;
    switch (frame.kind) {
      case "raft":
        this.#dispatchRaft(from, frame, nowMs);
        return;
      case "request":
        router.forwarded.onRequest(from, frame);
        return;
      case "reply":
        router.onReply(from, frame.serial, frame.reply);
        return;
      case "cancel":
        router.forwarded.onCancel(from, frame.serial);
        return;
      case "greet":
        this.#deps.greeted(from, frame);
        return;
      case "snapshot":
        this.#dispatchSnapshot(source, frame, nowMs);
        return;
      case "repair": {
        const message = decodeRepairMessage(frame.message);
        if (message !== undefined) this.#deps.repair().onMessage(from, frame.group, message);
        return;
      }
      case "dedup":
        replica(frame.group)?.dedupSync.onMessage(from, frame.message);
        return;
      case "backup":
        this.#deps.onBackupMessage(from, frame.group, frame.message);
        return;
      case "hash":
        replica(frame.group)?.onHash(from, frame);
        return;
      case "status":
        peers.onStatus(from, frame, nowMs);
        this.#deps.statusReceived();
        return;
      case "features":
        this.#dispatchFeatures(from, frame);
        return;
      case "conditions":
        peers.onConditions(from, frame.names);
        return;
      case "health":
        health.onReport(from, frame.report);
        return;
      case "memory":
        this.#deps.memoryMonitor.onReport(from, frame);
        return;
      case "groups":
        this.#deps.groupsReported(from, frame);
        return;
    }
  }

  #dispatchRaft(
    from: NodeId,
    { packets }: Extract<Frame, { kind: "raft" }>,
    nowMs: MonotonicMs,
  ): void {
    const { buffers } = this.#deps;
    for (const packet of packets) {
      const message = decodeRaftMessage(packet.message);
      if (message === undefined) {
        this.#deps.reportUnknownKind(from, "raft messages", newerRaftTag(packet.message));
      }
      if (message === undefined || message.from !== from) continue;
      const isTimed = message.kind === "heartbeat-response" && packet.group === 0;
      if (isTimed) this.#deps.peers.trips.responded(from, nowMs);
      // `EntryReleaser` releases these references.
      if (message.kind === "append-request")
        for (const { data } of message.entries) buffers?.retain(data);
      this.#deps.replica(packet.group)?.onMessage(message, packet, nowMs);
    }
    // This is the frame's own reference. Frames of other kinds keep theirs, so their handlers may keep views of them.
    if (packets[0] !== undefined) buffers?.release(packets[0].message);
  }

  #dispatchSnapshot(
    { from, channel }: { readonly from: NodeId; readonly channel: Channel },
    { group, message: bytes }: { readonly group: GroupId; readonly message: Uint8Array },
    nowMs: MonotonicMs,
  ): void {
    const deps = this.#deps;
    const message = channel === "bulk" ? decodeSnapshotMessage(bytes) : undefined;
    const replica = deps.replica(group);
    if (message === undefined)
      deps.reportUnknownKind(from, "snapshot messages", newerSnapshotKind(bytes));
    else if (replica === undefined)
      deps.suspended.onSnapshotMessage({ from, group }, message, nowMs);
    else replica.onSnapshotMessage(from, message, nowMs);
  }

  #dispatchFeatures(from: NodeId, frame: Extract<Frame, { kind: "features" }>): void {
    const { repair, features, peers, addressBook } = this.#deps;
    const isFirstReport = !features.hasReported(from);
    features.record(from, frame.names);
    addressBook.recordAddresses(from, frame.members);
    peers.onNodeInfo(from, frame.nodeInfo);
    peers.diskSpace.onReport(from, frame.space);
    if (isFirstReport) repair().peerAvailable(from);
  }
}

/** Returns true for the frames, other than Raft's, that assume that two replicas have the same history. */
function isBetweenReplicas(
  frame: Frame,
): frame is Extract<Frame, { kind: "snapshot" | "repair" | "dedup" | "hash" }> {
  const { kind } = frame;
  return kind === "snapshot" || kind === "repair" || kind === "dedup" || kind === "hash";
}
