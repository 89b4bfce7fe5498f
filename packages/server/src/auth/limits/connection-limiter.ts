/**
 * Enforces the limit on open connections per access key on this node. A connection counts for a key from the first call
 * that presents the key until it closes. A proxy's connection counts for every key whose calls it carries.
 *
 * A key at its limit must still be able to finish its jobs. A connection that only renews or ends leases therefore
 * counts against a separate reserve, and takes no place from the connections that bring new work.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Host } from "../../host/host-port.ts";
import type { Connection } from "../../http/exchange.ts";

/** How long a connection over the limit stays open, so that the rejection can reach the client. */
const LINGER_MS = 1_000;

/** The size of the reserve for each connection of the limit. A client's renewal thread opens up to this many. */
const RESERVE_PER_CONNECTION = 4;

/** Counts the open connections of each access key. */
export class ConnectionLimiter {
  readonly #open = new Map<string, number>();
  readonly #keyIds = new WeakMap<Connection, Set<string>>();
  /** The connections on which any caller has been admitted outside the reserve, with or without a limit. */
  readonly #inUse = new WeakSet<Connection>();
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Records a caller without a connection limit, so that another key's rejection does not close its connection. */
  keep(connection: Connection): void {
    this.#inUse.add(connection);
  }

  /**
   * Counts the connection for the key. Returns THROTTLED if the key already has `max` other connections, unless the call
   * is a lease call and the reserve has room.
   */
  admit(
    id: string,
    max: number,
    connection: Connection,
    isLeaseCall = false,
  ): KQueueyError | undefined {
    // The client disconnected while it was being authenticated.
    if (connection.destroyed) return undefined;
    const keyIds = this.#keyIds.get(connection) ?? this.#track(connection);
    if (keyIds.has(id)) return undefined;
    // No key id contains a space.
    if (isLeaseCall && this.#count(keyIds, `${id} reserve`, max * RESERVE_PER_CONNECTION))
      return undefined;
    if (!this.#count(keyIds, id, max)) {
      if (!this.#inUse.has(connection)) this.#closeAfterLinger(connection);
      const text = `the access key ${id} has reached its limit of ${max} connections per node: reuse an open connection, or retry after one is closed`;
      return new KQueueyError("THROTTLED", text, { details: { retryAfterMs: LINGER_MS } });
    }
    this.keep(connection);
    return undefined;
  }

  /** Counts a connection under `id`, unless it is counted already. Returns false if `max` others leave no room. */
  #count(keyIds: Set<string>, id: string, max: number): boolean {
    if (keyIds.has(id)) return true;
    const open = this.#open.get(id) ?? 0;
    if (open >= max) return false;
    keyIds.add(id);
    this.#open.set(id, open + 1);
    return true;
  }

  #track(connection: Connection): Set<string> {
    const keyIds = new Set<string>();
    this.#keyIds.set(connection, keyIds);
    connection.once("close", () => {
      for (const id of keyIds) {
        const left = (this.#open.get(id) ?? 1) - 1;
        if (left === 0) this.#open.delete(id);
        else this.#open.set(id, left);
      }
    });
    return keyIds;
  }

  /** Closes the connection after a delay, unless a call has been admitted on it outside the reserve by then. */
  #closeAfterLinger(connection: Connection): void {
    this.#host.after(LINGER_MS, () => {
      if (!this.#inUse.has(connection)) connection.destroy();
    });
  }
}
