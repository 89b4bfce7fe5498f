/**
 * The peer transport, which carries frames between nodes over TCP or TLS. Each pair of nodes has one connection per
 * direction and channel; the `bulk` channel keeps large transfers from delaying the `main` channel. This file has the
 * accepting side, which verifies the handshake and then reads frames. `PeerLink` is the dialling side.
 */
import type { Server, Socket } from "node:net";
import type { BufferPool, Incarnation, NodeId } from "@kqueuey/base";
import { equalBytes } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { Channel, Net, Urgency } from "@kqueuey/replica";
import { readDirectly } from "./direct-reads.ts";
import { FrameReader } from "./frame-reader.ts";
import type { Hello, Verdict } from "./handshake.ts";
import { decodeHello, encodeHelloReply, HELLO_BYTES, PEER_PROTOCOL_VERSION } from "./handshake.ts";
import { PeerLink } from "./peer-link.ts";
import { type PeerSockets, plainSockets } from "./peer-sockets.ts";

const HELLO_TIMEOUT_MS = 3_000;
/** A peer that has sent nothing for this long may be replaced by a restarted process of the same id. */
const SILENT_AFTER_MS = 1_000;
/** The maximum number of connections that have not completed the handshake. */
const PENDING_HANDSHAKES_MAX = 64;
/** The interval of keepalives and of the check for silent peers. */
const KEEPALIVE_INTERVAL_MS = 250;
/** The interval on a quiescent node. Every version tolerates a silence of at least two seconds. */
const QUIESCENT_KEEPALIVE_INTERVAL_MS = 900;
/** The keepalive: one byte sent back to the dialling node. */
const KEEPALIVE: Uint8Array = new Uint8Array(1);

/** The interval at which a frame that is still arriving is reported. */
const PARTIAL_FRAME_MS = 100;
/** While frames of this size get through, heartbeats do too, so large frames are not reported. */
const SMALL_FRAME_BYTES_MAX = 1_024;

/** A peer's id and the address at which it is dialled. */
export interface PeerAddress {
  readonly id: NodeId;
  readonly host: string;
  readonly port: number;
}

/** This node's identity, its peers and the transport's limits. */
export interface TransportOptions {
  readonly id: NodeId;
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  readonly listen: { readonly host: string; readonly port: number };
  /** The initial peers. `setPeers` changes them. */
  readonly peers: readonly PeerAddress[];
  /** Undefined for plaintext TCP. */
  readonly sockets: PeerSockets | undefined;
  /** The engine's pool, which holds the frames that are read from the main channel and may hold those that are sent. */
  readonly buffers: BufferPool | undefined;
  readonly frameBytesMax: number;
  /** The per-connection buffer limits for urgent and deferrable frames. */
  readonly promptBytesMax: number;
  readonly deferrableBytesMax: number;
  /** A connection whose peer is silent for this long is dropped and redialled. Nodes send something twice a second. */
  readonly silentAfterMs: number;
  /** A random number that identifies this process. See `Hello.nonce`. */
  readonly nonce: number;
  incarnation(): Incarnation;
  /** Returns true while the node has no work and should wake rarely. */
  isQuiescent(): boolean;
  /** Decides whether a connecting node is a member. If it is undefined, exactly the nodes in `peers` are. */
  readonly admit:
    | ((from: NodeId, incarnation: Incarnation) => "welcome" | "unknown-node" | "removed-node")
    | undefined;
}

/** A handshake that was rejected, by the peer or by this node. */
export interface PeerRejection {
  readonly peer: number;
  readonly verdict: Verdict;
  readonly by: "us" | "them";
  /** The id of the node that was found at the dialled address. */
  readonly found: number;
  /** The id of the node that the dialler wanted to reach. */
  readonly meant: number;
}

/** The callbacks of the transport. */
export interface TransportEvents {
  onFrame(from: NodeId, channel: Channel, frame: Uint8Array): void;
  /** A large frame is arriving on the main channel, and no small frame has arrived for some time. */
  onPartialFrame(from: NodeId): void;
  onPeerUp(peer: NodeId, channel: Channel): void;
  /** The outbound or the inbound connection of a peer was lost. */
  onPeerDown(peer: NodeId, channel: Channel): void;
  /** A connection was dropped because the peer went silent. */
  onSilent(peer: NodeId, channel: Channel): void;
  onRejected(rejection: PeerRejection): void;
  /** Accepting a connection failed, for example for lack of file descriptors. Later connections may still succeed. */
  onAcceptError(error: Error): void;
}

interface Incoming {
  readonly socket: Socket;
  readonly hello: Hello;
  lastHeardMs: number;
}

/** The `Net` port over TCP or TLS. */
export class Transport implements Net {
  readonly #options: TransportOptions;
  readonly #events: TransportEvents;
  readonly #sockets: PeerSockets;
  readonly #server: Server;
  #peers: readonly PeerAddress[];
  readonly #links = new Map<number, PeerLink>();
  readonly #incoming = new Map<number, Incoming>();
  readonly #pendingHandshakes = new Set<Socket>();
  /**
   * All sockets that the server has open, including those still in the TLS handshake. `close` destroys them, because
   * closing the server would otherwise wait for each.
   */
  readonly #accepted = new Set<Socket>();
  #keepaliveTimer: NodeJS.Timeout | undefined;
  #keepaliveDueMs = 0;
  #isOpen = false;
  #closed = false;

  constructor(options: TransportOptions, events: TransportEvents) {
    this.#options = options;
    this.#peers = options.peers;
    this.#events = events;
    this.#sockets = options.sockets ?? plainSockets;
    this.#server = this.#sockets.listen((socket) => this.#accept(socket));
    this.#server.on("connection", (socket: Socket) => {
      this.#accepted.add(socket);
      socket.on("close", () => this.#accepted.delete(socket));
    });
    for (const peer of options.peers) this.#addLinks(peer);
  }

  /** Replaces the set of peers. It dials new or moved peers and disconnects from removed ones. */
  setPeers(peers: readonly PeerAddress[]): void {
    if (this.#closed) return;
    const before = this.#peers;
    this.#peers = peers;
    for (const peer of before) {
      const next = peers.find(({ id }) => id === peer.id);
      if (next !== undefined && next.host === peer.host && next.port === peer.port) continue;
      this.#dropLinks(peer.id, next === undefined);
    }
    for (const peer of peers) if (!this.#links.has(key(peer.id, "main"))) this.#addLinks(peer);
  }

  #addLinks(peer: PeerAddress): void {
    for (const channel of ["main", "bulk"] as const) {
      const link = this.#makeLink(peer, channel);
      this.#links.set(key(peer.id, channel), link);
      if (this.#isOpen) link.open();
    }
  }

  #dropLinks(peer: NodeId, isGone: boolean): void {
    for (const channel of ["main", "bulk"] as const) {
      const at = key(peer, channel);
      const link = this.#links.get(at);
      this.#links.delete(at);
      const wasUp = link?.isUp === true;
      link?.close();
      if (wasUp) this.#events.onPeerDown(peer, channel);
      // The removed peer redials and then learns the reason from the handshake.
      if (isGone) this.#incoming.get(at)?.socket.destroy();
    }
  }

  /** Listens and starts dialling. Rejects with a CONFIG_INVALID error that names the address if it cannot listen. */
  async open(): Promise<void> {
    const { host, port } = this.#options.listen;
    await new Promise<void>((resolve, reject) => {
      const fail = (cause: NodeJS.ErrnoException): void => {
        const why =
          cause.code === "EADDRINUSE" ? "is in use" : `cannot be opened (${cause.message})`;
        reject(
          new KQueueyError(
            "CONFIG_INVALID",
            `peer address ${host}:${port} ${why}: choose another with --peer-listen`,
            { cause },
          ),
        );
      };
      this.#server.once("error", fail);
      this.#server.listen({ host, port }, () => {
        this.#server.off("error", fail);
        resolve();
      });
    });
    this.#server.on("error", (error) => this.#events.onAcceptError(error));
    this.#isOpen = true;
    for (const link of this.#links.values()) link.open();
    this.#scheduleKeepalive(performance.now());
  }

  /** True from the completion of `open` until `close`. */
  get isOpen(): boolean {
    return this.#isOpen && !this.#closed;
  }

  /** The port on which the transport listens. */
  get port(): number {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  send(
    to: NodeId,
    channel: Channel,
    frame: readonly Uint8Array[],
    urgency: Urgency = "urgent",
  ): boolean {
    return this.#links.get(key(to, channel))?.send(frame, urgency) ?? false;
  }

  isUp(peer: NodeId): boolean {
    return this.#links.get(key(peer, "main"))?.isUp ?? false;
  }

  /** Returns true if the peer has an open connection to this node. `isUp` is about the opposite direction. */
  isConnectedFrom(peer: NodeId): boolean {
    return this.#incoming.has(key(peer, "main"));
  }

  /** Ends every connection and stops listening. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#keepaliveTimer);
    for (const link of this.#links.values()) link.close();
    const done = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const { socket } of this.#incoming.values()) socket.destroy();
    for (const socket of this.#accepted) socket.destroy();
    await done;
  }

  #makeLink(peer: PeerAddress, channel: Channel): PeerLink {
    const { id, clusterId, nonce, promptBytesMax, deferrableBytesMax } = this.#options;
    return new PeerLink({
      to: peer.id,
      channel,
      host: peer.host,
      port: peer.port,
      sockets: this.#sockets,
      buffers: this.#options.buffers,
      promptBytesMax,
      deferrableBytesMax,
      hello: () => ({
        protocol: PEER_PROTOCOL_VERSION,
        clusterId,
        from: id,
        to: peer.id,
        incarnation: this.#options.incarnation(),
        channel,
        nonce,
      }),
      isPeerConnected: () => this.isConnectedFrom(peer.id),
      onUp: () => this.#events.onPeerUp(peer.id, channel),
      onDown: () => this.#events.onPeerDown(peer.id, channel),
      onRejected: ({ verdict, from }) =>
        this.#events.onRejected({
          peer: peer.id,
          verdict,
          by: "them",
          found: from,
          meant: peer.id,
        }),
    });
  }

  /** Chooses the long interval only if no connection can time out during it, so that it delays no detection. */
  #scheduleKeepalive(nowMs: number): void {
    const sinceMs = nowMs + QUIESCENT_KEEPALIVE_INTERVAL_MS - this.#options.silentAfterMs;
    const mayWait = this.#options.isQuiescent() && this.#hasHeardAllSince(sinceMs);
    const intervalMs = mayWait ? QUIESCENT_KEEPALIVE_INTERVAL_MS : KEEPALIVE_INTERVAL_MS;
    this.#keepaliveDueMs = nowMs + intervalMs;
    this.#keepaliveTimer = setTimeout(() => this.#keepalive(), intervalMs);
  }

  #hasHeardAllSince(sinceMs: number): boolean {
    for (const { id } of this.#peers) {
      const heardMs = this.#incoming.get(key(id, "main"))?.lastHeardMs;
      if (heardMs === undefined || heardMs < sinceMs) return false;
      for (const channel of ["main", "bulk"] as const)
        if (this.#links.get(key(id, channel))?.isSilent(sinceMs, heardMs) === true) return false;
    }
    return true;
  }

  /** Sends keepalives on inbound connections and drops the connections of silent peers. */
  #keepalive(): void {
    const nowMs = performance.now();
    const { silentAfterMs } = this.#options;
    // If this process was stalled, data that arrived meanwhile is still unread, so the peers must not count as silent.
    const wasStalled = nowMs - this.#keepaliveDueMs > silentAfterMs / 2 - KEEPALIVE_INTERVAL_MS;
    this.#scheduleKeepalive(nowMs);
    for (const incoming of this.#incoming.values()) {
      if (incoming.socket.writableLength === 0) incoming.socket.write(KEEPALIVE);
      if (wasStalled) incoming.lastHeardMs = nowMs;
    }
    const sinceMs = nowMs - silentAfterMs;
    for (const { id } of this.#peers) {
      const main = this.#incoming.get(key(id, "main"));
      const heardMs = main?.lastHeardMs ?? 0;
      for (const channel of ["main", "bulk"] as const) {
        const link = this.#links.get(key(id, channel));
        if (wasStalled) link?.resetSilenceTimer(nowMs);
        else if (link?.dropIfSilent(sinceMs, heardMs) === true) this.#events.onSilent(id, channel);
      }
      if (main !== undefined && heardMs < sinceMs) main.socket.destroy();
    }
  }

  #accept(socket: Socket): void {
    if (this.#closed || this.#pendingHandshakes.size >= PENDING_HANDSHAKES_MAX) {
      socket.destroy();
      return;
    }
    this.#pendingHandshakes.add(socket);
    socket.setTimeout(HELLO_TIMEOUT_MS, () => socket.destroy());
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#pendingHandshakes.delete(socket));
    let bytes: Buffer = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length < HELLO_BYTES) return;
      socket.off("data", onData);
      this.#handleHello(socket, bytes.subarray(0, HELLO_BYTES), bytes.subarray(HELLO_BYTES));
    };
    socket.on("data", onData);
  }

  #handleHello(socket: Socket, bytes: Uint8Array, rest: Uint8Array): void {
    const hello = decodeHello(bytes);
    if (hello === undefined) {
      socket.destroy();
      return;
    }
    // A node that presents another node's certificate is treated as unknown.
    const isAuthentic = this.#sockets.isNode(socket, hello.from);
    const verdict = isAuthentic ? this.#verifyHello(hello) : "unknown-node";
    const reply = { protocol: PEER_PROTOCOL_VERSION, verdict, from: this.#options.id };
    if (verdict !== "welcome") {
      const { id } = this.#options;
      const { from, to } = hello;
      this.#events.onRejected({ peer: from, verdict, by: "us", found: id, meant: to });
      socket.end(encodeHelloReply(reply));
      return;
    }
    socket.write(encodeHelloReply(reply));
    this.#pendingHandshakes.delete(socket);
    socket.setTimeout(0);
    this.#read(socket, hello, rest);
  }

  #verifyHello(hello: Hello): Verdict {
    const { id, clusterId, admit } = this.#options;
    if (hello.protocol !== PEER_PROTOCOL_VERSION) return "wrong-protocol";
    if (!equalBytes(hello.clusterId, clusterId)) return "wrong-cluster";
    if (hello.to !== id) return "wrong-node";
    if (hello.from === id) return "duplicate-id";
    const isPeer = this.#peers.some((peer) => peer.id === hello.from);
    const verdict = admit?.(hello.from, hello.incarnation) ?? (isPeer ? "welcome" : "unknown-node");
    if (verdict !== "welcome") return verdict;
    const known = this.#incoming.get(key(hello.from, hello.channel));
    if (known === undefined || known.hello.nonce === hello.nonce) return "welcome";
    const silent = performance.now() - known.lastHeardMs > SILENT_AFTER_MS;
    return silent ? "welcome" : "duplicate-id";
  }

  #read(socket: Socket, hello: Hello, rest: Uint8Array): void {
    const at = key(hello.from, hello.channel);
    const incoming: Incoming = { socket, hello, lastHeardMs: performance.now() };
    const before = this.#incoming.get(at);
    this.#incoming.set(at, incoming);
    if (before !== undefined) {
      // Frames in flight on the old connection are lost. Report the loss now, before the new connection delivers
      // frames; the old socket's close event would come too late.
      before.socket.destroy();
      this.#events.onPeerDown(hello.from, hello.channel);
    }
    const { frameBytesMax, buffers } = this.#options;
    const reader = new FrameReader(frameBytesMax, hello.channel === "main" ? buffers : undefined);
    let reportedMs = incoming.lastHeardMs;
    const onFrame = (frame: Uint8Array): void => {
      if (frame.length <= SMALL_FRAME_BYTES_MAX) reportedMs = incoming.lastHeardMs;
      this.#events.onFrame(hello.from, hello.channel, frame);
    };
    const afterRead = (isValid: boolean): void => {
      incoming.lastHeardMs = performance.now();
      if (!isValid) socket.destroy();
      else if (!reader.isWithinFrame) reportedMs = incoming.lastHeardMs;
      else if (hello.channel === "main" && incoming.lastHeardMs - reportedMs >= PARTIAL_FRAME_MS) {
        reportedMs = incoming.lastHeardMs;
        this.#events.onPartialFrame(hello.from);
      }
    };
    const feed = (chunk: Uint8Array): void => afterRead(reader.push(chunk, onFrame));
    socket.on("data", feed);
    socket.on("close", () => {
      if (this.#incoming.get(at) !== incoming) return;
      this.#incoming.delete(at);
      if (!this.#closed) this.#events.onPeerDown(hello.from, hello.channel);
    });
    if (rest.length > 0) feed(rest);
    readDirectly(socket, {
      nextBuffer: () => reader.nextBuffer(),
      onRead: (count) => afterRead(reader.advance(count, onFrame)),
    });
  }
}

function key(peer: NodeId, channel: Channel): number {
  return 2 * peer + (channel === "main" ? 0 : 1);
}
