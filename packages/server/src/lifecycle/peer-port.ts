/** Creates the node's peer transport from the configuration and connects it to the engine and the logger. */
import { type BufferPool, type Incarnation, type NodeId, nodeId } from "@kqueuey/base";
import type { Admission, NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { MemberAddress } from "@kqueuey/storage";
import type { PeerRelay } from "../api/admin/peer-relay.ts";
import { clusterIdBytes } from "../config/cluster-id.ts";
import { parseAddress } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import { nodeRandom } from "../host/random.ts";
import type { Logger } from "../observe/log.ts";
import { PeerLog } from "../observe/peer-log.ts";
import type { PeerSockets } from "../transport/peer-sockets.ts";
import { type PeerAddress, type PeerRejection, Transport } from "../transport/transport.ts";

const MIB = 1_048_576;
/** A peer frame holds one Raft entry (at most 8 MiB) or one response, plus encoding overhead. */
export const FRAME_BYTES_MAX: number = 16 * MIB;
/**
 * The send buffer limits of a peer connection. The first applies to urgent frames, and the second to large frames that
 * the sender can postpone.
 */
const PROMPT_BYTES_MAX = 64 * MIB;
const DEFERRABLE_BYTES_MAX = 32 * MIB;
/** Minimum silence before a peer connection counts as dead. Nodes send something twice a second. */
const SILENT_MIN_MS = 2_000;

/** Dependencies of `createPeerPort`. */
export interface PeerPortDeps {
  /** Undefined for plaintext TCP. */
  readonly sockets: PeerSockets | undefined;
  readonly engine: NodeEngine;
  /** The pool that the engine uses. */
  readonly buffers: BufferPool;
  readonly logger: Logger;
  /** Takes the frames that carry forwarded administration requests. */
  readonly relay: Pick<PeerRelay, "onFrame">;
  /** Returns false while the node rejects every peer. */
  admitsPeers(): boolean;
  /** Called when accepting a connection fails. */
  onAcceptError(error: Error): void;
  /** Called when a peer reports that this node was removed from the cluster. */
  onRemoved(): void;
  /** Called when either side rejects a handshake. */
  onRejected(rejection: PeerRejection): void;
}

/** Returns the addresses of the other members. Members without a valid address are omitted. */
export function peersOf(members: readonly MemberAddress[], self: number): readonly PeerAddress[] {
  return members.flatMap(({ id, address }) => {
    const parsed = parseAddress(address, 1);
    return id === self || !parsed.ok ? [] : [{ id, ...parsed.value }];
  });
}

/**
 * Decides whether to admit a connecting node. A node that is told it was removed stops permanently, so that verdict is
 * given only once the removal is committed. An uncommitted removal entry could still be truncated from this node's log.
 */
export function admitPeer(engine: NodeEngine, from: NodeId, admission: Incarnation): Admission {
  const verdict = engine.addressBook.checkPeer(from, admission);
  const raft = engine.replica(METADATA_GROUP)?.raft;
  if (verdict !== "removed-node" || raft === undefined) return verdict;
  // The node of another cluster merely has the id of a removed member.
  if (engine.lineage.conflicts(from)) return "unknown-node";
  const { members, outgoing } = raft.membershipAt(raft.status().commit).membership;
  return [...members, ...outgoing].some(({ id }) => id === from) ? "welcome" : verdict;
}

/** Creates the transport for peer connections. The caller opens it. */
export function createPeerPort(config: ServerConfig, deps: PeerPortDeps): Transport {
  const { engine, onAcceptError } = deps;
  const log = new PeerLog(
    deps.logger,
    (peer) => engine.members.find(({ id }) => id === peer)?.address,
  );
  const transport: Transport = new Transport(
    {
      id: nodeId(config.nodeId),
      clusterId: clusterIdBytes(config),
      listen: config.peerListen,
      sockets: deps.sockets,
      // The engine supplies the peers once the data directory is open.
      peers: [],
      buffers: deps.buffers,
      frameBytesMax: FRAME_BYTES_MAX,
      promptBytesMax: PROMPT_BYTES_MAX,
      deferrableBytesMax: DEFERRABLE_BYTES_MAX,
      silentAfterMs: Math.max(SILENT_MIN_MS, 3 * config.electionTimeoutMs),
      nonce: nodeRandom.nextU32() * 0x1_0000 + (nodeRandom.nextU32() & 0xffff),
      incarnation: () => engine.incarnation,
      isQuiescent: () => engine.isQuiescent,
      admit: (from, incarnation) =>
        deps.admitsPeers() ? admitPeer(engine, from, incarnation) : "unknown-node",
    },
    {
      onFrame: (from, channel, frame) => {
        const isRelayed = !engine.lineage.ignores(from) && deps.relay.onFrame(from, frame);
        if (!isRelayed) engine.onFrame(from, channel, frame);
      },
      onPartialFrame: (from) => engine.onPartialFrame(from),
      onPeerUp: (peer, channel) => {
        engine.onPeerUp(peer, channel);
        if (channel === "main") log.up(peer);
      },
      onPeerDown: (peer, channel) => {
        engine.onPeerDown(peer, channel);
        // The event may concern only the peer's inbound connection. Log it only if the outbound connection is down.
        if (channel === "main" && !transport.isUp(peer)) log.down(peer);
      },
      onSilent: (peer, channel) => {
        if (channel === "main") log.silent(peer);
      },
      onRejected: (rejection) => {
        log.rejected(rejection);
        deps.onRejected(rejection);
        const isRemoved = rejection.by === "them" && rejection.verdict === "removed-node";
        if (isRemoved && !engine.lineage.conflicts(nodeId(rejection.peer))) deps.onRemoved();
      },
      onAcceptError,
    },
  );
  return transport;
}
