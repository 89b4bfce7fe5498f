/** A node's connections to the others, as its configuration names them, and what its log says of them. */
import { type Incarnation, type NodeId, nodeId } from "@kqueuey/base";
import type { Admission, NodeEngine } from "@kqueuey/replica";
import type { MemberAddress } from "@kqueuey/storage";
import { CATALOGUE } from "../broker/directory.ts";
import { clusterIdBytes } from "../config/engine-config.ts";
import { parseAddress } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import { nodeRandom } from "../host/random.ts";
import type { Logger } from "../observe/log.ts";
import { PeerLog } from "../observe/peer-log.ts";
import type { PeerSockets } from "../transport/peer-sockets.ts";
import { type PeerAddress, Transport } from "../transport/transport.ts";

const MIB = 1_048_576;
/** A frame between nodes holds one entry (8 MiB at most) or one answer, with room for what goes around it. */
const FRAME_BYTES_MAX = 16 * MIB;
/**
 * What may wait for a connection between nodes: frames that always have room, and large ones that can wait elsewhere.
 */
const PROMPT_BYTES_MAX = 64 * MIB;
const PATIENT_BYTES_MAX = 32 * MIB;
/** Nodes speak twice a second. */
const SILENT_MIN_MS = 2_000;

export interface PeerPortParts {
  /** In clear text unless given. */
  readonly sockets?: PeerSockets | undefined;
  readonly engine: NodeEngine;
  readonly logger: Logger;
  /** A connection could not be accepted. */
  onAcceptError(error: Error): void;
  /** The others say that this node was removed from the cluster. */
  onRemoved(): void;
}

/** The other nodes as the transport dials them; those that nobody has an address of are left out. */
export function peersOf(members: readonly MemberAddress[], self: number): readonly PeerAddress[] {
  return members.flatMap(({ id, address }) => {
    const parsed = parseAddress(address, 1);
    return id === self || !parsed.ok ? [] : [{ id, ...parsed.value }];
  });
}

/**
 * What becomes of a node that connects. Who is told that it was removed never comes back, so that must be decided: an
 * entry that this node's log alone has may be cut from it again.
 */
export function judge(engine: NodeEngine, from: NodeId, admission: Incarnation): Admission {
  const verdict = engine.roster.judge(from, admission);
  const raft = engine.replica(CATALOGUE)?.raft;
  if (verdict !== "removed-node" || raft === undefined) return verdict;
  const { members, outgoing } = raft.membershipAt(raft.status().commit).membership;
  return [...members, ...outgoing].some(({ id }) => id === from) ? "welcome" : verdict;
}

export function createPeerPort(config: ServerConfig, parts: PeerPortParts): Transport {
  const { engine, onAcceptError } = parts;
  const log = new PeerLog(
    parts.logger,
    (peer) => engine.members.find(({ id }) => id === peer)?.address,
  );
  const transport: Transport = new Transport(
    {
      id: nodeId(config.nodeId),
      clusterId: clusterIdBytes(config),
      listen: config.peerListen,
      ...(parts.sockets === undefined ? {} : { sockets: parts.sockets }),
      // The engine says who they are as soon as the directory is open.
      peers: [],
      frameBytesMax: FRAME_BYTES_MAX,
      promptBytesMax: PROMPT_BYTES_MAX,
      patientBytesMax: PATIENT_BYTES_MAX,
      silentAfterMs: Math.max(SILENT_MIN_MS, 3 * config.electionTimeoutMs),
      nonce: nodeRandom.nextU32() * 0x1_0000 + (nodeRandom.nextU32() & 0xffff),
      incarnation: () => engine.incarnation,
      judge: (from, incarnation) => judge(engine, from, incarnation),
    },
    {
      onFrame: (from, channel, frame) => engine.onFrame(from, channel, frame),
      onPeerUp: (peer, channel) => {
        engine.onPeerUp(peer, channel);
        if (channel === "main") log.up(peer);
      },
      onPeerDown: (peer, channel) => {
        engine.onPeerDown(peer, channel);
        // The peer's own connection to us may have ended alone.
        if (channel === "main" && !transport.isUp(peer)) log.down(peer);
      },
      onSilent: (peer, channel) => {
        if (channel === "main") log.silent(peer);
      },
      onRefused: (refusal) => {
        log.refused(refusal);
        if (refusal.by === "them" && refusal.verdict === "removed-node") parts.onRemoved();
      },
      onAcceptError,
    },
  );
  return transport;
}
