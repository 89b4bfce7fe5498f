/**
 * Serves the native API's WebSocket stream protocol in memory, without a socket. Frames go to the same
 * `StreamConnection` that serves WebSockets in production. As on a network, each frame is copied and is delivered
 * asynchronously.
 */

import { type FrameSocket, StreamConnection } from "../api/rpc/stream/stream-connection.ts";
import type { StreamContext } from "../api/rpc/stream/stream-context.ts";
import type { MemoryWire } from "./memory-wire.ts";

/** The events of a connection's client side, in the shape of the client's transport interface. */
export interface StreamEvents {
  opened(): void;
  received(bytes: Uint8Array): void;
  ponged(): void;
  closed(reason: string): void;
}

/** The client side of a connection. */
export interface StreamEnd {
  send(bytes: Uint8Array): void;
  ping(): void;
  terminate(): void;
  bufferedBytes(): number;
}

/** The stream connections to one process of a node. */
export class MemoryStreams {
  readonly #wire: MemoryWire;
  readonly #context: StreamContext;
  readonly #links = new Set<Link>();

  constructor(wire: MemoryWire, context: StreamContext) {
    this.#wire = wire;
    this.#context = context;
  }

  connect(events: StreamEvents): StreamEnd {
    const link: Link = new Link(this.#wire, this.#context, {
      client: events,
      ended: () => this.#links.delete(link),
    });
    this.#links.add(link);
    return link;
  }

  /** Closes every connection, as a process exit does. */
  end(reason: string): void {
    for (const link of [...this.#links]) link.end(reason);
  }
}

interface LinkCallbacks {
  readonly client: StreamEvents;
  ended(): void;
}

/** One connection, with its client side and the node's socket. */
class Link implements StreamEnd {
  readonly #wire: MemoryWire;
  readonly #callbacks: LinkCallbacks;
  readonly #connection: StreamConnection;
  readonly #toNode: (arrive: () => void) => void;
  readonly #toClient: (arrive: () => void) => void;
  #isOpen = true;

  constructor(wire: MemoryWire, context: StreamContext, callbacks: LinkCallbacks) {
    this.#wire = wire;
    this.#callbacks = callbacks;
    this.#toNode = wire.direction();
    this.#toClient = wire.direction();
    this.#connection = new StreamConnection(context, this.#makeSocket());
    this.#toClient(() => this.#whileOpen(() => callbacks.client.opened()));
  }

  send(bytes: Uint8Array): void {
    const frame = bytes.slice();
    this.#toNode(() => this.#whileOpen(() => this.#connection.onMessage(frame, true)));
  }

  ping(): void {
    const pong = (): void => this.#whileOpen(() => this.#callbacks.client.ponged());
    this.#toNode(() =>
      this.#whileOpen(() => {
        this.#connection.onActivity();
        this.#toClient(pong);
      }),
    );
  }

  terminate(): void {
    this.end("terminated by the client");
  }

  bufferedBytes(): number {
    return 0;
  }

  end(reason: string): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#callbacks.ended();
    this.#connection.onClose();
    queueMicrotask(() => this.#callbacks.client.closed(reason));
  }

  /** Creates the node's side. Its writes complete immediately, so it never applies backpressure. */
  #makeSocket(): FrameSocket {
    const isOpen = (): boolean => this.#isOpen;
    return {
      get open() {
        return isOpen();
      },
      bufferedBytes: 0,
      send: (bytes, done) => this.#sendToClient(bytes.slice(), done),
      pause: noop,
      resume: noop,
      onDrain: noop,
      ping: noop,
      close: (_code, reason) => this.#toClient(() => this.end(reason)),
      terminate: () => this.end("terminated by the node"),
    };
  }

  #sendToClient(frame: Uint8Array, done: ((error?: Error) => void) | undefined): void {
    const isLost = this.#wire.losesResponse();
    queueMicrotask(() => done?.(this.#isOpen ? undefined : new Error("the connection is closed")));
    this.#toClient(() =>
      this.#whileOpen(() => {
        if (isLost) this.end("connection reset");
        else this.#callbacks.client.received(frame);
      }),
    );
  }

  #whileOpen(run: () => void): void {
    if (this.#isOpen) run();
  }
}

function noop(): void {}
