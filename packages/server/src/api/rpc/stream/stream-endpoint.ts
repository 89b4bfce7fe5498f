/**
 * The WebSocket endpoint of the native API's stream. It takes over upgrade requests from the listener and manages the
 * resulting connections.
 */
import { FRAME_BYTES_MAX, KQueueyError, type StreamHello } from "@kqueuey/contract";
import { type WebSocket, WebSocketServer } from "ws";
import type { Broker } from "../../../broker/broker.ts";
import { BodyBudget } from "../../../http/body-budget.ts";
import type { ConnectionLimit } from "../../../http/connection-limit.ts";
import { WebSocketReads } from "../../../http/websocket-reads.ts";
import type { Caller } from "../caller.ts";
import { PartialMessage } from "./partial-message.ts";
import { StreamConnection } from "./stream-connection.ts";
import type { StreamContext } from "./stream-context.ts";
import { createStreamContext, type StreamOptions, SWEEP_INTERVAL_MS } from "./stream-context.ts";
import type { UpgradedSocket } from "./stream-socket.ts";
import { StreamSocket } from "./stream-socket.ts";

type UpgradeArguments = Parameters<WebSocketServer["handleUpgrade"]>;

interface StreamEndpointOptions extends StreamOptions {
  readonly connectionLimit: ConnectionLimit | undefined;
}

/** The name under which the `kqueuey` command of every release connects. */
const OPERATOR_CLIENT = "kqueuey-cli";

/** Accepts stream connections, enforces their timeouts and drains them on shutdown. */
export class StreamEndpoint {
  readonly #context: StreamContext;
  readonly #connections = new Map<StreamConnection, StreamSocket>();
  readonly #server: WebSocketServer;
  readonly #partialMessages: BodyBudget;
  readonly #limit: ConnectionLimit | undefined;
  readonly #reads = new WebSocketReads();
  /** The sweep runs only while there are connections, so that it does not wake an idle node. */
  #cancelSweep: (() => void) | undefined;
  /** Set during shutdown, and called when the last connection has closed. */
  #onEmpty: (() => void) | undefined;

  constructor(broker: Broker, options: StreamEndpointOptions) {
    this.#limit = options.connectionLimit;
    this.#server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      maxPayload: FRAME_BYTES_MAX,
      perMessageDeflate: false,
      // Handle all frames of a packet synchronously: deferring each one would cost more than processing it.
      allowSynchronousEvents: true,
      autoPong: options.node.whenResponsive === undefined,
    });
    this.#context = createStreamContext(broker, options, () => this.connections);
    const { limits, host } = this.#context;
    this.#partialMessages = new BodyBudget(limits.partialMessageBytesMax, host.monotonicMs);
  }

  /** The number of open connections. */
  get connections(): number {
    return this.#connections.size;
  }

  /**
   * Takes over the socket of an upgrade request for `STREAM_PATH`. Calls on it are made as `caller`. A request that is
   * not a valid WebSocket handshake gets a 400.
   */
  upgrade(
    request: UpgradeArguments[0],
    socket: UpgradedSocket,
    head: UpgradeArguments[2],
    caller?: Omit<Caller, "signal">,
  ): void {
    this.#server.handleUpgrade(request, socket, head, (webSocket) =>
      this.#onConnection(webSocket, socket, caller),
    );
  }

  /** Enforces the timeouts of every connection. */
  sweep(): void {
    for (const connection of this.#connections.keys()) connection.sweep();
  }

  /** Asks every client to reconnect to another node. Calls continue in the meantime. */
  goAway(reason: string): void {
    for (const connection of this.#connections.keys()) connection.goAway(reason);
  }

  /** Closes each connection once its calls have finished, and terminates those that remain after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#cancelSweep?.();
    const emptied = new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
    });
    for (const connection of this.#connections.keys()) connection.drain();
    if (this.#connections.size > 0) {
      const cancelGrace = this.#context.host.after(graceMs, () => {
        for (const socket of this.#connections.values()) socket.terminate();
      });
      await emptied;
      cancelGrace();
    }
    this.#server.close();
  }

  /** A late sweep does not delay the next one, because clients ping as soon as a heartbeat is overdue. */
  #scheduleSweep(lateMs = 0): void {
    const { host } = this.#context;
    const delayMs = SWEEP_INTERVAL_MS - (Math.floor(lateMs) % SWEEP_INTERVAL_MS);
    const dueMs = host.monotonicMs() + delayMs;
    this.#cancelSweep = host.after(delayMs, () => {
      this.#scheduleSweep(Math.max(0, host.monotonicMs() - dueMs));
      this.sweep();
    });
  }

  /** Refuses in the handshake and not in the upgrade, because clients of every release report a handshake's error. */
  #admit(socket: UpgradedSocket, { client, holdsLeases }: StreamHello): void {
    const limit = this.#limit;
    if (limit === undefined || !limit.isExcess(socket)) return;
    if (holdsLeases || client === OPERATOR_CLIENT) limit.admit(socket, holdsLeases);
    else throw new KQueueyError("UNAVAILABLE", limit.reason);
  }

  #onConnection(
    webSocket: WebSocket,
    socket: UpgradedSocket,
    caller?: Omit<Caller, "signal">,
  ): void {
    const streamSocket = new StreamSocket(webSocket, socket);
    const connection = new StreamConnection(this.#context, streamSocket, caller, (hello) =>
      this.#admit(socket, hello),
    );
    if (this.#connections.size === 0) this.#scheduleSweep();
    this.#connections.set(connection, streamSocket);
    const partial = new PartialMessage(this.#partialMessages, () => streamSocket.terminate());
    this.#reads.attach(socket, (bytes) => {
      partial.onChunk(bytes);
      if (partial.isIncomplete) connection.onPartialFrame();
    });
    const { whenResponsive } = this.#context.node;
    if (whenResponsive !== undefined) deferPongs(webSocket, whenResponsive);
    webSocket.on("message", (data: unknown, isBinary: boolean) => {
      if (!(data instanceof Uint8Array)) return;
      partial.onMessage(data.length);
      connection.onMessage(data, isBinary);
    });
    const onControlFrame = (data: Uint8Array): void => {
      partial.onControlFrame(data.length);
      connection.onActivity();
    };
    webSocket.on("ping", onControlFrame);
    webSocket.on("pong", onControlFrame);
    // After an invalid frame or a reset, the library closes the socket itself and then emits "close".
    webSocket.on("error", () => undefined);
    webSocket.on("close", () => {
      this.#connections.delete(connection);
      partial.release();
      connection.onClose();
      if (this.#connections.size > 0) return;
      this.#cancelSweep?.();
      this.#onEmpty?.();
    });
  }
}

/**
 * Answers pings only while the engine responds, so that clients detect a frozen engine as they do without edges. Of
 * several waiting pings, only the latest needs a pong (RFC 6455, section 5.5.3).
 */
function deferPongs(webSocket: WebSocket, whenResponsive: (run: () => void) => void): void {
  let payload: Uint8Array | undefined;
  const pong = (): void => {
    if (webSocket.readyState === webSocket.OPEN) webSocket.pong(payload);
    payload = undefined;
  };
  webSocket.on("ping", (data: Uint8Array) => {
    payload = data;
    whenResponsive(pong);
  });
}
