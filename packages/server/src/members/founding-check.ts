/**
 * Keeps a node that has lost its data directory from bootstrapping a second cluster at a member's address.
 *
 * A node that joined a cluster, or that bootstrapped one alone, has no peers in its configuration. With an empty
 * directory it looks like a new single-node cluster. The only evidence to the contrary is that the other members keep
 * dialling its peer address, so the node listens for them before it writes anything.
 */
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { formatAddress } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import { configInvalid } from "../config/startup-errors.ts";
import { hasFile } from "../host/small-files.ts";
import { isTlsStart } from "../host/tls-start.ts";
import { decodeHello, HELLO_BYTES } from "../transport/handshake.ts";

/** How long the node listens. A member redials an unreachable peer at least every 300 ms while its name resolves. */
const LISTEN_MS = 750;
/** The server name is near the start of a TLS handshake, so a longer first message is not read to its end. */
const FIRST_MESSAGE_BYTES_MAX = 4_096;

/** Returns true if the directory already belongs to a node. The engine reports an identity that it cannot read. */
export function hasIdentity(directory: string): boolean {
  return hasFile(join(directory, "node.meta"));
}

/** Tells the operator what to do about a node at an address where a cluster expects its member `id`. */
export function lostMemberAdvice(id: number): string {
  return `If this machine was node ${id} and lost its data, run kqueuey cluster replace ${id} and start it with the printed command and an empty directory. To run a separate cluster here, set --bootstrap`;
}

/** A founding check that is under way. */
export interface FoundingCheck {
  /** Rejects with CONFIG_INVALID if the node is about to bootstrap a cluster where another cluster has a member. */
  complete(): Promise<void>;
}

/** Starts to listen if the node would bootstrap a single-node cluster. The caller may then block the event loop. */
export async function beginFoundingCheck(config: ServerConfig): Promise<FoundingCheck> {
  const { bootstrap, peerListen, peers, storageDirectory } = config;
  const isExempt = bootstrap || peers.length > 1 || peerListen.port === 0;
  let dialled: Promise<number | undefined> | undefined;
  if (!isExempt && !hasIdentity(storageDirectory)) {
    await new Promise<void>((onListening) => {
      dialled = listenForPeers(peerListen, onListening).finally(onListening);
    });
  }
  return {
    async complete() {
      const id = await dialled;
      if (id === undefined) return;
      throw configInvalid(
        `${storageDirectory} is empty, but a running cluster expects its node ${id} at ${formatAddress(peerListen)}, so no new cluster was bootstrapped. ${lostMemberAdvice(id)}`,
      );
    },
  };
}

/** Resolves with the node id that a peer asks for at this address, or with undefined if no peer connects in time. */
function listenForPeers(
  address: ServerConfig["peerListen"],
  onListening: () => void,
): Promise<number | undefined> {
  return new Promise((resolve) => {
    const sockets = new Set<Socket>();
    const finish = (id: number | undefined): void => {
      clearTimeout(timer);
      for (const socket of sockets) socket.destroy();
      server.close(() => resolve(id));
    };
    const server = createServer((socket) => {
      sockets.add(socket);
      let bytes = Buffer.alloc(0);
      socket.on("error", () => socket.destroy());
      socket.on("data", (chunk: Buffer) => {
        bytes = Buffer.concat([bytes, chunk]);
        const id = dialledId(bytes);
        if (id !== undefined) finish(id);
        else if (bytes.length > FIRST_MESSAGE_BYTES_MAX) socket.destroy();
      });
    });
    // After the event loop was blocked, it needs one iteration to accept a waiting connection and one to read from it.
    const timer = setTimeout(() => setImmediate(() => setImmediate(finish, undefined)), LISTEN_MS);
    // The peer transport reports an unusable address when it opens.
    server.on("error", () => finish(undefined));
    server.listen(address, onListening);
  });
}

/** Reads the wanted node's id from a plaintext hello, or from the server name (`node-ID`) of a TLS handshake. */
function dialledId(bytes: Buffer): number | undefined {
  if (!isTlsStart(bytes)) {
    return bytes.length < HELLO_BYTES ? undefined : decodeHello(bytes.subarray(0, HELLO_BYTES))?.to;
  }
  const [, id] = /node-(\d{1,5})\D/.exec(bytes.toString("latin1")) ?? [];
  return id === undefined ? undefined : Number(id);
}
