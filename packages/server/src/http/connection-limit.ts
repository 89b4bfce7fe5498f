/**
 * The limit on a node's client connections. A connection beyond it is an *excess* connection. The node reads its first
 * request, and then either admits it, as it does a health check, or responds with the reason for its refusal.
 *
 * Excess connections share a fixed reserve: one half for the admitted ones, and the other half for the rest. When a
 * half is full, its oldest connection is closed, so that stalled clients cannot lock out a health check.
 * The stream of a worker that holds leases is closed last.
 */
import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { addressKey } from "./pending-connections.ts";

/** After a failover, all clients of a node arrive at once. The operating system lowers this to its own maximum. */
export const ACCEPT_BACKLOG = 65_535;

/** Tracks the excess connections of a node. Edges never get any. */
export class ConnectionLimit {
  /** The explanation for a refused client. */
  readonly reason: string;
  readonly #connectionsMax: number;
  readonly #reserve: number;
  readonly #onExcess: () => void;
  /** Both maps are keyed by the addresses that a raw socket shares with its TLS socket and HTTP/2 streams. */
  readonly #unadmitted = new Map<string, Socket>();
  readonly #admitted = new Map<string, Socket>();
  readonly #leaseHolders = new WeakSet<Socket>();

  constructor(connectionsMax: number, reserve: number, onExcess: () => void) {
    this.reason = `the node has reached its limit of ${connectionsMax} connections: use another node, or raise connectionsMax`;
    this.#connectionsMax = connectionsMax;
    this.#reserve = reserve;
    this.#onExcess = onExcess;
  }

  /** Records a new connection, and returns whether it is within the limit. `open` counts all other connections. */
  accept(socket: Socket, open: number): boolean {
    let free = this.#connectionsMax - (open - this.#unadmitted.size - this.#admitted.size);
    // The admitted connections get free places first, after which they can no longer be displaced.
    for (const key of this.#admitted.keys()) {
      if (free <= 0) break;
      this.#admitted.delete(key);
      free -= 1;
    }
    if (free > 0) return true;
    this.#add(this.#unadmitted, socket);
    this.#onExcess();
    return false;
  }

  isExcess(socket: Duplex): socket is Socket {
    if (this.#unadmitted.size + this.#admitted.size === 0 || !(socket instanceof Socket))
      return false;
    const key = addressKey(socket);
    return this.#unadmitted.has(key) || this.#admitted.has(key);
  }

  /** Protects an excess connection from being displaced by connections that will be refused. */
  admit(socket: Socket, holdsLeases = false): void {
    const key = addressKey(socket);
    const raw = this.#unadmitted.get(key);
    this.#unadmitted.delete(key);
    if (raw === undefined) return;
    if (holdsLeases) this.#leaseHolders.add(raw);
    this.#add(this.#admitted, raw);
  }

  #add(sockets: Map<string, Socket>, socket: Socket): void {
    for (const sparesHolders of [true, false]) {
      for (const [oldestKey, oldest] of sockets) {
        if (sockets.size < this.#reserve / 2) break;
        if (sparesHolders && this.#leaseHolders.has(oldest)) continue;
        sockets.delete(oldestKey);
        oldest.destroy();
      }
    }
    const key = addressKey(socket);
    sockets.set(key, socket);
    socket.once("close", () => {
      if (sockets.get(key) === socket) sockets.delete(key);
    });
  }
}
