/**
 * Wraps a WebSocket for a stream connection and coalesces its writes. The underlying socket is corked at the first
 * frame of an event-loop iteration and uncorked after that iteration's promises have run. The responses to calls that
 * were committed together therefore share a packet.
 */
import type { WebSocket, WebSocketServer } from "ws";

/** The socket underneath a WebSocket, as provided by the listener's upgrade event. */
export type UpgradedSocket = Parameters<WebSocketServer["handleUpgrade"]>[1];

/** At most this part of the unwritten bytes belongs to TLS records and pings. A doubtful frame counts as written. */
const OVERHEAD_MAX = 1 / 512;

/** The WebSocket operations that `StreamConnection` uses. */
export class StreamSocket {
  readonly #webSocket: WebSocket;
  readonly #socket: UpgradedSocket;
  #corked = false;
  /** The total size of the frames that were passed to `send`, including their headers. */
  #sentBytes = 0;
  /** How many of those bytes the operating system had accepted when `terminate` interrupted a write. */
  #acceptedBytes: number | undefined;

  constructor(webSocket: WebSocket, socket: UpgradedSocket) {
    this.#webSocket = webSocket;
    this.#socket = socket;
  }

  /** False once either side has started to close the connection. */
  get open(): boolean {
    return this.#webSocket.readyState === this.#webSocket.OPEN;
  }

  /** The number of bytes queued but not yet handed to the operating system. */
  get bufferedBytes(): number {
    return this.#webSocket.bufferedAmount;
  }

  /**
   * The unwritten part of the current write. Unlike `bufferedBytes`, it changes while a large frame is being written.
   * Node has no public property for it. The handle of a TLS socket has the TCP handle as its parent.
   */
  get pendingBytes(): number {
    const handle = propertyOf(this.#socket, "_handle");
    const bytes = propertyOf(propertyOf(handle, "_parent") ?? handle, "writeQueueSize");
    return typeof bytes === "number" ? bytes : 0;
  }

  /**
   * Sends a binary frame. `done` is called once the frame has been handed to the operating system, or with an error.
   */
  send(bytes: Uint8Array, done?: (error?: Error | null) => void): void {
    if (!this.#corked) {
      this.#corked = true;
      this.#socket.cork();
      // Runs after the pending promise callbacks and before any I/O.
      process.nextTick(() => {
        this.#corked = false;
        this.#socket.uncork();
      });
    }
    this.#sentBytes += headerBytesOf(bytes.length) + bytes.length;
    this.#webSocket.send(bytes, SEND_OPTIONS, done && this.#withOwnOutcome(done));
  }

  /**
   * Node reports one outcome for all frames of an interrupted write: success in version 20, and failure in version 24.
   * The first of these frames can still reach the client, so only the leases in the others may be undone.
   */
  #withOwnOutcome(done: (error?: Error | null) => void): typeof done {
    const end = this.#sentBytes;
    return (error) => {
      if (this.#acceptedBytes === undefined) done(error);
      else if (end <= this.#acceptedBytes) done();
      else done(error ?? new Error("the connection was closed before the frame was written"));
    };
  }

  /** Stops reading until `resume` is called. */
  pause(): void {
    this.#webSocket.pause();
  }

  resume(): void {
    this.#webSocket.resume();
  }

  /** Calls `callback` whenever the send buffer has drained. */
  onDrain(callback: () => void): void {
    this.#socket.on("drain", callback);
  }

  ping(): void {
    if (this.open) this.#webSocket.ping();
  }

  /** Starts the closing handshake after the queued frames. */
  close(code: number, reason: string): void {
    this.#webSocket.close(code, reason);
  }

  /** Destroys the connection immediately. */
  terminate(): void {
    const { pendingBytes } = this;
    if (pendingBytes > 0) {
      // The socket counts the bytes that wait behind the current write, and its handle does not.
      const waitingBytes =
        bytesWrittenOf(this.#socket) - bytesWrittenOf(propertyOf(this.#socket, "_handle"));
      this.#acceptedBytes ??= this.#sentBytes - (waitingBytes + pendingBytes) * (1 - OVERHEAD_MAX);
    }
    this.#webSocket.terminate();
  }
}

/** Returns the size of an unmasked frame's header (RFC 6455, section 5.2). */
function headerBytesOf(payloadBytes: number): number {
  if (payloadBytes < 126) return 2;
  return payloadBytes < 65_536 ? 4 : 10;
}

function bytesWrittenOf(stream: unknown): number {
  return Number(propertyOf(stream, "bytesWritten"));
}

function propertyOf(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, name) : undefined;
}

const SEND_OPTIONS = { binary: true, compress: false, fin: true } as const;
