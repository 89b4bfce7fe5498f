/**
 * Tracks connections that are in the middle of a TLS handshake or of the headers of an HTTP/1.1 request. Their clients
 * are not waiting for a response yet, so a stopping listener can close them.
 */
import { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";

/** The connections that have no request in progress yet. */
export class PendingConnections {
  /** Keyed by the connection's addresses, which a raw socket shares with the TLS socket that wraps it. */
  readonly #handshakes = new Map<string, Socket>();
  readonly #http1 = new Set<Duplex>();

  /** Records that a TLS handshake has started on `socket`. */
  startHandshake(socket: Socket): void {
    const key = addressKey(socket);
    this.#handshakes.set(key, socket);
    socket.once("close", () => {
      if (this.#handshakes.get(key) === socket) this.#handshakes.delete(key);
    });
  }

  /** Records that a handshake has completed. `socket` is the resulting TLS socket. */
  finishHandshake(socket: Socket): void {
    this.#handshakes.delete(addressKey(socket));
  }

  /** Starts tracking an HTTP/1.1 connection. */
  addHttp1(socket: Socket): void {
    this.#http1.add(socket);
    socket.once("close", () => this.#http1.delete(socket));
  }

  /** Stops tracking a connection that was upgraded to another protocol. */
  removeUpgraded(socket: Duplex): void {
    this.#http1.delete(socket);
  }

  /** Whether `socket` is an open HTTP/1.1 connection that has no response in progress. */
  isIdle(socket: Duplex): boolean {
    return this.#http1.has(socket) && currentResponse(socket) === undefined;
  }

  /** Destroys every tracked connection that has no response in progress. */
  destroyAll(): void {
    for (const socket of this.#handshakes.values()) socket.destroy();
    for (const socket of this.#http1) if (this.isIdle(socket)) socket.destroy();
  }
}

/** Identifies a connection to the client port by its addresses. */
export function addressKey({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** The response in progress on `socket`. Node exposes it only through a private property. */
export function currentResponse(socket: Duplex): ServerResponse | undefined {
  const response: unknown = Reflect.get(socket, "_httpMessage");
  return response instanceof ServerResponse ? response : undefined;
}
