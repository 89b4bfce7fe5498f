/**
 * The handshake of a peer connection. The dialling node states its identity and the node that it wants to reach. The
 * accepting node accepts, or gives the reason for rejecting. Nothing else is read before that, and both messages have a
 * fixed size.
 *
 *     hello  "KQPEER" · u16 protocol · 16 cluster id · u16 from · u16 to · u32 incarnation · u8 channel · u53 nonce
 *     reply  "KQPEER" · u16 protocol · u8 verdict · u16 node id
 */
import type { Incarnation, NodeId } from "@kqueuey/base";
import { ByteReader, ByteWriter, encodeUtf8, equalBytes, incarnation, nodeId } from "@kqueuey/base";
import type { Channel } from "@kqueuey/replica";

/** The version of the peer protocol. It is raised when an older node could not read a newer node's frames. */
export const PEER_PROTOCOL_VERSION = 1;

const MAGIC = encodeUtf8("KQPEER");

/** The encoded size of a `Hello`. */
export const HELLO_BYTES: number = 6 + 2 + 16 + 2 + 2 + 4 + 1 + 8;
/** The encoded size of a `HelloReply`. */
export const HELLO_REPLY_BYTES: number = 6 + 2 + 1 + 2;

/** The first message of the dialling node. */
export interface Hello {
  readonly protocol: number;
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly incarnation: Incarnation;
  readonly channel: Channel;
  /**
   * A random number per process. It distinguishes a reconnecting process from a different process with the same node
   * id.
   */
  readonly nonce: number;
}

/** The result of a handshake: `welcome`, or the reason for the rejection. */
export type Verdict =
  | "welcome"
  | "wrong-cluster"
  | "wrong-node"
  | "unknown-node"
  | "wrong-protocol"
  | "duplicate-id"
  | "removed-node";

const VERDICTS: readonly Verdict[] = [
  "welcome",
  "wrong-cluster",
  "wrong-node",
  "unknown-node",
  "wrong-protocol",
  "duplicate-id",
  "removed-node",
];

/** The accepting node's reply to a `Hello`. */
export interface HelloReply {
  readonly protocol: number;
  readonly verdict: Verdict;
  readonly from: number;
}

/** Encodes a hello in `HELLO_BYTES` bytes. */
export function encodeHello(hello: Hello): Uint8Array {
  const writer = new ByteWriter(HELLO_BYTES);
  writer.raw(MAGIC);
  writer.u16(hello.protocol);
  writer.raw(hello.clusterId);
  writer.u16(hello.from);
  writer.u16(hello.to);
  writer.u32(hello.incarnation);
  writer.u8(hello.channel === "main" ? 0 : 1);
  writer.u53(hello.nonce);
  return writer.take();
}

/** Decodes a hello of `HELLO_BYTES` bytes. Returns undefined if it is malformed. */
export function decodeHello(bytes: Uint8Array): Hello | undefined {
  const reader = new ByteReader(bytes);
  if (!equalBytes(reader.raw(MAGIC.length), MAGIC)) return undefined;
  const protocol = reader.u16();
  const clusterId = reader.raw(16).slice();
  const from = reader.u16();
  const to = reader.u16();
  const at = reader.u32();
  const channel = reader.u8();
  const nonce = reader.u53();
  if (!reader.ok || from === 0 || to === 0 || channel > 1) return undefined;
  return {
    protocol,
    clusterId,
    from: nodeId(from),
    to: nodeId(to),
    incarnation: incarnation(at),
    channel: channel === 0 ? "main" : "bulk",
    nonce,
  };
}

/** Encodes a reply in `HELLO_REPLY_BYTES` bytes. */
export function encodeHelloReply(reply: HelloReply): Uint8Array {
  const writer = new ByteWriter(HELLO_REPLY_BYTES);
  writer.raw(MAGIC);
  writer.u16(reply.protocol);
  writer.u8(VERDICTS.indexOf(reply.verdict));
  writer.u16(reply.from);
  return writer.take();
}

/** Decodes a reply of `HELLO_REPLY_BYTES` bytes. Returns undefined if it is malformed. */
export function decodeHelloReply(bytes: Uint8Array): HelloReply | undefined {
  const reader = new ByteReader(bytes);
  if (!equalBytes(reader.raw(MAGIC.length), MAGIC)) return undefined;
  const protocol = reader.u16();
  const verdict = VERDICTS[reader.u8()];
  const from = reader.u16();
  if (!reader.ok || verdict === undefined) return undefined;
  return { protocol, verdict, from };
}
