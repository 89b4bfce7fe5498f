/**
 * The outbound connection to one peer on one channel (`main` or `bulk`). It dials, performs the handshake, sends frames
 * and reconnects after a failure. Frames are written only after the handshake.
 *
 * TCP detects a dead peer late or never, and after a long outage it backs off for up to two minutes. The link therefore
 * drops a connection whose peer is silent (`dropIfSilent`). If a connection attempt gets no answer, the link soon
 * starts another in parallel and uses the first that connects. Each attempt resolves the host name again.
 *
 * Once a TCP connection is established, the link makes no further attempts while it waits for the handshakes, and it
 * waits longer after each timeout. Otherwise a busy peer would spend its time on the TLS handshakes of abandoned
 * attempts, and would never reach a current one.
 *
 * A link that stays up never loses a frame. Frames are either urgent or deferrable. Deferrable frames are large; they
 * wait behind urgent frames, and `send` returns false when too many are waiting. Senders produce few urgent frames, so
 * a backlog of urgent frames means that the peer is not reading. The link is then closed, which notifies every
 * component that waits for those frames.
 */
import dns from "node:dns";
import type { LookupFunction, Socket } from "node:net";
import type { BufferPool, NodeId } from "@kqueuey/base";
import type { Channel, Urgency } from "@kqueuey/replica";
import { writeFrame } from "./frame-writer.ts";
import type { Hello, HelloReply } from "./handshake.ts";
import { decodeHelloReply, encodeHello, HELLO_REPLY_BYTES } from "./handshake.ts";
import type { PeerSockets } from "./peer-sockets.ts";

/** The timeout for establishing a TCP connection, and the initial timeout for the handshakes that follow. */
const ATTEMPT_TIMEOUT_MS = 2_000;
/** The handshake timeout doubles whenever it expires, up to this limit. */
const HANDSHAKE_TIMEOUT_MAX_MS = 16_000;
/** The maximum number of concurrent connection attempts. */
const ATTEMPTS_MAX = 16;
/**
 * The backoff between attempts starts short, because a restarting process comes back quickly, and grows to the maximum.
 */
const BACKOFF_MIN_MS = 20;
const BACKOFF_MAX_MS = 300;
/** The backoff after a rejected handshake, which usually needs an operator to fix. */
const BACKOFF_REJECTED_MS = 1_000;
/**
 * The longest pause after a failed DNS lookup, which costs two queries for each search domain. The pause is half the
 * time for which the lookups have been failing, so a name that was missing only briefly is soon found again.
 */
const LOOKUP_BACKOFF_MAX_MS = 4_000;
/**
 * Only the lookups of the chart's pods back off, because an empty pod searches for its cluster itself. Any other empty
 * node relies on being dialled at once, or it would found a second cluster (see founding-check.ts).
 */
const POD_HOST = /^([^.]+)-\d+\.\1-nodes(?:\.|$)/;
/**
 * Deferrable frames are written only while the socket buffers fewer bytes than this, so urgent frames never wait behind
 * much data.
 */
const DEFERRABLE_BEHIND_BYTES = 512 * 1_024;

/** The peer, buffer limits and callbacks of a `PeerLink`. */
export interface PeerLinkOptions {
  readonly to: NodeId;
  readonly channel: Channel;
  readonly host: string;
  readonly port: number;
  readonly sockets: PeerSockets;
  readonly buffers: BufferPool | undefined;
  /** The limit on bytes buffered in the socket. An urgent frame beyond it closes the link. */
  readonly promptBytesMax: number;
  /** The limit on queued deferrable frames. Beyond it, `send` rejects them. */
  readonly deferrableBytesMax: number;
  /**
   * Creates the handshake message. It is called for each connection, because this node's incarnation may have changed.
   */
  hello(): Hello;
  /** Returns true if the peer has connected to this node, so that its name is likely to resolve soon. */
  isPeerConnected(): boolean;
  onUp(): void;
  /** Called when an established connection is lost. */
  onDown(): void;
  onRejected(reply: HelloReply): void;
}

type LinkState =
  | { readonly kind: "dialling"; readonly attempts: Set<Socket>; timer: NodeJS.Timeout | undefined }
  | { readonly kind: "greeting"; readonly socket: Socket }
  | { readonly kind: "up"; readonly socket: Socket; readonly sinceMs: number }
  | { readonly kind: "closed" };

interface DeferrableFrame {
  readonly chunks: readonly Uint8Array[];
  readonly length: number;
}

/** Maintains one outbound connection and queues frames for it. */
export class PeerLink {
  readonly #options: PeerLinkOptions;
  #state: LinkState = { kind: "closed" };
  /** The number of attempts since the link was last up. */
  #attempts = 0;
  #handshakeTimeoutMs = ATTEMPT_TIMEOUT_MS;
  #isRejected = false;
  #isLookingUp = false;
  #lookupBackoff: { readonly failingSinceMs: number; readonly untilMs: number } | undefined;
  #corked = false;
  #deferrable: DeferrableFrame[] = [];
  #deferrableBytes = 0;
  /** When the peer last sent a keepalive on this connection. Undefined until the first one. */
  #keepaliveMs: number | undefined;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
  }

  /** Starts dialling. */
  open(): void {
    if (this.#state.kind === "closed") this.#redial();
  }

  get isUp(): boolean {
    return this.#state.kind === "up";
  }

  /** Queues one frame. Returns false, and queues nothing, if the link is down or its buffer is full. */
  send(chunks: readonly Uint8Array[], urgency: Urgency): boolean {
    if (this.#state.kind !== "up") return false;
    const { socket } = this.#state;
    let length = 0;
    for (const chunk of chunks) length += chunk.length;
    if (urgency === "urgent") {
      if (socket.writableLength > this.#options.promptBytesMax) {
        socket.destroy();
        return false;
      }
      this.#write(socket, chunks, length);
      return true;
    }
    if (this.#deferrable.length === 0 && socket.writableLength < DEFERRABLE_BEHIND_BYTES) {
      this.#write(socket, chunks, length);
      return true;
    }
    if (this.#deferrableBytes + length > this.#options.deferrableBytesMax) return false;
    for (const chunk of chunks) this.#options.buffers?.pin(chunk);
    this.#deferrable.push({ chunks, length });
    this.#deferrableBytes += length;
    return true;
  }

  /**
   * Drops the connection, which is then redialled, if the peer has been silent since `sinceMs`. Returns true if it was
   * dropped. Until the first keepalive of the connection, `heardMs`, the time of the last data on
   * its inbound connection, is used instead.
   */
  dropIfSilent(sinceMs: number, heardMs: number): boolean {
    const state = this.#state;
    if (state.kind !== "up" || !this.isSilent(sinceMs, heardMs)) return false;
    state.socket.destroy();
    return true;
  }

  /** Returns true if `dropIfSilent` would drop the connection. */
  isSilent(sinceMs: number, heardMs: number): boolean {
    const state = this.#state;
    return state.kind === "up" && Math.max(state.sinceMs, this.#keepaliveMs ?? heardMs) < sinceMs;
  }

  /**
   * Restarts the silence timer after this process was stalled, because data that the peer sent meanwhile is still
   * unread.
   */
  resetSilenceTimer(nowMs: number): void {
    if (this.#state.kind === "up") this.#state = { ...this.#state, sinceMs: nowMs };
  }

  /** Closes the link without redialling. */
  close(): void {
    const state = this.#state;
    this.#state = { kind: "closed" };
    if (state.kind === "up") state.socket.end();
    else if (state.kind === "greeting") state.socket.destroy();
    else if (state.kind === "dialling") endAttempts(state);
  }

  #write(socket: Socket, chunks: readonly Uint8Array[], length: number): void {
    if (!this.#corked) {
      // Coalesces all frames of this event-loop iteration into one write.
      this.#corked = true;
      socket.cork();
      process.nextTick(() => {
        this.#corked = false;
        socket.uncork();
      });
    }
    writeFrame(socket, chunks, length, this.#options.buffers);
  }

  #sendDeferrable(socket: Socket): void {
    let sent = 0;
    while (socket.writableLength < DEFERRABLE_BEHIND_BYTES) {
      const frame = this.#deferrable[sent];
      if (frame === undefined) break;
      this.#write(socket, frame.chunks, frame.length);
      this.#deferrableBytes -= frame.length;
      sent += 1;
    }
    this.#deferrable.splice(0, sent);
  }

  #redial(): void {
    this.#state = { kind: "dialling", attempts: new Set(), timer: undefined };
    this.#corked = false;
    this.#deferrable = [];
    this.#deferrableBytes = 0;
    this.#keepaliveMs = undefined;
    if (this.#attempts === 0) this.#dial();
    else this.#dialLater();
  }

  #dialLater(): void {
    const state = this.#state;
    if (state.kind !== "dialling") return;
    const growing = Math.min(BACKOFF_MAX_MS, BACKOFF_MIN_MS * 2 ** Math.min(this.#attempts, 10));
    const longest = this.#isRejected ? BACKOFF_REJECTED_MS : growing;
    const pause = longest / 2 + Math.random() * (longest / 2);
    state.timer = setTimeout(() => this.#dial(), pause);
  }

  #dial(): void {
    const state = this.#state;
    if (state.kind !== "dialling") return;
    this.#attempts += 1;
    this.#isRejected = false;
    if (state.attempts.size < ATTEMPTS_MAX && this.#mayLookUp()) this.#attempt(state.attempts);
    this.#dialLater();
  }

  #mayLookUp(): boolean {
    // Only one DNS lookup runs at a time, because an unresponsive name server would block threads that file I/O needs.
    if (this.#isLookingUp) return false;
    return (
      performance.now() >= (this.#lookupBackoff?.untilMs ?? 0) || this.#options.isPeerConnected()
    );
  }

  #attempt(attempts: Set<Socket>): void {
    const { to, host, port, sockets } = this.#options;
    const socket = sockets.dial({ to, host, port, lookup: this.#lookUp });
    attempts.add(socket);
    socket.setTimeout(ATTEMPT_TIMEOUT_MS, () => socket.destroy());
    socket.on("connect", () => this.#connected(socket));
    socket.on(sockets.readyOf(socket), () => this.#greet(socket));
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      attempts.delete(socket);
      this.#broken(socket);
    });
  }

  readonly #lookUp: LookupFunction = (name, options, done) => {
    this.#isLookingUp = true;
    dns.lookup(name, options, (error, address, family) => {
      this.#isLookingUp = false;
      const nowMs = performance.now();
      const failingSinceMs = this.#lookupBackoff?.failingSinceMs ?? nowMs;
      const untilMs = nowMs + Math.min(LOOKUP_BACKOFF_MAX_MS, (nowMs - failingSinceMs) / 2);
      const backsOff = error !== null && POD_HOST.test(name);
      this.#lookupBackoff = backsOff ? { failingSinceMs, untilMs } : undefined;
      done(error, address, family);
    });
  };

  #connected(socket: Socket): void {
    const state = this.#state;
    if (state.kind !== "dialling" || !state.attempts.delete(socket)) {
      socket.destroy();
      return;
    }
    endAttempts(state);
    this.#state = { kind: "greeting", socket };
    socket.setTimeout(this.#handshakeTimeoutMs, () => {
      this.#handshakeTimeoutMs = Math.min(2 * this.#handshakeTimeoutMs, HANDSHAKE_TIMEOUT_MAX_MS);
    });
  }

  /** Sends the hello message once the socket is ready for writing, and waits for the reply. */
  #greet(socket: Socket): void {
    if (socket.destroyed) return;
    let reply: Buffer = Buffer.alloc(0);
    socket.on("data", (chunk: Buffer) => {
      if (this.#state.kind === "greeting") {
        reply = Buffer.concat([reply, chunk]);
        if (reply.length >= HELLO_REPLY_BYTES) this.#onReply(socket, reply);
      } else {
        // After the handshake reply, the peer sends only keepalives.
        this.#keepaliveMs = performance.now();
      }
    });
    socket.write(encodeHello(this.#options.hello()));
  }

  #onReply(socket: Socket, bytes: Uint8Array): void {
    const reply = decodeHelloReply(bytes.subarray(0, HELLO_REPLY_BYTES));
    if (reply === undefined || reply.verdict !== "welcome") {
      this.#isRejected = true;
      if (reply !== undefined) this.#options.onRejected(reply);
      socket.destroy();
      return;
    }
    socket.setTimeout(0);
    socket.setKeepAlive(true, 10_000);
    socket.on("drain", () => this.#sendDeferrable(socket));
    this.#attempts = 0;
    this.#handshakeTimeoutMs = ATTEMPT_TIMEOUT_MS;
    this.#state = { kind: "up", socket, sinceMs: performance.now() };
    this.#options.onUp();
  }

  #broken(socket: Socket): void {
    const state = this.#state;
    if ((state.kind !== "greeting" && state.kind !== "up") || state.socket !== socket) return;
    this.#redial();
    if (state.kind === "up") this.#options.onDown();
  }
}

function endAttempts(state: Extract<LinkState, { kind: "dialling" }>): void {
  clearTimeout(state.timer);
  for (const socket of state.attempts) socket.destroy();
}
