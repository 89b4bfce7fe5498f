/**
 * Enforces the limit on open connections per access key on this node. A connection counts for a key from the first call
 * that presents the key until it closes. A proxy's connection counts for every key whose calls it carries.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Connection } from "../http/exchange.ts";

/** How long a connection over the limit stays open, so that the rejection can reach the client. */
const LINGER_MS = 1_000;

/** Counts the open connections of each access key. */
export class KeyConnections {
  readonly #open = new Map<string, number>();
  readonly #users = new WeakMap<Connection, Set<string>>();

  /** Counts the connection for the key. Returns THROTTLED if the key already has `max` other connections. */
  enter(id: string, most: number, connection: Connection): KQueueyError | undefined {
    // The client disconnected while it was being authenticated.
    if (connection.destroyed) return undefined;
    const users = this.#users.get(connection) ?? this.#meet(connection);
    if (users.has(id)) return undefined;
    const open = this.#open.get(id) ?? 0;
    if (open >= most) {
      if (users.size === 0) this.#endSoon(connection, users);
      const text = `the access key ${id} may have ${most} connections on each node: use those that are open, or try again when one is closed`;
      return new KQueueyError("THROTTLED", text, { details: { retryAfterMs: LINGER_MS } });
    }
    users.add(id);
    this.#open.set(id, open + 1);
    return undefined;
  }

  #meet(connection: Connection): Set<string> {
    const users = new Set<string>();
    this.#users.set(connection, users);
    connection.once("close", () => {
      for (const id of users) {
        const left = (this.#open.get(id) ?? 1) - 1;
        if (left === 0) this.#open.delete(id);
        else this.#open.set(id, left);
      }
    });
    return users;
  }

  /** Closes the connection after a delay, unless another key has been admitted on it by then. */
  #endSoon(connection: Connection, users: ReadonlySet<string>): void {
    setTimeout(() => {
      if (users.size === 0) connection.destroy();
    }, LINGER_MS).unref();
  }
}
