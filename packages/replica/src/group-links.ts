/** Encodes the messages between replicas as frames and sends each kind on the appropriate channel. */
import type { GroupId, NodeId } from "@kqueuey/base";
import { type CopiesOutside, CopyExchange } from "./copies.ts";
import type { ReplicaOutside } from "./outside.ts";
import type { EnginePorts } from "./ports.ts";
import { encodeAgeMessage } from "./wire/age-message.ts";
import { encodeCopyMessage } from "./wire/copy-message.ts";
import { controlFrame, raftFrame } from "./wire/frame.ts";
import { encodeRaftMessage } from "./wire/raft-message.ts";
import { encodeSnapshotMessage } from "./wire/snapshot-message.ts";

type Net = EnginePorts["net"];

/** Returns the send functions with which a replica reaches the group's replicas on other nodes. */
export function linksOf(
  group: GroupId,
  net: Net,
  {
    others,
    heartbeatSent,
  }: {
    readonly others: () => readonly NodeId[];
    readonly heartbeatSent: (to: NodeId) => void;
  },
): Pick<ReplicaOutside, "others" | "sendRaft" | "sendSnapshot" | "sendHash" | "sendAges"> {
  return {
    others,
    sendRaft: (message, clusterTime, reckoned) => {
      const packet = { group, clusterTime, reckoned, message: encodeRaftMessage(message) };
      const isSent = net.send(message.to, "main", raftFrame([packet]));
      // Responses are matched to heartbeats by count, so counting an unsent one would skew all later samples.
      if (isSent && message.kind === "heartbeat") heartbeatSent(message.to);
    },
    sendSnapshot: (to, message) => {
      const bytes = encodeSnapshotMessage(message);
      net.send(to, "bulk", controlFrame({ kind: "snapshot", group, message: bytes }));
    },
    sendHash: (index, hash) => {
      const frame = controlFrame({ kind: "hash", group, index, hash });
      for (const peer of others()) net.send(peer, "main", frame);
    },
    sendAges: (to, message) => {
      const frame = controlFrame({ kind: "ages", group, message: encodeAgeMessage(message) });
      net.send(to, message.kind === "chunk" ? "bulk" : "main", frame);
    },
  };
}

/** Creates a `PeerRepair` that sends its messages over the network. */
export function copiesFrom(
  { net, random }: Pick<EnginePorts, "net" | "random">,
  outside: Omit<CopiesOutside, "random" | "send">,
): CopyExchange {
  return new CopyExchange({
    random,
    send: (to, group, message) => {
      const frame = controlFrame({ kind: "copy", group, message: encodeCopyMessage(message) });
      net.send(to, message.kind === "answer" ? "bulk" : "main", frame);
    },
    ...outside,
  });
}
