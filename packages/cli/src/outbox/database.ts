/**
 * The connections to PostgreSQL. Every transaction is a single message of the simple query protocol, which the server
 * runs to its end without the client. A frozen relay therefore holds no row lock, and no state outlives a transaction,
 * as connection poolers require. That protocol has no parameters, so all text must be escaped as a literal.
 */
import { KQueueyError } from "@kqueuey/contract";
import { DatabaseError, type QueryResultRow } from "pg";
import { ConnectionPool } from "./connection/connection-pool.ts";
import type { ConnectionSettings } from "./connection/connection-settings.ts";
import { Connector, type ConnectorOptions } from "./connection/connector.ts";

/** The SQLSTATE of a missing privilege, which is also that of a query that row security would affect. */
export const INSUFFICIENT_PRIVILEGE = "42501";
const UNDEFINED_TABLE = "42P01";
/** The SQLSTATEs of failed connections, read-only servers, exhausted resources and shutdowns. */
const TRANSIENT_STATE = /^(08|25006|53|57)/;
const BATCH_CONNECTIONS_MAX = 3;
const STATEMENT_TIMEOUT_MS = 30_000;
/** The client waits longer than the server, so that it normally receives the server's error. */
const QUERY_TIMEOUT_MS = STATEMENT_TIMEOUT_MS + 10_000;

/**
 * A batch must be durable before it is sent. A row security policy must fail a deletion instead of skipping it, which
 * would send the row again. The table's statistics usually date from a time when it was empty, so the planner is kept
 * from plans that read the whole backlog for each batch.
 */
const SETTINGS = `
  SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
  SET LOCAL synchronous_commit = on;
  SET LOCAL row_security = off;
  SET LOCAL statement_timeout = ${STATEMENT_TIMEOUT_MS};
  SET LOCAL lock_timeout = '2s';
  SET LOCAL enable_seqscan = off;
  SET LOCAL enable_bitmapscan = off;
  SET LOCAL enable_sort = off;
  SET LOCAL jit = off;`;

/** What a command needs from its connections. */
export type DatabaseAccess = Omit<ConnectorOptions, "queryTimeoutMs">;

/** Runs transactions, and reconnects after failures. */
export class Database {
  readonly #batchPool: ConnectionPool;
  readonly #inspectionPool: ConnectionPool;

  constructor(settings: ConnectionSettings, access: DatabaseAccess, nowMs: () => number) {
    const connector = new Connector(settings, {
      ...access,
      queryTimeoutMs: QUERY_TIMEOUT_MS,
    });
    this.#batchPool = new ConnectionPool(connector, BATCH_CONNECTIONS_MAX, nowMs);
    this.#inspectionPool = new ConnectionPool(connector, 1, nowMs);
  }

  /** Runs the statements as one transaction, and returns the rows of the last one. */
  transact<Row extends QueryResultRow>(statements: string): Promise<Row[]> {
    return this.#batchPool.query<Row>(SETTINGS + statements).catch(throwTranslated);
  }

  /** Runs a transaction that changes nothing. It has its own connection, so it works while commits hang. */
  inspect<Row extends QueryResultRow>(statements: string): Promise<Row[]> {
    return this.#inspectionPool.query<Row>(SETTINGS + statements).catch(throwTranslated);
  }

  async close(): Promise<void> {
    await Promise.all([this.#batchPool.close(), this.#inspectionPool.close()]);
  }
}

/** Returns the SQLSTATE of an error or of its cause, or an empty string if the server did not report the error. */
export function sqlStateOf(error: unknown): string {
  if (error instanceof DatabaseError) return error.code ?? "";
  return error instanceof Error ? sqlStateOf(error.cause) : "";
}

function throwTranslated(cause: unknown): never {
  const failures: unknown[] = cause instanceof AggregateError ? cause.errors : [cause];
  const text = cause instanceof Error ? cause.message : String(cause);
  if (failures.map(sqlStateOf).every((state) => state === "" || TRANSIENT_STATE.test(state)))
    throw new KQueueyError("UNAVAILABLE", `PostgreSQL is unavailable: ${text}`, {
      cause,
      details: { place: "PostgreSQL" },
    });
  throw new KQueueyError("CONFIG_INVALID", `PostgreSQL: ${text}${adviceFor(cause)}`, { cause });
}

function adviceFor(error: unknown): string {
  if (!(error instanceof DatabaseError)) return "";
  if (error.code === UNDEFINED_TABLE) return ": run the SQL that `kqueuey outbox schema` prints";
  if (error.code !== INSUFFICIENT_PRIVILEGE) return "";
  // Unlike the message, the name of the routine does not depend on the server's language.
  return error.routine === "check_enable_rls"
    ? ": give the role BYPASSRLS with ALTER ROLE, or disable row security on the table"
    : ": grant the role SELECT, UPDATE and DELETE on both outbox tables, and INSERT on the table of batches";
}
