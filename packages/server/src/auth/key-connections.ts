/**
 * Connections that each access key has open on this node. One is a key's from the first call that shows the key on it,
 * until it closes; a proxy's is that of all keys whose calls it brings.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Connection } from "../http/exchange.ts";

/** How long a connection that was one too many stays open: its refusal has to reach the client. */
const LINGER_MS = 1_000;

export class KeyConnections {
  readonly #open = new Map<string, number>();
  readonly #users = new WeakMap<Connection, Set<string>>();

  /** Counts the connection as the key's; why it can't have it, when it has `most` others. */
  enter(id: string, most: number, connection: Connection): KQueueyError | undefined {
    // Its client hung up while it was found out who he is.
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

  /** Unless a key was let in by then. */
  #endSoon(connection: Connection, users: ReadonlySet<string>): void {
    setTimeout(() => {
      if (users.size === 0) connection.destroy();
    }, LINGER_MS).unref();
  }
}
