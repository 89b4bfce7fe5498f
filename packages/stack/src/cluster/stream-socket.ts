/** The WebSocket of the native stream protocol, on a simulated connection. */
import type { SocketEvents, StreamSocket } from "@kqueuey/client";
import {
  decodeErrorPayload,
  decodeFrame,
  decodeReceiveResponse,
  FRAME_KIND,
  KQueueyError,
  MESSAGE_ID_BYTES,
  methodName,
} from "@kqueuey/contract";
import type { FrameSocket, MemoryConnection } from "@kqueuey/server/testing";
import type { CloseEvents, Connection, Packet } from "./client-network.ts";
import type { Listener } from "./node-server.ts";

const KIND_NAMES = new Map(Object.entries(FRAME_KIND).map(([name, kind]) => [kind, name]));
/** The size of a small WebSocket frame's header, which is all that a ping or a pong has. */
const HEADER_BYTES = 2;

/** The client's side of a WebSocket, which also creates the server's side. Neither applies backpressure. */
export class SimulatedSocket implements StreamSocket {
  readonly #connection: Connection;
  readonly #events: SocketEvents;
  #server: MemoryConnection | undefined;
  #receivedBytes = 0;
  #isKeyRefused = false;

  constructor(
    connect: (closed: CloseEvents) => Connection,
    events: SocketEvents,
    authorization?: string,
  ) {
    this.#events = events;
    this.#connection = connect({
      client: (reason) => events.closed(reason, this.#isKeyRefused),
      server: () => this.#server?.onClose(),
    });
    this.#connection.toServer((listener) => void this.#upgrade(listener, authorization));
  }

  send(bytes: Uint8Array, release?: () => void): void {
    const frame = new Uint8Array(bytes);
    this.#connection.ends.dialer.onRequest(frame);
    this.#connection.toServer(() => this.#server?.onMessage(frame), packetOf("request", frame));
    if (release !== undefined) queueMicrotask(release);
  }

  ping(): void {
    const pong = (): void => this.#receive(() => this.#events.ponged());
    this.#connection.toServer(() => this.#server?.onPing(pong));
  }

  terminate(): void {
    this.#connection.terminate("terminated by the client");
  }

  bufferedBytes(): number {
    return 0;
  }

  receivedBytes(): number {
    return this.#receivedBytes;
  }

  async #upgrade(listener: Listener, authorization: string | undefined): Promise<void> {
    const connection = this.#connection;
    try {
      this.#server = await listener.port.connect(this.#serverSocket(listener), authorization);
    } catch (error) {
      if (!(error instanceof KQueueyError)) throw error;
      this.#isKeyRefused = error.code === "UNAUTHENTICATED";
      connection.reset(error.message);
      return;
    }
    if (connection.isOpenAtServer) connection.toClient(() => this.#events.opened());
    else this.#server.onClose();
  }

  #serverSocket({ loop }: Listener): FrameSocket {
    const connection = this.#connection;
    let isClosing = false;
    const isOpen = (): boolean => connection.isOpenAtServer && !isClosing;
    const close = (reason: string): void => {
      isClosing = true;
      connection.reset(reason);
    };
    return {
      get open() {
        return isOpen();
      },
      bufferedBytes: 0,
      send: (bytes, done) => {
        const frame = new Uint8Array(bytes);
        const error = isOpen() ? undefined : new Error("the connection is closed");
        const packet = packetOf("response", frame);
        if (isOpen() && !loop.hasEnded) connection.ends.dialer.onFrame(frame, packet.method);
        this.#receive(() => this.#events.received(frame), packet);
        if (done !== undefined) loop.yield(() => done(error));
      },
      pause: () => undefined,
      resume: () => undefined,
      onDrain: () => undefined,
      ping: () => this.#receive(() => connection.toServer(() => this.#server?.onPong())),
      close: (_code, reason) => close(reason),
      terminate: () => close("terminated by the node"),
    };
  }

  #receive(arrive: () => void, packet?: Packet): void {
    this.#connection.toClient(() => {
      this.#receivedBytes += HEADER_BYTES + (packet?.bytes.length ?? 0);
      arrive();
    }, packet);
  }
}

function packetOf(direction: Packet["direction"], bytes: Uint8Array): Packet {
  const { kind, requestId, payloadStart, method: number } = decodeFrame(bytes);
  const method = methodName(number);
  let text = `${KIND_NAMES.get(kind)} ${requestId} ${method ?? ""}`;
  let count = 0;
  if (kind === FRAME_KIND.error) text += `, ${decodeErrorPayload(bytes, payloadStart).code}`;
  if (kind === FRAME_KIND.response && method === "receive") {
    const { messages, packed } = decodeReceiveResponse(bytes, payloadStart);
    count = messages.length + (packed?.messageIds.length ?? 0) / MESSAGE_ID_BYTES;
    text += `, ${count} messages`;
  }
  return { direction, method, hasMessages: count > 0, text, bytes };
}
