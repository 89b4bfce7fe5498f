/** A pool of connections. The pool of `pg` is bound to one host and one kind of encryption, so it cannot fail over. */
import { type Client, DatabaseError, type QueryResultRow } from "pg";
import { type Connector, disconnect } from "./connector.ts";

/** An older connection is not used again, so the relay follows an address that moves while its old server stays up. */
const LIFETIME_MS = 30_000;
const WAIT_TIMEOUT_MS = 10_000;
/** The SQLSTATEs of invalid data and of a lock timeout, which give no reason to doubt the connection or its server. */
const STATEMENT_STATE = /^(22|55P03)/;

interface PooledConnection {
  readonly client: Client;
  /** The time from which the connection must not be used. */
  expiresAtMs: number;
}

/** Runs queries on a limited number of connections, in the order of their arrival. */
export class ConnectionPool {
  readonly #connector: Pick<Connector, "connect">;
  readonly #nowMs: () => number;
  readonly #idle: PooledConnection[] = [];
  readonly #waiters = new Set<() => void>();
  /** The number of further queries that may start. It is zero while there are waiters. */
  #permits: number;
  #isClosed = false;

  constructor(connector: Pick<Connector, "connect">, connectionsMax: number, nowMs: () => number) {
    this.#connector = connector;
    this.#permits = connectionsMax;
    this.#nowMs = nowMs;
  }

  /** Returns the rows of the last statement. */
  async query<Row extends QueryResultRow>(statements: string): Promise<Row[]> {
    await this.#acquirePermit();
    let connection: PooledConnection | undefined;
    try {
      connection = await this.#takeConnection();
      return [await connection.client.query<Row>(statements)].flat().at(-1)?.rows ?? [];
    } catch (error) {
      const isUsable = error instanceof DatabaseError && STATEMENT_STATE.test(error.code ?? "");
      if (connection !== undefined && !isUsable) connection.expiresAtMs = Number.NEGATIVE_INFINITY;
      throw error;
    } finally {
      if (connection !== undefined) await this.#returnConnection(connection);
      this.#releasePermit();
    }
  }

  /** Closes the idle connections now, and the others when their queries end. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#idle.splice(0).map(({ client }) => disconnect(client)));
  }

  async #acquirePermit(): Promise<void> {
    if (this.#permits > 0) {
      this.#permits -= 1;
      return;
    }
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waiters.delete(wake);
        reject(
          new Error("timed out waiting for a connection, because earlier queries have not ended"),
        );
      }, WAIT_TIMEOUT_MS);
      const wake = (): void => {
        this.#waiters.delete(wake);
        clearTimeout(timer);
        resolve();
      };
      this.#waiters.add(wake);
    });
  }

  #releasePermit(): void {
    const [wake] = this.#waiters;
    if (wake === undefined) this.#permits += 1;
    else wake();
  }

  async #takeConnection(): Promise<PooledConnection> {
    for (let idle = this.#idle.pop(); idle !== undefined; idle = this.#idle.pop()) {
      if (this.#nowMs() < idle.expiresAtMs) return idle;
      await disconnect(idle.client);
    }
    const client = await this.#connector.connect();
    const connection = { client, expiresAtMs: this.#nowMs() + LIFETIME_MS };
    client.on("error", () => {
      connection.expiresAtMs = Number.NEGATIVE_INFINITY;
    });
    return connection;
  }

  async #returnConnection(connection: PooledConnection): Promise<void> {
    if (!this.#isClosed && this.#nowMs() < connection.expiresAtMs) this.#idle.push(connection);
    else await disconnect(connection.client);
  }
}
