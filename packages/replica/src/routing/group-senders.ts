/**
 * Encodes the messages between replicas as frames and sends them. Messages that may be large use the bulk connection,
 * so that they do not delay the Raft traffic on the main connection.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { EnginePorts } from "../api/ports.ts";
import type { ReplicaDeps } from "../group/replica-deps.ts";
import { PeerRepair, type PeerRepairDeps } from "../repair/peer-repair.ts";
import { encodeDedupMessage } from "../wire/dedup-message.ts";
import { controlFrame, raftFrame } from "../wire/frame.ts";
import { encodeRaftMessage } from "../wire/raft-message.ts";
import { encodeRepairMessage } from "../wire/repair-message.ts";
import { encodeSnapshotMessage } from "../wire/snapshot-message.ts";
import type { HeartbeatCoalescer } from "./heartbeat-coalescer.ts";

type Net = EnginePorts["net"];

/** Returns the send functions with which a replica reaches the group's replicas on other nodes. */
export function createGroupSenders(
  group: GroupId,
  net: Net,
  {
    others,
    heartbeatSent,
    coalesce,
  }: {
    readonly others: () => readonly NodeId[];
    readonly heartbeatSent: (to: NodeId) => void;
    readonly coalesce: HeartbeatCoalescer["add"];
  },
): Pick<ReplicaDeps, "others" | "sendRaft" | "sendSnapshot" | "sendHash" | "sendDedup"> {
  return {
    others,
    sendRaft: (message, clusterTime, estimatedTime) => {
      const packet = { group, clusterTime, estimatedTime, message: encodeRaftMessage(message) };
      if (coalesce(message, packet)) return;
      const isSent = net.send(message.to, "main", raftFrame([packet]));
      // Responses are matched to heartbeats by count, so counting an unsent heartbeat would skew all later round-trip
      // times. For the same reason only group 0 is timed: it is the only group that every peer is sure to have.
      if (isSent && message.kind === "heartbeat" && group === 0) heartbeatSent(message.to);
    },
    sendSnapshot: (to, message) => {
      const bytes = encodeSnapshotMessage(message);
      net.send(to, "bulk", controlFrame({ kind: "snapshot", group, message: bytes }));
    },
    sendHash: (index, hash) => {
      const frame = controlFrame({ kind: "hash", group, index, hash });
      for (const peer of others()) net.send(peer, "main", frame);
    },
    sendDedup: (to, message) => {
      const frame = controlFrame({ kind: "dedup", group, message: encodeDedupMessage(message) });
      net.send(to, message.kind === "chunk" ? "bulk" : "main", frame);
    },
  };
}

/** Creates a `PeerRepair` that sends its messages over the network. */
export function createPeerRepair(
  { net, random }: Pick<EnginePorts, "net" | "random">,
  deps: Omit<PeerRepairDeps, "random" | "send">,
): PeerRepair {
  return new PeerRepair({
    random,
    send: (to, group, message) => {
      const frame = controlFrame({ kind: "repair", group, message: encodeRepairMessage(message) });
      net.send(to, message.kind === "response" ? "bulk" : "main", frame);
    },
    ...deps,
  });
}
