/** Fuzzes the decoders of peer frames and of every message type that the frames carry. */
import { isDeepStrictEqual } from "node:util";
import {
  ByteReader,
  clusterTime,
  groupId,
  incarnation,
  logIndex,
  nodeId,
  term,
} from "@kqueuey/base";
import {
  bootstrapMembership,
  decodeMembership,
  decodeMembershipAt,
  encodeMembership,
  encodeMembershipAt,
} from "@kqueuey/raft";
import {
  decodeDedupMessage,
  encodeDedupMessage,
} from "../../../../packages/replica/src/wire/dedup-message.ts";
import {
  controlFrame,
  decodeFrame,
  type OutgoingPacket,
  type RaftPacket,
  raftFrame,
} from "../../../../packages/replica/src/wire/frame.ts";
import {
  decodeGroupMeta,
  encodeGroupMeta,
} from "../../../../packages/replica/src/wire/group-meta.ts";
import {
  decodeRaftMessage,
  encodeRaftMessage,
} from "../../../../packages/replica/src/wire/raft-message.ts";
import { decodeReply, encodeReply } from "../../../../packages/replica/src/wire/reply.ts";
import { decodeRequest, encodeRequest } from "../../../../packages/replica/src/wire/request.ts";
import {
  decodeSnapshotMessage,
  encodeSnapshotMessage,
} from "../../../../packages/replica/src/wire/snapshot-message.ts";
import { concatBytes, engineReplies, engineRequests, raftMessages } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

interface Codec {
  readonly what: string;
  decode(bytes: Uint8Array): unknown;
  /** Decodes and re-encodes the bytes. Returns undefined if they are invalid. */
  again(bytes: Uint8Array): Uint8Array | undefined;
}

/** Wraps a decoder that returns undefined for invalid input, together with its encoder. */
function codec<T>(
  what: string,
  decode: (bytes: Uint8Array) => T | undefined,
  encode: (value: T) => Uint8Array,
): Codec {
  return {
    what,
    decode,
    again: (bytes) => {
      const value = decode(bytes);
      return value === undefined ? undefined : encode(value);
    },
  };
}

const CODECS: readonly Codec[] = [
  codec("frame", decodeFrame, (frame) =>
    concatBytes(
      frame.kind === "raft" ? raftFrame(frame.packets.map(outgoing)) : controlFrame(frame),
    ),
  ),
  codec("raft message", decodeRaftMessage, (message) => concatBytes(encodeRaftMessage(message))),
  codec("request", decodeRequest, encodeRequest),
  codec("reply", (bytes) => decodeReply(new ByteReader(bytes)), encodeReply),
  codec("snapshot message", decodeSnapshotMessage, encodeSnapshotMessage),
  codec("deduplication sync message", decodeDedupMessage, encodeDedupMessage),
  codec("checkpoint metadata record", decodeGroupMeta, encodeGroupMeta),
  codec("membership", decodeMembership, encodeMembership),
  codec("membership at an index", decodeMembershipAt, encodeMembershipAt),
];

/** The `peer-frames` fuzz target. */
export const peerFrames: Target = {
  name: "peer-frames",
  property:
    "No peer protocol decoder throws, and every accepted value survives an encoding round trip.",
  smokeInputs: 5_000,
  open: () => ({ samples: samples(), run }),
};

function outgoing(packet: RaftPacket): OutgoingPacket {
  return { ...packet, message: [packet.message] };
}

function run(input: Uint8Array): void {
  for (const { what, decode, again } of CODECS) {
    const bytes = again(input);
    if (bytes === undefined) continue;
    const [first, second] = [decode(input), decode(bytes)];
    ensure(isDeepStrictEqual(first, second), `a ${what} changed in an encoding round trip`);
  }
}

function samples(): readonly Uint8Array[] {
  const messages = raftMessages().map((message) => concatBytes(encodeRaftMessage(message)));
  const requests = engineRequests().map(encodeRequest);
  const replies = engineReplies().map(encodeReply);
  const membership = bootstrapMembership([nodeId(1), nodeId(2), nodeId(3)]);
  const at = { index: logIndex(4), membership };
  const recorded = [{ node: nodeId(2), incarnation: incarnation(1), boot: 9, match: logIndex(8) }];
  const id = new Uint8Array(16).fill(3);
  const transfers = [
    encodeSnapshotMessage({ kind: "offer", term: term(2), manifest: Uint8Array.of(1, 2) }),
    encodeSnapshotMessage({ kind: "want", id, chunkIndex: 4 }),
    encodeSnapshotMessage({ kind: "chunk", id, chunkIndex: 4, bytes: Uint8Array.of(5, 6, 7) }),
    encodeSnapshotMessage({ kind: "done", id, installed: true }),
    encodeSnapshotMessage({ kind: "gone", id }),
  ];
  return [
    ...messages,
    ...requests,
    ...replies,
    ...transfers,
    encodeGroupMeta({ membership: at, recorded }),
    encodeMembership(membership),
    encodeMembershipAt(at),
    ...frames(messages, requests, replies),
  ];
}

function frames(
  messages: readonly Uint8Array[],
  requests: readonly Uint8Array[],
  replies: readonly Uint8Array[],
): readonly Uint8Array[] {
  const group = groupId(0);
  const index = logIndex(8);
  const packets = messages.map((message, i) => ({
    group: groupId(i),
    clusterTime: i % 2 === 0 ? undefined : clusterTime(i * 1_000),
    estimatedTime: i % 2 === 0 && i > 0 ? clusterTime(i * 1_000) : undefined,
    message,
  }));
  const applied = { term: term(7), applied: index };
  return [
    ...packets.map((packet) => raftFrame([outgoing(packet)])),
    raftFrame(packets.map(outgoing)),
    ...requests.map((request) =>
      controlFrame({ kind: "request", serial: 1, group, precondition: 5, request }),
    ),
    ...replies.map((reply) => controlFrame({ kind: "reply", serial: 2, reply })),
    controlFrame({ kind: "cancel", serial: 3 }),
    controlFrame({ kind: "greet", state: "new", term: term(4) }),
    controlFrame({ kind: "snapshot", group, message: Uint8Array.of(5) }),
    controlFrame({ kind: "hash", group, index, hash: "0123456789abcdef" }),
    controlFrame({ kind: "status", role: "learner", ...applied, clientUrl: "http://x" }),
    controlFrame({ kind: "conditions", names: ["disk.full", "log.lost"] }),
  ].map(concatBytes);
}
