/**
 * Stops a rolling upgrade that skips the previous release, before it has changed anything. A node with older data
 * listens on its peer address first: running members keep dialling it, and their first frames show their release. The
 * engine refuses to replicate with any older peer that appears later.
 */

import { join } from "node:path";
import { incarnation, type NodeId, nodeId } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import { describeOlderPeers, isOlderPeer } from "@kqueuey/replica";
import { decodeNodeMeta } from "@kqueuey/storage";
import { clusterIdBytes } from "../config/cluster-id.ts";
import type { ServerConfig } from "../config/spec.ts";
import { configInvalid } from "../config/startup-errors.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { readSmallBinaryFile } from "../host/small-files.ts";
import type { PeerSockets } from "../transport/peer-sockets.ts";
import { Transport, type TransportOptions } from "../transport/transport.ts";
import { FRAME_BYTES_MAX } from "./peer-port.ts";

/** Release 0.1.0 redials an unreachable peer about once a second, and later releases more often. */
const LISTEN_MS = 2_000;

/** Throws CONFIG_INVALID if the data needs a migration while a peer runs a release that is too old for it. */
export async function checkPeerReleases(
  config: ServerConfig,
  sockets: PeerSockets | undefined,
): Promise<void> {
  const { peerListen, storageDirectory } = config;
  if (peerListen.port === 0 || !hasOlderData(storageDirectory)) return;
  const older = await listenForOlderPeer({
    id: nodeId(config.nodeId),
    clusterId: clusterIdBytes(config),
    listen: peerListen,
    sockets,
    buffers: undefined,
    isQuiescent: () => false,
    // Without peers, the transport dials no node and sends no frame.
    peers: [],
    admit: () => "welcome",
    frameBytesMax: FRAME_BYTES_MAX,
    promptBytesMax: 0,
    deferrableBytesMax: 0,
    silentAfterMs: LISTEN_MS,
    nonce: 0,
    incarnation: () => incarnation(1),
  });
  if (older === undefined) return;
  throw configInvalid(`${describeOlderPeers([older])}. ${storageDirectory} was not changed`);
}

function hasOlderData(directory: string): boolean {
  try {
    const bytes = readSmallBinaryFile(join(directory, "node.meta"));
    const meta = bytes && decodeNodeMeta(bytes, nodeCrc32);
    return meta !== undefined && "format" in meta && meta.used && meta.format < LEVEL_MIN;
  } catch {
    // The engine reports an unreadable directory when it opens it.
    return false;
  }
}

/** Resolves with the first peer that is too old, or with undefined if none connects in time. */
function listenForOlderPeer(options: TransportOptions): Promise<NodeId | undefined> {
  return new Promise((resolve) => {
    const supported = new Set<NodeId>();
    let isFinished = false;
    const finish = (older?: NodeId): void => {
      if (isFinished) return;
      isFinished = true;
      clearTimeout(timer);
      void transport.close().then(() => resolve(older));
    };
    const ignore = (): void => undefined;
    const transport = new Transport(options, {
      onFrame: (from, _channel, frame) => {
        const isOlder = supported.has(from) ? undefined : isOlderPeer(frame);
        if (isOlder === true) finish(from);
        else if (isOlder === false) supported.add(from);
      },
      onPeerUp: ignore,
      onPeerDown: ignore,
      onSilent: ignore,
      onRejected: ignore,
      onPartialFrame: ignore,
      onAcceptError: ignore,
    });
    const timer = setTimeout(finish, LISTEN_MS);
    // The node's own transport reports an unusable address when it opens.
    transport.open().catch(() => finish());
  });
}
