/**
 * Wraps a WebSocket for a stream connection and coalesces its writes. The underlying socket is corked at the first
 * frame of an event-loop iteration and uncorked after that iteration's promises have run. The responses to calls that
 * were committed together therefore share a packet.
 */
import type { WebSocket, WebSocketServer } from "ws";

/** The socket underneath a WebSocket, as provided by the listener's upgrade event. */
export type UpgradedSocket = Parameters<WebSocketServer["handleUpgrade"]>[1];

/** The WebSocket operations that `StreamConnection` uses. */
export class StreamSocket {
  readonly #webSocket: WebSocket;
  readonly #socket: UpgradedSocket;
  #corked = false;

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
    this.#webSocket.send(bytes, SEND_OPTIONS, done);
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
    this.#webSocket.terminate();
  }
}

function propertyOf(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, name) : undefined;
}

const SEND_OPTIONS = { binary: true, compress: false, fin: true } as const;
